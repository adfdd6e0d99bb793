# Options of coord.service; "man coord-serve" lists them all. After a change:
#   coord check-config /etc/coord.yaml && systemctl restart coord
data-dir: /var/lib/coord
backup-dir: /var/backups/coord

# Without the options below, this is a single member that only this machine can reach.
# For a cluster, set them before the first start; see "coord manual production".
#name: n1
#listen: ":7070"
#peer-listen: ":7071"
#cluster: n1=10.0.0.1:7071,n2=10.0.0.2:7071,n3=10.0.0.3:7071
#tls-dir: /etc/coord/tls
# A member that other machines can reach creates no cluster without this, or "insecure: true".
#admin-token-file: /etc/coord/admin.token

# The journal keeps deleted values, for coord history and coord undo. This turns it off:
#journal-size: 0

# Only if you have ZooKeeper's clients; see "coord manual zookeeper/clients".
# This port needs tls-dir:
#zk-tls-listen: ":2281"
# This port isn't encrypted. For clients on other machines, name an address that they can reach:
#zk-listen: "127.0.0.1:2181"
