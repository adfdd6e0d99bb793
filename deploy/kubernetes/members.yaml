# Rendered from deploy/chart; see "coord manual kubernetes-manifests".
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: coord
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: coord}}
---
# Each container reads the list of members at its start. In the template of the pods, a shorter list would also replace those that stay,
# while the others are deleted.
apiVersion: v1
kind: ConfigMap
metadata:
  name: coord-cluster
data:
  COORD_CLUSTER: "coord-0=coord-0.coord-members:7071,coord-1=coord-1.coord-members:7071,coord-2=coord-2.coord-members:7071"
---
apiVersion: v1
kind: Service
metadata:
  name: coord-members
  labels: {"app":"coord","service":"members"}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # members must find each other to become ready
  selector: {app: coord}
  ports: [{name: https, port: 7070}, {name: peer, port: 7071}, {name: zk, port: 2181}, {name: zk-tls, port: 2281}]
---
apiVersion: v1
kind: Service
metadata:
  name: coord
spec:
  selector: {app: coord}
  ports: [{name: https, port: 7070}, {name: zk, port: 2181}, {name: zk-tls, port: 2281}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: coord
spec:
  serviceName: coord-members
  replicas: 3
  podManagementPolicy: Parallel # with OrderedReady, one pod that isn't ready would keep the later ones from being created
  updateStrategy: # it ignores the budget, and deletes a second pod while one is down; preStop keeps that pod running
    type: RollingUpdate
    rollingUpdate: {partition: 0}
  minReadySeconds: 30 # cached DNS answers may have a pod's old address
  selector: {matchLabels: {app: coord}}
  template:
    metadata:
      labels: {"app":"coord"}
    spec:
      # How long preStop can wait for a member that is down. Karpenter ignores the budget once a
      # node has less time left than this.
      terminationGracePeriodSeconds: 3600
      enableServiceLinks: false # their variables would begin with COORD_ too
      automountServiceAccountToken: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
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
          image: "registry.example.com/coord:VERSION"
          args: [serve]
          ports:
            - {name: https, containerPort: 7070}
            - {name: peer, containerPort: 7071}
            - {name: zk, containerPort: 2181}
            - {name: zk-tls, containerPort: 2281}
          envFrom:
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
            - name: COORD_BACKUP_DIR
              value: /backups/coord
            # For ZooKeeper's clients, with TLS or without:
            # - {name: COORD_ZK_TLS_LISTEN, value: ":2281"}
            # - {name: COORD_ZK_LISTEN, value: ":2181"}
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
              exec: {command: [/coord, members, may-stop, --pre-stop, --timeout=3300s]}
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 500m
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: backups, mountPath: /backups}
            - {name: admin, mountPath: /admin, readOnly: true}
            - {name: tls, mountPath: /tls, readOnly: true} # no subPath: such mounts aren't updated
      volumes:
        - name: admin # only a cluster without rules needs it
          projected:
            sources: [{secret: {name: "coord-admin", optional: true}}]
        - name: tls
          projected:
            sources:
              - configMap: {name: "coord-trust"}
              - secret:
                  name: "coord-members"
                  items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}]
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 10Gi}}
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: backups} # on the data volume, they could fill it, and would be lost with it
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 10Gi}}
