{{- if .Values.restore }}
# Only for a restore: a new data volume for coord-0. The StatefulSet finds it by its name.
apiVersion: v1
kind: PersistentVolumeClaim
{{- $keep := dict "helm.sh/resource-policy" "keep" "argocd.argoproj.io/sync-options" "Prune=false" }}
{{ include "coord.metadata" (dict "root" . "name" "data-coord-0" "annotations" $keep) }}
spec:
  {{- include "coord.claim" .Values.storage | nindent 2 }}
---
# Only for a restore: the pod in which "coord restore" fills the volume. It lacks the label app, so that no Service selects it.
apiVersion: v1
kind: Pod
{{ include "coord.metadata" (dict "root" . "name" "coord-restore" "pod" true) }}
spec:
  {{- include "coord.pod" . | nindent 2 }}
  containers:
    - {{ include "coord.idleContainer" . | indent 6 | trim }}
      env:
        - name: COORD_NAME
          value: coord-0
        - name: COORD_CLUSTER # as in members.yaml
          value: {{ include "coord.cluster" . }}
      volumeMounts:
        - {name: data, mountPath: /data}
        {{- if .Values.backups.enabled }}
        - {name: backups, mountPath: /backups}
        {{- end }}
  volumes:
    - {name: data, persistentVolumeClaim: {claimName: data-coord-0}}
    {{- if .Values.backups.enabled }}
    - {name: backups, persistentVolumeClaim: {claimName: backups-coord-0}}
    {{- end }}
{{- end }}
