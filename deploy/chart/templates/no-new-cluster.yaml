{{- /* A hook, because it must not exist before the cluster does, and no later release may remove it. A restore needs it from the start. */}}
{{- if and .Values.members (not (lookup "v1" "ConfigMap" .Release.Namespace "coord-no-new-cluster")) }}
# Applied once the cluster runs. Pods whose volumes are all empty then wait, instead of creating an empty cluster. Each container
# reads it at its start, so it needs no rollout.
apiVersion: v1
kind: ConfigMap
metadata:
  name: coord-no-new-cluster
  annotations: {helm.sh/hook: {{ ternary "pre-install,pre-upgrade" "post-install,post-upgrade" .Values.restore | quote }}, helm.sh/hook-weight: "1"}
data: {COORD_CREATE_CLUSTER: "false"}
{{- end }}
