{{- if .Values.restore }}
{{- if not .Values.members }}{{ fail "set members to the size of the restored cluster" }}{{ end }}
# Only for a restore: a new data volume for coord-0.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-coord-0 # the StatefulSet finds it by this name
  annotations: {helm.sh/resource-policy: keep, argocd.argoproj.io/sync-options: Prune=false}
spec:
  {{- include "coord.claim" .Values.storage | nindent 2 }}
---
# Only for a restore: the pod in which "coord restore" fills the volume.
apiVersion: v1
kind: Pod
metadata: {name: coord-restore} # without the label app, so that no Service selects it
spec:
  {{- include "coord.pod" . | nindent 2 }}
  containers:
    - name: coord
      image: {{ include "coord.image" . }}
      args: [status, --wait, healthy, --timeout, 24h] # only keeps the pod running: the image has no sleep
      env:
        - name: COORD_NAME
          value: coord-0
        - name: COORD_CLUSTER # as in members.yaml
          value: {{ include "coord.cluster" . }}
      resources:
        {{- toYaml .Values.resources | nindent 8 }}
      {{- include "coord.containerSecurity" . | nindent 6 }}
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
