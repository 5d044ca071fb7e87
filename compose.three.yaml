# Three brokers with replicas: docker compose -f compose.three.yaml up
# Clients on this machine use localhost:19092,localhost:29092,localhost:39092; other containers use moldau-1:9092.
# Each serves the console: at the ports 8080, 28080 and 38080 of localhost.
# Each serves the schema registry: at the ports 8081, 28081 and 38081 of localhost, and at http://moldau-1:8081 and so on.
# The brokers have no authentication, so their ports are published only on the loopback address.
# Each service builds an image of its own name, because builds of the same name at the same time can fail.
x-broker: &broker
  build: .
  read_only: true
  tmpfs:
    - /tmp
  stop_grace_period: 30s

x-settings: &settings
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@moldau-1:9093,2@moldau-2:9093,3@moldau-3:9093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_LISTENERS: PLAINTEXT://:9092,HOST://:19092,CONTROLLER://:9093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT,CONTROLLER:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: PLAINTEXT
  # Whoever reaches port 8080 has the same access as at port 9092.
  MOLDAU_CONSOLE: "on"
  MOLDAU_SCHEMA_REGISTRY_LISTENER: ":8081"
  # An object store for tiered topics and for the backup (docs/reference/object-store.md):
  # MOLDAU_REMOTE_STORE: s3://BUCKET/PREFIX?endpoint=http://HOST:9000
  # AWS_ACCESS_KEY_ID: ${AWS_ACCESS_KEY_ID}
  # AWS_SECRET_ACCESS_KEY: ${AWS_SECRET_ACCESS_KEY}

services:
  moldau-1:
    <<: *broker
    hostname: moldau-1
    ports: ["127.0.0.1:19092:19092", "127.0.0.1:8080:8080", "127.0.0.1:8081:8081"]
    volumes: ["data-1:/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://moldau-1:9092,HOST://localhost:19092

  moldau-2:
    <<: *broker
    hostname: moldau-2
    ports: ["127.0.0.1:29092:19092", "127.0.0.1:28080:8080", "127.0.0.1:28081:8081"]
    volumes: ["data-2:/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://moldau-2:9092,HOST://localhost:29092

  moldau-3:
    <<: *broker
    hostname: moldau-3
    ports: ["127.0.0.1:39092:19092", "127.0.0.1:38080:8080", "127.0.0.1:38081:8081"]
    volumes: ["data-3:/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://moldau-3:9092,HOST://localhost:39092

volumes:
  data-1:
  data-2:
  data-3:
