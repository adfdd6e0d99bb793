# Rendered from deploy/chart; see docs/kubernetes-manifests.md.
# Turns on the journal, for coord history and coord undo; see docs/history.md. Deleted values then stay readable, so only a new
# installation gets this, and no upgrade. A pod reads it at its start.
apiVersion: v1
kind: ConfigMap
metadata:
  name: coord-journal
data: {COORD_JOURNAL_SIZE: "256MiB"}
