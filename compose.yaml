# Three members on one machine, reached at localhost:7070, 7080 and 7090.
#
#   docker compose up --build --wait
#   curl localhost:7070/v1/cluster
#   docker compose down              (--volumes also deletes the data)
#
# The cluster is open (--insecure), so its ports are published only on 127.0.0.1. To close it, see
# "coord manual containers start-closed".
#
# deploy/compose.zookeeper.yaml adds the ZooKeeper port.
name: coord

x-cluster: &cluster n1=n1:7071,n2=n2:7071,n3=n3:7071

x-member: &member
  build: . # no image name: three builds of one name can collide
  environment: [COORD_JOURNAL_SIZE] # only if your shell or .env sets it
  restart: unless-stopped
  stop_grace_period: 30s # more than hand-over-timeout and drain-timeout together
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  healthcheck:
    test: ["CMD", "/coord", "check", "--member", "-q"] # "up --wait" waits for the cluster; Swarm needs the image's own check
    interval: 10s
    timeout: 5s
    start_period: 30s

services:
  n1:
    <<: *member
    command: [serve, --name, n1, --cluster, *cluster, --allow-host, n1, --insecure]
    ports: ["127.0.0.1:7070:7070"]
    volumes: ["n1:/data"]
  n2:
    <<: *member
    command: [serve, --name, n2, --cluster, *cluster, --allow-host, n2, --insecure]
    ports: ["127.0.0.1:7080:7070"]
    volumes: ["n2:/data"]
  n3:
    <<: *member
    command: [serve, --name, n3, --cluster, *cluster, --allow-host, n3, --insecure]
    ports: ["127.0.0.1:7090:7070"]
    volumes: ["n3:/data"]

volumes:
  n1:
  n2:
  n3:
