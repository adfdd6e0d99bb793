{{- define "coord.image" -}}
{{ required "set the value image, such as --set image=registry.example.com/coord:0.5.0" .Values.image }}
{{- end }}

{{/* The option cluster. */}}
{{- define "coord.cluster" -}}
{{- range $i := until (int .Values.members) }}{{ if $i }},{{ end }}coord-{{ $i }}=coord-{{ $i }}.coord-members:7071{{ end }}
{{- end }}

{{/* The value options, as flags. A member refuses a misspelt flag, but would ignore a misspelt variable. */}}
{{- define "coord.flags" -}}
{{- range $name, $value := .Values.options }}
{{- if has $name (list "name" "cluster" "data-dir" "listen" "peer-listen" "tls-dir" "admin-token-file") }}
{{- fail (printf "options.%s: the chart sets this option itself" $name) }}
{{- else if kindIs "slice" $value }}, {{ printf "--%s=%s" $name (join "," $value) | quote }}
{{- else if kindIs "float64" $value }}, {{ printf "--%s=%d" $name (int64 $value) | quote }}
{{- else if not (kindIs "invalid" $value) }}, {{ printf "--%s=%v" $name $value | quote }}
{{- end }}
{{- end }}
{{- end }}

{{/* The spec of a volume claim, for the value storage or backups. */}}
{{- define "coord.claim" -}}
accessModes: [ReadWriteOnce]
resources: {requests: {storage: {{ .size }}}}
{{- with .class }}
storageClassName: {{ quote . }}
{{- end }}
{{- end }}

{{- define "coord.tlsSecret" -}}
{{ .Values.tls.secret | default "coord-members" }}
{{- end }}

{{/* The source of ca.crt in a projected volume. */}}
{{- define "coord.trust" -}}
{{- if .Values.tls.trust -}}
configMap: {name: {{ .Values.tls.trust }}}
{{- else -}}
secret: {name: {{ include "coord.tlsSecret" . }}, items: [{key: ca.crt, path: ca.crt}]}
{{- end }}
{{- end }}

{{/* The fields that all pods have. */}}
{{- define "coord.pod" -}}
enableServiceLinks: false # their variables would begin with COORD_ too
automountServiceAccountToken: false
securityContext:
  runAsNonRoot: true
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- with .Values.pod }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "coord.containerSecurity" -}}
securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
{{- end }}
