# shellcheck shell=bash disable=SC2034
# The settings of move.sh. Paths must not contain spaces.
SERVERS=(zk1 zk2 zk3)               # ZooKeeper's voters; each is also a member of coord
ZOO_CFG=/etc/zookeeper/conf/zoo.cfg
ZOO_UNIT=zookeeper
ZOO_USER=zookeeper
COORD_FILE=/etc/coord.yaml
COORD_DIR=/var/lib/coord
CLIENT_PORT=localhost:2181          # as each server reaches its own; for TLS, add --zk-tls-dir DIR
WORK=/var/backups/coord-move        # for backups and old data; in a directory that only root can change
START_TIME=2m                       # how long a service may need until it serves, and a server may lag behind the majority
STOP_TIME=10s                       # how long a standby waits for ZooKeeper's servers to stop

# on SERVER COMMAND runs a command as root. Its exit code is 255 if the server can't be reached.
# Connections stay open, because each new one would lengthen the pause.
on() {
  ssh -o ControlMaster=auto -o ControlPath='~/.ssh/move-%C' -o ControlPersist=60 -o ConnectTimeout=5 -o ServerAliveInterval=5 "root@$1" "$2"
}
