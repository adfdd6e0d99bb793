{{- if .Values.monitoring.enabled }}
{{- /* alerts.yml is a link to the rules of the manual. A checkout without links has a text file in its place. */}}
{{- $rules := .Files.Get "alerts.yml" | fromYaml }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ include "coord.metadata" (dict "root" . "name" "coord" "labels" .Values.monitoring.labels) }}
spec:
  groups:
    {{- required "alerts.yml of the chart has no rules: copy docs/prometheus/alerts.yml there" $rules.groups | toYaml | nindent 4 }}
{{- end }}
