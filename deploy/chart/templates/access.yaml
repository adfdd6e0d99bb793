# Whether the members close a cluster that has no rules. Without this ConfigMap, they create no cluster, and leave an existing one as
# it is. A pod reads it at its start.
apiVersion: v1
kind: ConfigMap
{{ include "coord.metadata" (dict "root" . "name" "coord-access") }}
data:
  {{- if .Values.admin.enabled }}
  COORD_ADMIN_TOKEN_FILE: "/admin/token"
  {{- else }}
  COORD_INSECURE: "true"
  {{- end }}
