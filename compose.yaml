# One broker for clients on this machine (localhost:9092) and in other containers (moldau:9092): docker compose up
# Its console is at http://localhost:8080, and its schema registry at http://localhost:8081 and http://moldau:8081.
# The broker has no authentication, so its ports are published only on the loopback address.
services:
  moldau:
    build: .
    image: moldau
    ports:
      - "127.0.0.1:9092:9092"
      - "127.0.0.1:8080:8080"
      - "127.0.0.1:8081:8081"
    environment:
      MOLDAU_TOPICS: ""
      # Whoever reaches port 8080 has the same access as at port 9092.
      MOLDAU_CONSOLE: "on"
      MOLDAU_SCHEMA_REGISTRY_LISTENER: ":8081"
      # An object store for tiered topics and for the backup (docs/reference/object-store.md):
      # MOLDAU_REMOTE_STORE: s3://BUCKET/PREFIX?endpoint=http://HOST:9000
      # AWS_ACCESS_KEY_ID: ${AWS_ACCESS_KEY_ID}
      # AWS_SECRET_ACCESS_KEY: ${AWS_SECRET_ACCESS_KEY}
    volumes:
      - data:/data
    read_only: true
    tmpfs:
      - /tmp
    stop_grace_period: 30s

volumes:
  data:
