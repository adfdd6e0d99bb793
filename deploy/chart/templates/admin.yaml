{{- if and .Values.admin.enabled (not .Values.admin.secret) }}
{{- $old := lookup "v1" "Secret" .Release.Namespace "coord-admin" }}
# The token with which a cluster without rules creates its account admin. Like the volumes, it outlasts an uninstallation.
apiVersion: v1
kind: Secret
{{ include "coord.metadata" (dict "root" . "name" "coord-admin" "annotations" (dict "helm.sh/resource-policy" "keep")) }}
immutable: true # a tool that renders without the cluster makes up another token each time; its sync must fail, not lose this one
data:
  token: {{ dig "data" "token" "" $old | default (printf "coord-%s" (randAlphaNum 43) | b64enc) }}
{{- end }}
