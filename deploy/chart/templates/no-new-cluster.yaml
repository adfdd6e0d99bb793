{{- /* A hook, because it must not exist before the cluster does, and no later release may remove it. A restore needs it from the start. */}}
{{- $old := lookup "v1" "ConfigMap" .Release.Namespace "coord-no-new-cluster" }}
{{- if and $old .Release.IsInstall (not .Values.restore) }}
{{- $volume := false }}
{{- range until 7 }}
{{- $volume = or $volume (lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-coord-%d" .)) }}
{{- end }}
{{- if not $volume }}
{{- fail (printf "the data volumes of this namespace's cluster are gone. To restore a backup, set restore=true. For an empty cluster, first delete the claims backups-coord-N, and run: kubectl -n %s delete configmap coord-no-new-cluster" .Release.Namespace) }}
{{- end }}
{{- end }}
{{- if and .Values.members (not $old) }}
# Applied once the cluster runs. Pods whose volumes are all empty then wait, instead of creating an empty cluster. Each container
# reads it at its start, so it needs no rollout.
apiVersion: v1
kind: ConfigMap
{{- $hook := ternary "pre-install,pre-upgrade" "post-install,post-upgrade" .Values.restore }}
{{ include "coord.metadata" (dict "root" . "name" "coord-no-new-cluster" "annotations" (dict "helm.sh/hook" $hook "helm.sh/hook-weight" "1")) }}
data: {COORD_CREATE_CLUSTER: "false"}
{{- end }}
