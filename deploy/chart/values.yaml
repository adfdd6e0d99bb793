# "coord manual chart" explains these values. All objects have fixed names, so a namespace has room for one cluster.

# Required, such as registry.example.com/coord:VERSION.
image: ""

# The number of pods, each on its own node: 1, 3, 5 or 7. To change it, follow the steps for scaling. 0 stops the cluster.
members: 3

# The volumes of each member. Kubernetes refuses to change these values after the installation. Without a class, its default applies.
storage: {size: 10Gi, class: ""}
backups: {enabled: true, size: 10Gi, class: ""}

# A third of the memory limit is for data. The request for memory equals the limit, unless you set it.
resources:
  requests: {cpu: 500m}
  limits: {memory: 1Gi}

# While another member is down, a deleted pod goes on serving for this long, less 5 minutes. Then it
# stops, even if that costs the majority. At least 600, and well below the time limit of a node's drain.
terminationGracePeriodSeconds: 3600

# For all pods: imagePullSecrets, nodeSelector, tolerations, priorityClassName and serviceAccountName, as in the spec of a pod.
pod: {}

# Labels for all objects and pods, and annotations for all objects. The members' volume claims get neither.
commonLabels: {}
commonAnnotations: {}
# For all pods.
podLabels: {}
podAnnotations: {}

# Each field replaces that of the default, and null removes it. The defaults meet the Pod Security Standard "restricted":
#   {runAsNonRoot: true, fsGroup: 65532, fsGroupChangePolicy: OnRootMismatch, seccompProfile: {type: RuntimeDefault}}
# On OpenShift, the chart leaves out fsGroup.
podSecurityContext: {}
#   {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
containerSecurityContext: {}

# For the members, as env, envFrom, volumes and volumeMounts in the spec of a pod. Mount the files that options name here.
extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []

admin:
  # Closes a cluster that has no rules, new or restored, and creates the account admin. With false, the members get the option
  # insecure, and such a cluster is open to every pod that reaches it.
  enabled: true
  # Your own Secret with the key "token". By default, the chart creates coord-admin. Argo CD needs your own.
  secret: ""

tls:
  # Your own Secret with tls.crt, tls.key and ca.crt. By default, cert-manager creates a CA and coord-members.
  secret: ""
  # A ConfigMap whose ca.crt replaces that of the Secret.
  trust: ""
  clusterDomain: cluster.local

# The ports for ZooKeeper's clients: 2181 without TLS, and 2281 with it.
zookeeper: {plain: false, tls: false}

# Options of the members, as in "coord manual options", such as log-level: debug.
options: {}

# A ServiceMonitor and the alert rules, for the Prometheus Operator. Both get the labels.
monitoring: {enabled: false, labels: {}}

# Replaces the members with the pod coord-restore. Only for the steps of a restore.
restore: false

# With members: 0, adds a pod with the volume of this member, such as coord-2. Only for the steps after the loss of a majority.
survivor: ""
