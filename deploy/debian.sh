#!/usr/bin/env bash
# Makes the image warren-debian from Debian's packages, as a base for the Dockerfile where no registry can be
# reached. Needs root, debootstrap and a docker engine.
set -euo pipefail

if docker image inspect warren-debian >/dev/null 2>&1; then
  exit 0
fi
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
mirror=$(awk '/^URIs:/ {print $2; exit}' /etc/apt/sources.list.d/*.sources 2>/dev/null || true)
debootstrap --variant=minbase "$(. /etc/os-release && echo "$VERSION_CODENAME")" "$root" ${mirror:+"$mirror"} >&2
echo 'Acquire::Languages "none";' >"$root/etc/apt/apt.conf.d/no-languages"
tar -C "$root" --exclude='*.deb' --exclude='./var/lib/apt/lists/*_*' -c . | docker import - warren-debian
