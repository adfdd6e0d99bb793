# Rendered from deploy/chart; see "coord manual kubernetes-manifests".
# Whether the members close a cluster that has no rules. Without this ConfigMap, they create no cluster, and leave an existing one as
# it is. A pod reads it at its start.
apiVersion: v1
kind: ConfigMap
metadata:
  name: coord-access
data:
  COORD_ADMIN_TOKEN_FILE: "/admin/token"
