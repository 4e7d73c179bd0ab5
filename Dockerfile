# Both images, built from source with docker alone:
#
#   docker build -t warren .                               two static programs, no shell
#   docker build -t warren:rabbitmq --target rabbitmq .    replaces rabbitmq:4-management
#
# This file also works without BuildKit, which docker-compose 1.29 may lack.
ARG GO_IMAGE=golang:1.26
# The base of the target rabbitmq: any Debian or Ubuntu.
ARG BASE=debian:trixie-slim

FROM ${GO_IMAGE} AS build
ARG GOPROXY
ARG VERSION
WORKDIR /src
COPY . .
# The commit stays empty unless .git/HEAD or a loose ref has it.
RUN commit=$(exec 2>/dev/null; cd .git && cut -c 1-7 "$(sed 's/^ref: //; t; s/.*/HEAD/' HEAD)"); \
    CGO_ENABLED=0 go build -buildvcs=false -trimpath -o /out/ \
      -ldflags "-s -w -X main.version=$VERSION -X warren/cmd/internal/release.commit=$commit" \
      ./cmd/warren ./cmd/warrenctl

# A new volume inherits the owner of the directory that it is mounted on. Without a shell, only
# WORKDIR creates an empty directory.
FROM scratch AS volumes
WORKDIR /volumes/warren
WORKDIR /volumes/warren-secret

FROM scratch AS warren
COPY --from=volumes --chown=10001:10001 /volumes/ /var/lib/
COPY --from=build /out/warren /out/warrenctl /usr/bin/
USER 10001:10001
ENV PATH=/usr/bin \
    WARREN_DATA_DIR=/var/lib/warren \
    WARREN_LOOPBACK_USERS=
VOLUME /var/lib/warren
EXPOSE 1883 5672 7900 15672 15675 15692
HEALTHCHECK --interval=5s --timeout=5s --start-period=60s --retries=3 \
    CMD ["/usr/bin/warren", "healthcheck"]
ENTRYPOINT ["/usr/bin/warren"]
CMD ["serve"]

# A shell, nc for health checks, and RabbitMQ's names for the programs, the files and the user.
FROM ${BASE} AS rabbitmq
RUN apt-get update -q \
 && apt-get install -q -y --no-install-recommends netcat-openbsd \
 && rm -rf /var/lib/apt/lists/* \
 && groupadd --system --gid 999 rabbitmq \
 && useradd --system --uid 999 --gid rabbitmq --home-dir /var/lib/rabbitmq --shell /bin/bash rabbitmq \
 && install -d -o rabbitmq -g rabbitmq -m 777 \
      /var/lib/rabbitmq /var/log/rabbitmq /etc/rabbitmq /etc/rabbitmq/conf.d \
 && ln -s warren /usr/bin/rabbitmq-server \
 && for name in ctl admin -diagnostics -queues -streams -upgrade -plugins; do \
      ln -s warrenctl /usr/bin/rabbitmq$name; \
    done
COPY deploy/rabbitmq/10-defaults.conf /etc/rabbitmq/conf.d/
COPY deploy/rabbitmq/docker-entrypoint.sh /usr/local/bin/
COPY deploy/rabbitmq/gosu.sh /usr/local/bin/gosu
COPY --from=build /out/warren /out/warrenctl /usr/bin/
ENV HOME=/var/lib/rabbitmq LANG=C.UTF-8
VOLUME /var/lib/rabbitmq
EXPOSE 1883 5671 5672 7900 8883 15671 15672 15675 15692
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["rabbitmq-server"]

# The default target.
FROM warren
