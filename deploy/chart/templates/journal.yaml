{{- /*
Release 0.11 created this ConfigMap. It stays a part of such an installation, because a rollback with Helm 3 fails at an object that
the current revision lacks.
*/}}
{{- $old := lookup "v1" "ConfigMap" .Release.Namespace "coord-journal" }}
{{- if eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $old) .Release.Name }}
apiVersion: v1
kind: ConfigMap
{{ include "coord.metadata" (dict "root" . "name" "coord-journal" "annotations" (dict "helm.sh/resource-policy" "keep")) }}
data: {{ toJson $old.data }}
{{- end }}
