# Names of the pods, for the nodes and for Prometheus. Both must also find a pod that is not ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "warren.name" . }}-nodes
  labels: {{- set (include "warren.labels" . | fromYaml) "app.kubernetes.io/component" "nodes" | toYaml | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "warren.selector" . | nindent 4 }}
  ports:
    - {name: cluster-tcp, port: 7900, targetPort: cluster-tcp, protocol: TCP}
    - {name: cluster-udp, port: 7900, targetPort: cluster-udp, protocol: UDP}
    - {name: prometheus, port: 15692, targetPort: prometheus, protocol: TCP}
---
# For clients: the pods that are ready. It may be public, so it lacks the metrics port.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "warren.name" . }}
  labels: {{- set (include "warren.labels" . | fromYaml) "app.kubernetes.io/component" "clients" | toYaml | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "warren.selector" . | nindent 4 }}
  ports:
    - {name: amqp, port: 5672, targetPort: amqp, protocol: TCP}
    - {name: http, port: 15672, targetPort: http, protocol: TCP}
    - {name: mqtt, port: 1883, targetPort: mqtt, protocol: TCP}
    - {name: web-mqtt, port: 15675, targetPort: web-mqtt, protocol: TCP}
    {{- if .Values.auth.tls.enabled }}
    - {name: amqps, port: 5671, targetPort: amqps, protocol: TCP}
    - {name: https, port: 15671, targetPort: https, protocol: TCP}
    - {name: mqtts, port: 8883, targetPort: mqtts, protocol: TCP}
    {{- end }}
