{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "warren.name" . }}
  labels: {{- include "warren.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "warren.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # The nodes reach each other on all ports: a shovel may connect to another node.
    - from:
        - podSelector:
            matchLabels: {{- include "warren.selector" . | nindent 14 }}
    - ports:
        - {port: 5672}
        - {port: 15672}
        - {port: 1883}
        - {port: 15675}
        {{- if .Values.auth.tls.enabled }}
        - {port: 5671}
        - {port: 15671}
        - {port: 8883}
        {{- end }}
      {{- with .Values.networkPolicy.clients }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
    - ports:
        - {port: 15692}
      {{- with .Values.networkPolicy.metrics }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
