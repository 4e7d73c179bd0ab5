#!/usr/bin/env bash
# Runs the server and its tools as the user rabbitmq, even if root starts the container. Runs any
# other command as it is.
set -euo pipefail

as_rabbitmq=(setpriv --reuid=rabbitmq --regid=rabbitmq --init-groups)

# Without the capability to change users, a container that starts as root stays root.
if [[ ${1:-} == rabbitmq* ]] && ((EUID == 0)) && "${as_rabbitmq[@]}" true 2>/dev/null; then
  if [[ $1 == rabbitmq-server ]]; then
    # A mounted volume may belong to root, or to the user of another image.
    chown --recursive --from=root rabbitmq:rabbitmq /var/lib/rabbitmq
    if [[ -d /bitnami ]]; then
      # The owner stays, so that Bitnami's image can still read data that it left there.
      mkdir -p /bitnami/rabbitmq/mnesia
      chgrp rabbitmq /bitnami/rabbitmq/mnesia
      chmod g+rwx /bitnami/rabbitmq/mnesia
      [[ ! -d /bitnami/rabbitmq/mnesia/warren ]] ||
        chown --recursive --from=root rabbitmq:rabbitmq /bitnami/rabbitmq/mnesia/warren
    fi
  fi
  exec "${as_rabbitmq[@]}" "$@"
fi
exec "$@"
