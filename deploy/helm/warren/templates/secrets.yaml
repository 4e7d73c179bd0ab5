{{- /* An upgrade finds the generated values in the cluster. They outlive the release, as its volumes do. */}}
{{- $name := include "warren.name" . }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace $name).data | default dict }}
{{- if not (and .Values.auth.existingPasswordSecret .Values.auth.existingClusterSecret) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "warren.labels" . | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
data:
  {{- if not .Values.auth.existingPasswordSecret }}
  {{ .Values.auth.existingSecretPasswordKey }}: {{ if .Values.auth.password }}{{ .Values.auth.password | b64enc }}
    {{- else }}{{ index $old .Values.auth.existingSecretPasswordKey | default (randAlphaNum 32 | b64enc) }}{{ end }}
  {{- end }}
  {{- if not .Values.auth.existingClusterSecret }}
  cluster-secret: {{ index $old "cluster-secret" | default (randAlphaNum 48 | b64enc) }}
  {{- end }}
{{- end }}
{{- if and (or .Values.auth.tls.enabled .Values.auth.tls.betweenNodes) (not .Values.auth.tls.existingSecret) }}
{{- $tls := (lookup "v1" "Secret" .Release.Namespace (include "warren.tlsSecret" .)).data }}
{{- if not $tls }}
{{- $ca := genCA (printf "%s CA" $name) 3650 }}
{{- $host := printf "%s.%s.svc" $name .Release.Namespace }}
{{- $pods := printf "*.%s-nodes.%s.svc" $name .Release.Namespace }}
{{- $cert := genSignedCert $host nil (list $name $host $pods "localhost") 3650 $ca }}
{{- $tls = dict "ca.crt" ($ca.Cert | b64enc) "tls.crt" ($cert.Cert | b64enc) "tls.key" ($cert.Key | b64enc) }}
{{- end }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ include "warren.tlsSecret" . }}
  labels: {{- include "warren.labels" . | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
data: {{- toYaml $tls | nindent 2 }}
{{- end }}
{{- with .Values.loadDefinition.definitions }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "warren.definitionsSecret" $ }}
  labels: {{- include "warren.labels" $ | nindent 4 }}
data:
  {{ $.Values.loadDefinition.key }}: {{ ternary . (toJson .) (kindIs "string" .) | b64enc }}
{{- end }}
