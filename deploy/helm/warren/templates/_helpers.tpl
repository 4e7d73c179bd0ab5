{{- define "warren.name" -}}
{{- if contains .Chart.Name .Release.Name }}{{ .Release.Name }}{{ else }}{{ .Release.Name }}-{{ .Chart.Name }}{{ end -}}
{{- end }}

{{- define "warren.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "warren.labels" -}}
{{- $own := dict "app.kubernetes.io/managed-by" .Release.Service "helm.sh/chart" (printf "%s-%s" .Chart.Name .Chart.Version) }}
{{- merge $own (include "warren.selector" . | fromYaml) .Values.commonLabels | toYaml }}
{{- end }}

{{- /* The Secret with the definitions, or nothing. */}}
{{- define "warren.definitionsSecret" -}}
{{- with .Values.loadDefinition }}
{{- if and .definitions .existingSecret }}{{ fail "set loadDefinition.definitions or loadDefinition.existingSecret, not both" }}{{ end }}
{{- if .definitions }}{{ include "warren.name" $ }}-definitions{{ else }}{{ .existingSecret }}{{ end }}
{{- end }}
{{- end }}

{{- define "warren.tlsSecret" -}}
{{- .Values.auth.tls.existingSecret | default (printf "%s-tls" (include "warren.name" .)) -}}
{{- end }}
