{{- if and .Values.members (not .Values.restore) (not (lookup "v1" "ConfigMap" .Release.Namespace "coord-no-new-cluster")) }}
# Holds back the next hook, coord-no-new-cluster, until the cluster runs. The Service leads only to members that are ready.
apiVersion: batch/v1
kind: Job
{{- $hook := dict "helm.sh/hook" "post-install,post-upgrade" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{ include "coord.metadata" (dict "root" . "name" "coord-first-start" "annotations" $hook) }}
spec:
  backoffLimit: 20 # without helm --wait, the first attempts come too early
  template:
    {{- include "coord.metadata" (dict "root" . "pod" true "labels" (dict "app" "coord-first-start")) | nindent 4 }}
    spec:
      restartPolicy: Never
      {{- include "coord.pod" . | nindent 6 }}
      containers:
        - name: coord
          image: {{ include "coord.image" . }}
          args: [whoami, "--endpoints=https://coord.{{ .Release.Namespace }}.svc:7070", --cacert=/tls/ca.crt]
          resources:
            requests: {cpu: 10m, memory: 128Mi}
            limits: {memory: 128Mi}
          {{- include "coord.containerSecurity" . | nindent 10 }}
          volumeMounts: [{name: tls, mountPath: /tls, readOnly: true}]
      volumes:
        - name: tls
          projected:
            sources:
              - {{ include "coord.trust" . }}
{{- end }}
