# A cluster of three nodes on this machine. It needs only docker:
#
#   docker compose up -d
#   docker compose kill "$(docker compose exec -T node0 warrenctl leader)"
#
# The login is guest/guest, so the ports are published on 127.0.0.1 only. See docs/install.md.

x-node: &node
  # Without "image:", each service tags the same cached layers and nothing is pulled by that name.
  build:
    context: .
    target: warren
    args:
      - GO_IMAGE=${GO_IMAGE:-golang:1.26}
      - GOPROXY
  environment:
    WARREN_JOIN: node0:7900,node1:7900,node2:7900
    WARREN_EXPECT: "3"
    # The first node to start writes a random secret to the volume that all nodes share.
    WARREN_CLUSTER_SECRET_FILE: /var/lib/warren-secret/secret
    WARREN_CLUSTER_SECRET_CREATE: "true"
    WARREN_DEFAULT_USER: ${WARREN_DEFAULT_USER:-guest}
    WARREN_DEFAULT_PASS: ${WARREN_DEFAULT_PASS:-guest}
  # Longer than the node's own limit for a graceful stop (--shutdown-timeout).
  stop_grace_period: 15s

services:
  node0:
    <<: *node
    hostname: node0
    command: serve --cluster-advertise node0:7900
    volumes: ["node0:/var/lib/warren", "secret:/var/lib/warren-secret"]
    ports:
      - 127.0.0.1:${AMQP_PORT_0:-5672}:5672
      - 127.0.0.1:${MQTT_PORT_0:-1883}:1883
      - 127.0.0.1:${HTTP_PORT_0:-15672}:15672
  node1:
    <<: *node
    hostname: node1
    command: serve --cluster-advertise node1:7900
    volumes: ["node1:/var/lib/warren", "secret:/var/lib/warren-secret"]
    ports:
      - 127.0.0.1:${AMQP_PORT_1:-5673}:5672
      - 127.0.0.1:${MQTT_PORT_1:-1884}:1883
      - 127.0.0.1:${HTTP_PORT_1:-15772}:15672
  node2:
    <<: *node
    hostname: node2
    command: serve --cluster-advertise node2:7900
    volumes: ["node2:/var/lib/warren", "secret:/var/lib/warren-secret"]
    ports:
      - 127.0.0.1:${AMQP_PORT_2:-5674}:5672
      - 127.0.0.1:${MQTT_PORT_2:-1885}:1883
      - 127.0.0.1:${HTTP_PORT_2:-15872}:15672

volumes:
  node0:
  node1:
  node2:
  secret:
