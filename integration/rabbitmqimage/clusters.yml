# Other ways to form a cluster of RabbitMQ nodes, with the image line changed. See testOtherClusters.
services:
  # A script joins in the background, and then runs the server in the foreground.
  first:
    image: ${IMAGE}
    hostname: first
    environment: {RABBITMQ_ERLANG_COOKIE: cookie}
  second:
    image: ${IMAGE}
    hostname: second
    environment: {RABBITMQ_ERLANG_COOKIE: cookie}
    entrypoint: >
      bash -ec "docker-entrypoint.sh rabbitmq-server -detached;
      rabbitmqctl stop_app; rabbitmqctl reset; rabbitmqctl join_cluster rabbit@first; rabbitmqctl stop;
      exec rabbitmq-server"

  # Bitnami's variables and volume.
  stats:
    image: ${IMAGE}
    environment: {RABBITMQ_NODE_TYPE: stats, RABBITMQ_NODE_NAME: rabbit@stats, RABBITMQ_ERL_COOKIE: cookie, RABBITMQ_PASSWORD: secret}
    volumes: ["stats:/bitnami"]
  queue:
    image: ${IMAGE}
    environment:
      RABBITMQ_NODE_TYPE: queue-disc
      RABBITMQ_NODE_NAME: rabbit@queue
      RABBITMQ_CLUSTER_NODE_NAME: rabbit@stats
      RABBITMQ_ERL_COOKIE: cookie
    volumes: ["queue:/bitnami/rabbitmq/mnesia"]

  # The pods of RabbitMQ's cluster operator. The command also does the work of its init container.
  pod0: &pod
    image: ${IMAGE}
    hostname: mq-server-0.mq-nodes.default
    networks: {default: {aliases: [mq-server-0.mq-nodes.default]}}
    user: "999"
    read_only: true
    cap_drop: [ALL]
    environment: {RABBITMQ_ENABLED_PLUGINS_FILE: /operator/enabled_plugins}
    volumes:
      - ./operator:/operator:ro
      - ./operator/defaults.conf:/etc/rabbitmq/conf.d/10-operatorDefaults.conf:ro
      - ./operator/default_user.conf:/etc/rabbitmq/conf.d/11-default_user.conf:ro
    command: >
      sh -ec "cd /var/lib/rabbitmq; echo cookie >.erlang.cookie; chmod 600 .erlang.cookie;
      cp /operator/default_user.conf .rabbitmqadmin.conf; sed -i s/default_user/username/ .rabbitmqadmin.conf; sleep 0;
      exec rabbitmq-server"
  pod1:
    <<: *pod
    hostname: mq-server-1.mq-nodes.default
    networks: {default: {aliases: [mq-server-1.mq-nodes.default]}}
  pod2:
    <<: *pod
    hostname: mq-server-2.mq-nodes.default
    networks: {default: {aliases: [mq-server-2.mq-nodes.default]}}

  # Pods that do not know the size of their cluster.
  own-0: &own
    image: ${IMAGE}
    hostname: own-0
    environment: {RABBITMQ_ERLANG_COOKIE: cookie}
    volumes: ["./operator/unsized.conf:/etc/rabbitmq/rabbitmq.conf:ro"]
  own-1: {<<: *own, hostname: own-1}
  own-2: {<<: *own, hostname: own-2}

volumes:
  stats:
  queue:
