# A cluster of three nodes, for kubectl. It is rendered from the chart in deploy/helm by
# "make chart CHART_ARGS=-update".
# Make the Secret first, and put the name of your image in place of warren:local:
#   kubectl create secret generic warren --from-literal=rabbitmq-password="$(openssl rand -hex 16)" \
#     --from-literal=cluster-secret="$(openssl rand -hex 32)"
#   kubectl apply -f warren.yaml
---
# Kubernetes may evict one pod at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: warren
  labels:
    app.kubernetes.io/instance: warren
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: warren
    helm.sh/chart: warren-0.0.0
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: warren
      app.kubernetes.io/instance: warren
---
# Nodes read their own StatefulSet, claims and namespace, to form, shrink and stop the cluster safely.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: warren
  labels:
    app.kubernetes.io/instance: warren
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: warren
    helm.sh/chart: warren-0.0.0
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: warren
  labels:
    app.kubernetes.io/instance: warren
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: warren
    helm.sh/chart: warren-0.0.0
rules:
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get], resourceNames: [warren]}
  - {apiGroups: [""], resources: [namespaces], verbs: [get]}
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get]
    resourceNames:
      - data-warren-1
      - data-warren-2
      - data-warren-3
      - data-warren-4
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: warren
  labels:
    app.kubernetes.io/instance: warren
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: warren
    helm.sh/chart: warren-0.0.0
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: warren}
subjects:
  - {kind: ServiceAccount, name: warren}
---
# Names of the pods, for the nodes and for Prometheus. Both must also find a pod that is not ready.
apiVersion: v1
kind: Service
metadata:
  name: warren-nodes
  labels:
    app.kubernetes.io/component: nodes
    app.kubernetes.io/instance: warren
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: warren
    helm.sh/chart: warren-0.0.0
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: warren
    app.kubernetes.io/instance: warren
  ports:
    - {name: cluster-tcp, port: 7900, targetPort: cluster-tcp, protocol: TCP}
    - {name: cluster-udp, port: 7900, targetPort: cluster-udp, protocol: UDP}
    - {name: prometheus, port: 15692, targetPort: prometheus, protocol: TCP}
---
# For clients: the pods that are ready. It may be public, so it lacks the metrics port.
apiVersion: v1
kind: Service
metadata:
  name: warren
  labels:
    app.kubernetes.io/component: clients
    app.kubernetes.io/instance: warren
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: warren
    helm.sh/chart: warren-0.0.0
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: warren
    app.kubernetes.io/instance: warren
  ports:
    - {name: amqp, port: 5672, targetPort: amqp, protocol: TCP}
    - {name: http, port: 15672, targetPort: http, protocol: TCP}
    - {name: mqtt, port: 1883, targetPort: mqtt, protocol: TCP}
    - {name: web-mqtt, port: 15675, targetPort: web-mqtt, protocol: TCP}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: warren
  labels:
    app.kubernetes.io/instance: warren
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: warren
    helm.sh/chart: warren-0.0.0
spec:
  serviceName: warren-nodes
  replicas: 3
  # All pods start together, because a new cluster forms when all nodes see each other.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  selector:
    matchLabels:
      app.kubernetes.io/name: warren
      app.kubernetes.io/instance: warren
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: warren
        app.kubernetes.io/name: warren
    spec:
      # A node waits up to 240 s until the cluster can do without it, and then needs time to stop.
      terminationGracePeriodSeconds: 300
      serviceAccountName: warren
      # Variables of other services could look like settings.
      enableServiceLinks: false
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: warren
              app.kubernetes.io/instance: warren
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: warren
              app.kubernetes.io/instance: warren
      containers:
        - name: warren
          image: "warren:local"
          imagePullPolicy: IfNotPresent
          args: [serve]
          ports:
            - {name: amqp, containerPort: 5672, protocol: TCP}
            - {name: http, containerPort: 15672, protocol: TCP}
            - {name: prometheus, containerPort: 15692, protocol: TCP}
            - {name: mqtt, containerPort: 1883, protocol: TCP}
            - {name: web-mqtt, containerPort: 15675, protocol: TCP}
            - {name: cluster-tcp, containerPort: 7900, protocol: TCP}
            - {name: cluster-udp, containerPort: 7900, protocol: UDP}
          env:
            - name: WARREN_NODE_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            # The name stays when the pod returns with another address.
            - {name: WARREN_CLUSTER_ADVERTISE, value: "$(WARREN_NODE_NAME).warren-nodes:7900"}
            # This name has the addresses of all pods. Nodes look it up again on each try.
            - {name: WARREN_JOIN, value: "warren-nodes:7900"}
            # Nodes read the number of replicas from Kubernetes, so scaling restarts no pod.
            - {name: WARREN_STATEFULSET, value: warren}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - {name: WARREN_CLUSTER_NAME, value: "warren.$(POD_NAMESPACE)"}
            - {name: WARREN_CLUSTER_SECRET_FILE, value: /etc/warren/cluster-secret}
            - {name: WARREN_DATA_DIR, value: /var/lib/warren/data}
            - {name: WARREN_DISK_FREE_LIMIT, value: 2GB}
            - {name: WARREN_LOG_FORMAT, value: json}
            - {name: WARREN_DEFAULT_USER, value: "user"}
            - name: WARREN_DEFAULT_PASS
              valueFrom:
                secretKeyRef:
                  name: warren
                  key: rabbitmq-password
          # A node without a quorum, or a drained one, is alive: a restart would not help.
          startupProbe:
            tcpSocket: {port: http}
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            tcpSocket: {port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # A node is ready when it serves clients: it votes, knows a leader and is not drained.
          readinessProbe:
            httpGet: {path: /api/health/checks/ready-to-serve-clients, port: http}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 3
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: "1"
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/warren}
            - {name: secret, mountPath: /etc/warren, readOnly: true}
      volumes:
        - name: secret
          secret:
            secretName: warren
            defaultMode: 0440
            items: [{key: cluster-secret, path: cluster-secret}]
  volumeClaimTemplates:
    - metadata:
        name: data
        labels:
          app.kubernetes.io/name: warren
          app.kubernetes.io/instance: warren
      spec:
        accessModes:
          - ReadWriteOnce
        resources: {requests: {storage: 20Gi}}
