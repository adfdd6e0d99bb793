{{- if .Values.monitoring.enabled }}
{{- /* alerts.yml is a link to the rules of the manual. A checkout without links has a text file in its place. */}}
{{- $rules := .Files.Get "alerts.yml" | fromYaml }}
{{- /* Prometheus evaluates each rule for all namespaces, so another installation's copy would record and alert a second time. */}}
{{- $here := printf `label_replace(vector(1), "namespace", %q, "", "")` .Release.Namespace }}
{{- range $rules.groups }}
{{- range .rules }}{{ $_ := set . "expr" (printf "(%s) and on (namespace) %s" .expr $here) }}{{ end }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ include "coord.metadata" (dict "root" . "name" "coord" "labels" .Values.monitoring.labels) }}
spec:
  groups:
    {{- required "alerts.yml of the chart has no rules: copy docs/prometheus/alerts.yml there" $rules.groups | toYaml | nindent 4 }}
{{- end }}
