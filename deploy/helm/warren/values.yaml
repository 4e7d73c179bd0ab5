# Values have the names of the common RabbitMQ charts where they mean the same.

# 1, 3 or 5. A cluster of three survives the loss of one node, a cluster of five the loss of two.
# The cluster grows and shrinks when you change it.
replicaCount: 3

# The name of a new cluster in the UI and in metrics. Empty: NAME.NAMESPACE.
clusterName: ""

image:
  repository: warren
  tag: "" # the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: []

auth:
  # The first user, an administrator. The values count for a new cluster only.
  username: user
  # Empty: the chart generates a password and keeps it.
  password: ""
  # A Secret of yours with the password in the named key, in place of the chart's.
  existingPasswordSecret: ""
  existingSecretPasswordKey: rabbitmq-password
  # A Secret of yours with the key cluster-secret, at least 16 bytes. It lets a node into the cluster.
  existingClusterSecret: ""
  tls:
    # Also serves AMQP on port 5671, MQTT on port 8883 and HTTP on port 15671 with TLS.
    enabled: false
    # Encrypts the traffic between nodes. The certificate must be valid for servers and clients.
    # To change this value, uninstall the release and install it again.
    betweenNodes: false
    # A Secret of yours with the keys tls.crt, tls.key and ca.crt. Empty: the chart makes a certificate of its own.
    existingSecret: ""

# Definitions that each node imports when it starts. If they have an administrator, a new cluster
# does not get auth.username.
loadDefinition:
  # As YAML, or from a file: --set-file loadDefinition.definitions=FILE. A change restarts the pods.
  definitions: null
  # Or a Secret of yours, with the definitions in the named key.
  existingSecret: ""
  key: load_definition.json

persistence:
  size: 20Gi
  storageClass: "" # the cluster's default
  accessModes: [ReadWriteOnce]

resources:
  requests: {cpu: "1", memory: 2Gi}
  limits: {memory: 2Gi}

service:
  type: ClusterIP
  annotations: {}

# For the UI and the HTTP API.
ingress:
  enabled: false
  hostname: ""
  ingressClassName: ""
  annotations: {}
  # A Secret with the certificate for the hostname. Empty: no TLS.
  existingSecret: ""

networkPolicy:
  # Lets only the pods of this release reach the cluster port. Outgoing traffic stays open.
  enabled: false
  # The peers, as in a NetworkPolicy's "from", that may reach the ports for clients. Empty: all.
  clients: []
  # The same for the metrics port.
  metrics: []

metrics:
  serviceMonitor:
    # Needs the Prometheus operator.
    enabled: false
    interval: 30s
    labels: {}

# Settings of docs/settings.md, as a list of name and value.
extraEnvVars: []
extraVolumes: []
extraVolumeMounts: []

# Any user works. On OpenShift the chart omits the three ids, and the platform assigns them.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

# Empty: pods spread over machines and zones where they can.
topologySpreadConstraints: []
affinity: {}
nodeSelector: {}
tolerations: []
podAnnotations: {}
priorityClassName: ""
podLabels: {}
# For all objects except volume claims, whose template cannot change.
commonLabels: {}
