#!/bin/bash
# Runs both compose files, and one that was written for brokers with ZooKeeper.
. "$(dirname "$0")/engine.sh"
load_image
podman tag moldau three_moldau-{1,2,3}

compose() { podman-compose --project-name "$project" --file "$file" "$@"; }
get() { curl --silent --show-error --noproxy '*' --max-time 30 "$@"; }
write() { echo "$1" | "${moldau[@]}" produce orders -b "localhost:$2"; }
reads() { prints "$1" "${moldau[@]}" consume orders --from start --exit -b "localhost:$2"; }

# up SERVICE...: without systemd, podman does not schedule the image's health check itself.
up() {
  compose up --detach --no-build || return
  for service in "$@"; do eventually podman healthcheck run "${project}_${service}_1" || return; done
}

only_on_loopback() { ! podman port --all | grep -e '->' | grep -v -e '-> 127.0.0.1:'; }

project=one file=$clone/compose.yaml
check 'compose.yaml becomes healthy' up moldau
check 'its ports are published only on the loopback address' only_on_loopback
check 'a topic is created from the machine' "${moldau[@]}" topic create orders -b localhost:9092
check 'a record is written from the machine' write tea 9092
check 'another container reads it' \
  prints tea podman run --rm --network one_default moldau consume orders --from start --exit -b moldau:9092
check 'the console has its page' prints '<html' get localhost:8080
check 'the console lists the topic' prints orders get localhost:8080/api/topics
check 'the console refuses other host names' prints ERR_FORBIDDEN get -H 'Host: other.example' localhost:8080/api/topics
check 'the registry takes a JSON Schema' prints '"id":1' get localhost:8081/subjects/orders-value/versions \
  -H 'Content-Type: application/json' --data '{"schemaType":"JSON","schema":"{}"}'
compose down >&2
check 'a new container becomes healthy on the volume' up moldau
check 'it has the record' reads tea 9092
compose down >&2

project=three file=$clone/compose.three.yaml
check 'compose.three.yaml becomes healthy' up moldau-{1,2,3}
check 'the ports of all three are published only on the loopback address' only_on_loopback
check 'a replicated topic is created' "${moldau[@]}" topic create orders -b localhost:19092
check 'a record is written at the first broker' write tea 19092
for port in 8080 28080 38080; do
  check "the console at $port lists the topic" prints orders get "localhost:$port/api/topics"
done
podman kill three_moldau-1_1 >&2
check 'two brokers take a record after the first was killed' write milk 29092
check 'they have the earlier record' reads tea 39092
podman rm --all --force --time 0 >&2

# Each service gets the lines of its file ID.lines.
write_zookeeper_file() {
  echo 'services:'
  for id in 1 2 3; do
    cat << END
  kafka$id:
    image: moldau
    ports: ["127.0.0.1:909$id:909$id"]
    environment:
      KAFKA_BROKER_ID: $id
      KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
      KAFKA_ADVERTISED_LISTENERS: INNER://kafka$id:19092,OUTER://localhost:909$id
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INNER:PLAINTEXT,OUTER:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: INNER
      KAFKA_DEFAULT_REPLICATION_FACTOR: 3
END
    sed 's/^/    /; s/VOTERS: .*/VOTERS: 1@kafka1:9490,2@kafka2:9490,3@kafka3:9490/' "$scratch/$id.lines"
  done
} > "$file"

project=old file=$scratch/zookeeper.yaml
truncate --size 0 "$scratch"/{1,2,3}.lines
write_zookeeper_file
up >&2
for id in 1 2 3; do
  check "broker $id with ZooKeeper is refused" prints '^[12]$' timeout 60 podman wait "old_kafka${id}_1"
  podman logs "old_kafka${id}_1" 2>&1 | grep '^  KAFKA_' > "$scratch/$id.lines"
done
compose down >&2
write_zookeeper_file
check 'with the lines of their refusals, they become healthy' up kafka{1,2,3}
check 'they hold three replicas' "${moldau[@]}" topic create orders -b localhost:9091
check 'one takes a record' write tea 9091
check 'another has it' reads tea 9093
