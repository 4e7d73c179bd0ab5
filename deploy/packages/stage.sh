#!/usr/bin/env bash
# Writes the generated files of a release to bin/release, for .goreleaser.yaml: shell completions,
# and the Helm chart with VERSION. If IMAGE is set, it becomes the chart's default image.
set -euo pipefail
cd "$(dirname "$0")/../.."

version=${1:-}
if ! [[ $version =~ ^[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.-]+)?$ ]]; then
  echo "invalid version \"$version\": set VERSION=1.2.3 or VERSION=1.2.3-rc.1" >&2
  exit 1
fi

out=bin/release
rm -rf $out
mkdir -p $out/completions/{bash,zsh,fish}
CGO_ENABLED=0 go build -buildvcs=false -trimpath -ldflags '-s -w' -o $out/ ./cmd/warren ./cmd/warrenctl
for program in warren warrenctl; do
  $out/$program completion bash >$out/completions/bash/$program
  $out/$program completion zsh >$out/completions/zsh/_$program
  $out/$program completion fish >$out/completions/fish/$program.fish
done

chart=deploy/helm/warren
cp -R $chart $out/chart
sed -E "s/^(version|appVersion): .*/\1: $version/" $chart/Chart.yaml >$out/chart/Chart.yaml
sed "s|^  repository: warren\$|  repository: ${IMAGE:-warren}|" $chart/values.yaml >$out/chart/values.yaml
