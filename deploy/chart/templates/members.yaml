# Each container reads the list of members at its start. In the template of the pods, a shorter list would also replace those that stay,
# while the others are deleted.
apiVersion: v1
kind: ConfigMap
{{ include "coord.metadata" (dict "root" . "name" "coord-cluster") }}
data:
  COORD_CLUSTER: {{ include "coord.cluster" . | quote }}
---
apiVersion: v1
kind: Service
{{ include "coord.metadata" (dict "root" . "name" "coord-members" "labels" (dict "app" "coord" "service" "members")) }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # members must find each other to become ready
  selector: {app: coord}
  ports: [{name: https, port: 7070}, {name: peer, port: 7071}, {name: zk, port: 2181}, {name: zk-tls, port: 2281}]
---
apiVersion: v1
kind: Service
{{ include "coord.metadata" (dict "root" . "name" "coord") }}
spec:
  selector: {app: coord}
  ports: [{name: https, port: 7070}, {name: zk, port: 2181}, {name: zk-tls, port: 2281}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "coord.metadata" (dict "root" . "name" "coord") }}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: coord}}
---
apiVersion: apps/v1
kind: StatefulSet
{{ include "coord.metadata" (dict "root" . "name" "coord") }}
spec:
  serviceName: coord-members
  replicas: {{ ternary 0 .Values.members .Values.restore }}
  podManagementPolicy: Parallel # with OrderedReady, one pod that isn't ready would keep the later ones from being created
  updateStrategy: # it ignores the budget, and deletes a second pod while one is down; preStop keeps that pod running
    type: RollingUpdate
    rollingUpdate: {partition: 0}
  minReadySeconds: 30 # cached DNS answers may have a pod's old address
  selector: {matchLabels: {app: coord}}
  template:
    {{- include "coord.metadata" (dict "root" . "pod" true "labels" (dict "app" "coord")) | nindent 4 }}
    spec:
      {{- $grace := .Values.terminationGracePeriodSeconds | default 3600 | int }}
      # How long preStop can wait for a member that is down. Karpenter ignores the budget once a
      # node has less time left than this.
      terminationGracePeriodSeconds: {{ $grace }}
      {{- include "coord.pod" . | nindent 6 }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: {matchLabels: {app: coord}}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway # DoNotSchedule would exclude nodes without a zone
          labelSelector: {matchLabels: {app: coord}}
      containers:
        - name: coord
          image: {{ include "coord.image" . }}
          args: [serve{{ include "coord.flags" . }}]
          ports:
            - {name: https, containerPort: 7070}
            - {name: peer, containerPort: 7071}
            - {name: zk, containerPort: 2181}
            - {name: zk-tls, containerPort: 2281}
          envFrom:
            {{- with .Values.extraEnvFrom }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
            - configMapRef: {name: coord-cluster}
            - configMapRef: {name: coord-access, optional: true}
            - configMapRef: {name: coord-no-new-cluster, optional: true}
            - configMapRef: {name: coord-journal, optional: true} # of 0.11, whose volumes lack the journal's size
          env:
            - name: COORD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: COORD_TLS_DIR
              value: /tls
            - name: COORD_AUTO_REPLACE # a pod that has lost its volume joins again
              value: "true"
            {{- if .Values.backups.enabled }}
            - name: COORD_BACKUP_DIR
              value: /backups/coord
            {{- end }}
            # For ZooKeeper's clients, with TLS or without:
            {{ if not .Values.zookeeper.tls }}# {{ end }}- {name: COORD_ZK_TLS_LISTEN, value: ":2281"}
            {{ if not .Values.zookeeper.plain }}# {{ end }}- {name: COORD_ZK_LISTEN, value: ":2181"}
            {{- range .Values.extraEnv }}
            {{- $variable := deepCopy . }}
            {{- if not (kindIs "invalid" .value) }}{{ $_ := set $variable "value" (include "coord.text" .value) }}{{ end }}
            - {{ toJson $variable }}
            {{- end }}
          startupProbe: # ten minutes to read the data directory
            httpGet: {scheme: HTTPS, port: 7070, path: /livez}
            periodSeconds: 2
            failureThreshold: 300
            terminationGracePeriodSeconds: 30
          readinessProbe:
            httpGet: {scheme: HTTPS, port: 7070, path: /readyz}
            periodSeconds: 2
            timeoutSeconds: 3 # with the default of 1, load could take all pods out of the Service
          livenessProbe: # not /readyz: a restart doesn't bring back a majority
            httpGet: {scheme: HTTPS, port: 7070, path: /livez}
            timeoutSeconds: 5
            failureThreshold: 12
            terminationGracePeriodSeconds: 30 # a process that hangs must not get the time of preStop
          lifecycle:
            preStop: # it leaves 5 minutes of the grace period for hand-over-timeout and drain-timeout
              exec: {command: [/coord, members, may-stop, --pre-stop, --timeout={{ sub $grace 300 }}s]}
          {{- include "coord.resources" . | nindent 10 }}
          {{- include "coord.containerSecurity" . | nindent 10 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            {{- if .Values.backups.enabled }}
            - {name: backups, mountPath: /backups}
            {{- end }}
            {{- if .Values.admin.enabled }}
            - {name: admin, mountPath: /admin, readOnly: true}
            {{- end }}
            - {name: tls, mountPath: /tls, readOnly: true} # no subPath: such mounts aren't updated
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        {{- if .Values.admin.enabled }}
        - name: admin # only a cluster without rules needs it
          projected:
            sources: [{secret: {name: {{ .Values.admin.secret | default "coord-admin" | quote }}, optional: true}}]
        {{- end }}
        - name: tls
          projected:
            sources:
              - {{ include "coord.trust" . }}
              - secret:
                  name: {{ include "coord.tlsSecret" . }}
                  items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}]
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  {{- /* Kubernetes refuses to change these, so they get no labels or annotations of the user. */}}
  {{- /* It adds apiVersion and kind if they are missing, which Argo CD shows as a difference. */}}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        {{- include "coord.claim" .Values.storage | nindent 8 }}
    {{- if .Values.backups.enabled }}
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: backups} # on the data volume, they could fill it, and would be lost with it
      spec:
        {{- include "coord.claim" .Values.backups | nindent 8 }}
    {{- end }}
