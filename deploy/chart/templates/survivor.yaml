{{- if .Values.survivor }}
# Only after the loss of a majority: the pod in which "coord backup --data-dir" reads the volume of a stopped member.
apiVersion: v1
kind: Pod
{{ include "coord.metadata" (dict "root" . "name" (printf "%s-survivor" .Values.survivor) "pod" true) }}
spec:
  {{- include "coord.pod" . | nindent 2 }}
  containers:
    - {{ include "coord.idleContainer" . | indent 6 | trim }}
      volumeMounts: [{name: data, mountPath: /data}]
  volumes:
    - {name: data, persistentVolumeClaim: {claimName: data-{{ .Values.survivor }}}}
{{- end }}
