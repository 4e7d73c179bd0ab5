{{- if .Values.metrics.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "warren.name" . }}
  labels: {{- merge (deepCopy .Values.metrics.serviceMonitor.labels) (include "warren.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "warren.selector" . | nindent 6 }}
      app.kubernetes.io/component: nodes
  endpoints:
    - {port: prometheus, interval: {{ .Values.metrics.serviceMonitor.interval }}}
{{- end }}
