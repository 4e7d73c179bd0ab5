# The shapes of public compose files for RabbitMQ, with the image line changed. TestRabbitMQImage starts them all.
x-conf: &conf ./rabbitmq.conf:/etc/rabbitmq/rabbitmq.conf:ro

services:
  # An application that waits until the broker is healthy; its topology is in mounted definitions.
  app:
    image: ${IMAGE}
    depends_on:
      mounted: {condition: service_healthy}
    volumes: ["${WARREN_BIN}/warrenperf:/usr/bin/warrenperf:ro"]
    command: warrenperf --uris amqp://shop:shop@mounted/shop --queue orders --flag persistent --pmessages 100 --time 0 --confirm 10 --verify
  mounted:
    image: ${IMAGE}
    volumes:
      - *conf
      - ./definitions.json:/etc/rabbitmq/definitions.json:ro
    healthcheck: &health
      test: ["CMD", "rabbitmq-diagnostics", "-q", "ping"]
      interval: 2s
      timeout: 10s
      retries: 30

  # Default user and vhost; plugins enabled by the command; data in a volume.
  command:
    image: ${IMAGE}
    hostname: ${HOST:-first}
    environment:
      RABBITMQ_DEFAULT_USER: admin
      RABBITMQ_DEFAULT_PASS: secret
      RABBITMQ_DEFAULT_VHOST: shop
    command: bash -c "rabbitmq-plugins enable --offline rabbitmq_management rabbitmq_shovel && rabbitmq-server"
    volumes: ["data:/var/lib/rabbitmq"]
    healthcheck:
      <<: *health
      test: rabbitmq-diagnostics -q check_running && rabbitmq-diagnostics -q check_local_alarms

  # Another container of the image sets up what applications need.
  init:
    image: ${IMAGE}
    environment: {RABBITMQ_DEFAULT_USER: admin, RABBITMQ_DEFAULT_PASS: secret}
    depends_on:
      command: {condition: service_healthy}
    command: >
      bash -ec "rabbitmqctl -n rabbit@command add_vhost extra;
      rabbitmqctl -n rabbit@command set_permissions -p extra admin '.*' '.*' '.*';
      rabbitmqctl -n rabbit@command set_policy -p extra ha '.*' '{\"ha-mode\":\"all\"}';
      gosu rabbitmq rabbitmqadmin -H command -u admin -p secret -V extra declare queue name=tasks durable=true"

  # A script that starts the server in the background.
  detached:
    image: ${IMAGE}
    entrypoint: bash -ec "rabbitmq-server -detached; rabbitmqctl wait --timeout 60 --pid 1; exec tail -f /dev/null"
    healthcheck: *health

  # A script that waits in the background and then adds a user.
  script:
    image: ${IMAGE}
    command: bash -c "(rabbitmqctl wait --timeout 60 /tmp/pid && rabbitmqctl add_user late late && rabbitmqctl set_permissions -p / late '.*' '.*' '.*') & rabbitmq-server"
    healthcheck:
      <<: *health
      test: nc -z localhost 5672

  # As few rights as possible.
  restricted:
    image: ${IMAGE}
    user: "999"
    read_only: true
    cap_drop: [ALL]
    tmpfs: [/tmp]
    healthcheck: *health

  # Three nodes that find each other by their configuration.
  mq1: &peer
    image: ${IMAGE}
    hostname: mq1
    environment: {RABBITMQ_ERLANG_COOKIE: cookie}
    volumes: ["./cluster.conf:/etc/rabbitmq/rabbitmq.conf:ro"]
    healthcheck: *health
  mq2:
    <<: *peer
    hostname: mq2
  mq3:
    <<: *peer
    hostname: mq3

volumes:
  data:
