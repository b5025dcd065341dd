# One node with keys and TLS. Build the executable first: see the Dockerfile.
#
#   docker compose -f edge/deploy/compose.yaml up --wait
#   docker compose -f edge/deploy/compose.yaml exec rivulet rivulet keys add admin
#   docker compose -f edge/deploy/compose.yaml exec rivulet rivulet cluster ca > ca.pem
name: rivulet
services:
  rivulet:
    image: rivulet
    build: { context: ../../out/executables, dockerfile: ../../edge/deploy/Dockerfile }
    environment:
      # The name by which clients call, for the certificate. Without the gateway Kafka's are sent to the container's address.
      RIVULET_HOST: ${RIVULET_HOST:-localhost}
      RIVULET_KAFKA_GATEWAY: ${RIVULET_HOST:-localhost}:9092
    ports: ["7480:7480", "9092:9092"]
    volumes: ["data:/data"]
    read_only: true
    # The executable unpacks its addons there, and loads them.
    tmpfs: ["/tmp:exec,mode=1777"]
    cap_drop: [ALL]
    restart: unless-stopped
    stop_grace_period: 30s
volumes:
  data:
