# Adds the ZooKeeper port to the members of compose.yaml. The connect string is localhost:2181,localhost:2182,localhost:2183.
#
#   docker compose -f compose.yaml -f deploy/compose.zookeeper.yaml up --build --wait
services:
  n1:
    environment: &zookeeper {COORD_ZK_LISTEN: ":2181"}
    ports: ["127.0.0.1:2181:2181"]
  n2:
    environment: *zookeeper
    ports: ["127.0.0.1:2182:2181"]
  n3:
    environment: *zookeeper
    ports: ["127.0.0.1:2183:2181"]
