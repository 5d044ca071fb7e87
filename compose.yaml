# One broker for clients on this machine (localhost:9092) and in other containers (moldau:9092): docker compose up
# The broker has no logins, so its ports are published only on the loopback address.
services:
  moldau:
    build: .
    image: moldau
    ports:
      - "127.0.0.1:9092:9092"
      - "127.0.0.1:8080:8080"
    environment:
      MOLDAU_TOPICS: ""
    volumes:
      - data:/data
    read_only: true
    tmpfs:
      - /tmp
    stop_grace_period: 30s

volumes:
  data:
