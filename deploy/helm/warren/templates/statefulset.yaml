{{- if not (has (int .Values.replicaCount) (list 1 3 5)) }}
{{- fail "replicaCount must be 1, 3 or 5: an even number survives no more failures" }}
{{- end }}
{{- $name := include "warren.name" . }}
{{- $tls := or .Values.auth.tls.enabled .Values.auth.tls.betweenNodes }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $running := false }}
{{- range (first .spec.template.spec.containers).env }}{{ if eq .name "WARREN_CLUSTER_TLS" }}{{ $running = eq .value "true" }}{{ end }}{{ end }}
{{- if ne $running $.Values.auth.tls.betweenNodes }}
{{- fail "auth.tls.betweenNodes cannot change while the nodes run: uninstall the release and install it again; its volumes and Secrets stay" }}
{{- end }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "warren.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ .Values.replicaCount }}
  # All pods start together, because a new cluster forms when all nodes see each other.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  selector:
    matchLabels: {{- include "warren.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "warren.selector" . | fromYaml) .Values.podLabels .Values.commonLabels | toYaml | nindent 8 }}
      {{- $annotations := deepCopy .Values.podAnnotations }}
      {{- with .Values.loadDefinition.definitions }}{{ $_ := set $annotations "checksum/definitions" (toJson . | sha256sum) }}{{ end }}
      {{- with $annotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      # A node waits up to 240 s until the cluster can do without it, and then needs time to stop.
      terminationGracePeriodSeconds: 300
      serviceAccountName: {{ $name }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      # Variables of other services could look like settings.
      enableServiceLinks: false
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets: {{- range . }}
        - {name: {{ . }}}
      {{- end }}
      {{- end }}
      {{- $security := .Values.podSecurityContext }}
      {{- if .Capabilities.APIVersions.Has "security.openshift.io/v1" }}
      {{- $security = omit $security "runAsUser" "runAsGroup" "fsGroup" }}
      {{- end }}
      securityContext: {{- toYaml $security | nindent 8 }}
      topologySpreadConstraints:
        {{- if .Values.topologySpreadConstraints }}{{ toYaml .Values.topologySpreadConstraints | nindent 8 }}
        {{- else }}{{ range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
        - topologyKey: {{ . }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "warren.selector" $ | nindent 14 }}
        {{- end }}{{ end }}
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: warren
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [serve]
          ports:
            - {name: amqp, containerPort: 5672, protocol: TCP}
            - {name: http, containerPort: 15672, protocol: TCP}
            - {name: prometheus, containerPort: 15692, protocol: TCP}
            - {name: mqtt, containerPort: 1883, protocol: TCP}
            - {name: web-mqtt, containerPort: 15675, protocol: TCP}
            - {name: cluster-tcp, containerPort: 7900, protocol: TCP}
            - {name: cluster-udp, containerPort: 7900, protocol: UDP}
            {{- if .Values.auth.tls.enabled }}
            - {name: amqps, containerPort: 5671, protocol: TCP}
            - {name: https, containerPort: 15671, protocol: TCP}
            - {name: mqtts, containerPort: 8883, protocol: TCP}
            {{- end }}
          env:
            - name: WARREN_NODE_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            # The name stays when the pod returns with another address.
            - {name: WARREN_CLUSTER_ADVERTISE, value: "$(WARREN_NODE_NAME).{{ $name }}-nodes:7900"}
            # This name has the addresses of all pods. Nodes look it up again on each try.
            - {name: WARREN_JOIN, value: "{{ $name }}-nodes:7900"}
            # Nodes read the number of replicas from Kubernetes, so scaling restarts no pod.
            - {name: WARREN_STATEFULSET, value: {{ $name }}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - {name: WARREN_CLUSTER_NAME, value: {{ .Values.clusterName | default (printf "%s.$(POD_NAMESPACE)" $name) | quote }}}
            - {name: WARREN_CLUSTER_SECRET_FILE, value: /etc/warren/cluster-secret}
            - {name: WARREN_DATA_DIR, value: /var/lib/warren/data}
            - {name: WARREN_DISK_FREE_LIMIT, value: 2GB}
            - {name: WARREN_LOG_FORMAT, value: json}
            {{- if .Values.auth.tls.enabled }}
            - {name: WARREN_AMQPS_ADDR, value: ":5671"}
            - {name: WARREN_HTTPS_ADDR, value: ":15671"}
            - {name: WARREN_MQTTS_ADDR, value: ":8883"}
            {{- end }}
            {{- if .Values.auth.tls.betweenNodes }}
            - {name: WARREN_CLUSTER_TLS, value: "true"}
            {{- end }}
            {{- if $tls }}
            - {name: WARREN_TLS_CERT, value: /etc/warren-tls/tls.crt}
            - {name: WARREN_TLS_KEY, value: /etc/warren-tls/tls.key}
            - {name: WARREN_TLS_CA, value: /etc/warren-tls/ca.crt}
            {{- end }}
            {{- if include "warren.definitionsSecret" . }}
            - {name: WARREN_LOAD_DEFINITIONS, value: /etc/warren-definitions/definitions.json}
            {{- end }}
            - {name: WARREN_DEFAULT_USER, value: {{ .Values.auth.username | quote }}}
            - name: WARREN_DEFAULT_PASS
              valueFrom:
                secretKeyRef:
                  name: {{ .Values.auth.existingPasswordSecret | default $name }}
                  key: {{ .Values.auth.existingSecretPasswordKey }}
            {{- with .Values.extraEnvVars }}{{ toYaml . | nindent 12 }}{{ end }}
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
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/warren}
            - {name: secret, mountPath: /etc/warren, readOnly: true}
            {{- if $tls }}
            - {name: tls, mountPath: /etc/warren-tls, readOnly: true}
            {{- end }}
            {{- if include "warren.definitionsSecret" . }}
            - {name: definitions, mountPath: /etc/warren-definitions, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: secret
          secret:
            secretName: {{ .Values.auth.existingClusterSecret | default $name }}
            defaultMode: 0440
            items: [{key: cluster-secret, path: cluster-secret}]
        {{- if $tls }}
        - name: tls
          secret: {secretName: {{ include "warren.tlsSecret" . }}, defaultMode: 0440}
        {{- end }}
        {{- with include "warren.definitionsSecret" . }}
        - name: definitions
          secret:
            secretName: {{ . }}
            defaultMode: 0440
            items: [{key: {{ $.Values.loadDefinition.key }}, path: definitions.json}]
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - metadata:
        name: data
        labels: {{- include "warren.selector" . | nindent 10 }}
      spec:
        accessModes: {{- toYaml .Values.persistence.accessModes | nindent 10 }}
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources: {requests: {storage: {{ .Values.persistence.size }}}}
