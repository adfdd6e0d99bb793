# Turns on the journal, for coord history and coord undo; see docs/history.md. Deleted values then stay readable, so this isn't a part
# of members.yaml, which every upgrade applies. A pod reads it at its start.
apiVersion: v1
kind: ConfigMap
metadata: {name: coord-journal}
data: {COORD_JOURNAL_SIZE: 256MiB}
