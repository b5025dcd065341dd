# Three nodes to try failures on, without keys or TLS, and so published to this machine only: HTTP on 7481 to 7483, Kafka
# on 9091 to 9093. Build the image first: see the Dockerfile.
#
#   export RIVULET_CLUSTER_SECRET=$(openssl rand -hex 32)
#   docker compose -f edge/deploy/compose-three.yaml up --wait
#
# Once the cluster stands, add --join http://node-2:7480 to the command of node-1: it needs that to come back on a new volume.
name: rivulet-three

x-node: &node
  image: rivulet
  pull_policy: never
  environment:
    RIVULET_CLUSTER_SECRET: ${RIVULET_CLUSTER_SECRET:?set it to 16 characters or more}
    RIVULET_INSECURE: "true"
    RIVULET_HTTP: 0.0.0.0:7480
    RIVULET_KAFKA: 0.0.0.0:9092
    RIVULET_PEER: 0.0.0.0:7490
  read_only: true
  # The executable unpacks its addons there, and loads them.
  tmpfs: ["/tmp:exec,mode=1777"]
  cap_drop: [ALL]
  restart: unless-stopped
  stop_grace_period: 30s

services:
  node-1:
    <<: *node
    command: >-
      start --host node-1 --advertise-peer node-1:7490
      --advertise-http http://127.0.0.1:7481 --kafka-advertise 127.0.0.1:9091
    ports: ["127.0.0.1:7481:7480", "127.0.0.1:9091:9092"]
    volumes: ["data-1:/data"]
  node-2:
    <<: *node
    command: >-
      start --host node-2 --advertise-peer node-2:7490 --join http://node-1:7480
      --advertise-http http://127.0.0.1:7482 --kafka-advertise 127.0.0.1:9092
    ports: ["127.0.0.1:7482:7480", "127.0.0.1:9092:9092"]
    volumes: ["data-2:/data"]
  node-3:
    <<: *node
    command: >-
      start --host node-3 --advertise-peer node-3:7490 --join http://node-1:7480
      --advertise-http http://127.0.0.1:7483 --kafka-advertise 127.0.0.1:9093
    ports: ["127.0.0.1:7483:7480", "127.0.0.1:9093:9092"]
    volumes: ["data-3:/data"]

volumes:
  data-1:
  data-2:
  data-3:
