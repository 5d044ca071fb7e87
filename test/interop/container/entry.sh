#!/bin/bash
# Runs single containers of the image: addresses, volumes, users, signals, init scripts, the start scripts of other
# images as Testcontainers uses them, and first voters. The machine is 172.31.0.1, and the container 172.31.0.2.
. "$(dirname "$0")/engine.sh"
load_image
podman network create --subnet 172.31.0.0/24 boxes >&2

# begin [VARIABLE=VALUE | --FLAG]... -- COMMAND...: starts the container. Its volume is $volume, or else $scratch/data.
begin() {
  local flags=()
  while [ "$1" != -- ]; do
    if [[ $1 == --* ]]; then flags+=("$1"); else flags+=(--env "$1"); fi
    shift
  done
  # An earlier container had this address with another hardware address.
  ip neighbour flush all
  podman run --detach --name box --network boxes --ip 172.31.0.2 --volume "${volume:-$scratch/data:/data}" \
    --read-only "${flags[@]}" --entrypoint "$2" moldau "${@:3}" >&2
}

until_logged() { eventually prints "$1" podman logs box; }
inside() { podman exec box "$@"; }
remove() { podman rm --force --time 0 box >&2; }

reset() {
  remove
  rm -rf "$scratch/data" && mkdir "$scratch/data"
}

mkdir "$scratch/data" && chown 4321:4321 "$scratch/data"
begin MOLDAU_TOPICS=orders:3 --publish=127.0.0.1:9092:9092 -- /opt/moldau/entry start
check 'the broker starts' until_logged 'is ready on'
check 'clients on the machine get localhost' prints '"address": "localhost:9092' "${moldau[@]}" cluster -o json
check 'a neighbour gets the address of the container' \
  prints '"address": "172.31.0.2:9092' podman run --rm --network boxes moldau cluster -b box:9092 -o json
check 'the health check succeeds' podman healthcheck run box
check "Kafka's scripts are there" prints orders inside kafka-topics.sh --bootstrap-server localhost:9092 --list
check 'the console is off, and names its variable' prints MOLDAU_CONSOLE=on curl --silent --noproxy '*' 172.31.0.2:8080
check 'data belongs to the owner of the volume' test "$(stat -c %u "$scratch/data/meta.properties")" = 4321
podman stop box >&2
check 'process 1 stops in order after SIGTERM' until_logged 'moldau has stopped'
reset

mkdir -m 755 "$scratch/init"
printf '#!/bin/sh\nprintf a >> $RUNS\n' > "$scratch/init/a seed.sh"
echo 'printf b >> $RUNS; declare -x STORE_PASSWORD=2' > "$scratch/init/b.sh"
echo 'printf c >> $RUNS; echo num.partitions=2 >> /opt/bitnami/kafka/config/server.properties' > "$scratch/init/c.sh"
echo 'printf d >> $RUNS; test -z "$FAIL"' > "$scratch/init/d.sh"
chmod +x "$scratch/init/a seed.sh"

# scripts_run LETTERS [VARIABLE=VALUE]: a new container on the same volume runs these scripts.
scripts_run() {
  install -m 666 /dev/null "$scratch/data/runs"
  volume=$scratch/data:/bitnami/kafka begin --read-only=false "--volume=$scratch/init:/docker-entrypoint-initdb.d:ro" \
    RUNS=/bitnami/kafka/runs "${@:2}" -- /opt/moldau/entry start
  if [ "${2:-}" = FAIL=yes ]; then timeout 60 podman wait box; else until_logged 'is ready on'; fi || return
  remove
  prints "^$1\$" cat <(echo "$(< "$scratch/data/runs")")
}
check 'an init script that fails stops the start' scripts_run abcd FAIL=yes
check 'it runs again, unlike one that has succeeded' scripts_run bcd
check 'then only those run that change settings' scripts_run bc
check 'a variable repeats all init scripts' scripts_run abcd MOLDAU_IMAGE_INIT_SCRIPTS=always
echo '# edited' >> "$scratch/init/a seed.sh"
echo 'export KAFKA_NUM_PARTITIONS=2' >> "$scratch/init/d.sh"
check 'an edited init script runs again if it changes settings' scripts_run bcd
reset
touch "$scratch/data/.user_scripts_initialized"
check "init scripts that Bitnami's image has run are repeated only for their settings" scripts_run bcd
reset

script=/tmp/testcontainers_start.sh
write_script() { podman exec --interactive box sh -c "cat > $script.new; chmod 777 $script.new; mv $script.new $script"; }

# The steps of Testcontainers for Java.
begin KAFKA_LISTENERS=PLAINTEXT://:9092,BROKER://:9093,CONTROLLER://:9094 KAFKA_NODE_ID=1 \
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT \
  KAFKA_INTER_BROKER_LISTENER_NAME=BROKER KAFKA_PROCESS_ROLES=broker,controller \
  KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9094 \
  CLUSTER_ID=4L6g3nShT-eMCtK--X86sw -- \
  /opt/moldau/entry sh -c "while [ ! -f $script ]; do sleep 0.1; done; $script"
write_script << END
#!/bin/bash
export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://172.31.0.2:9092,BROKER://container:9093
/etc/kafka/docker/run
END
check 'Testcontainers finds its start script and its line' until_logged 'Transitioning from RECOVERY to RUNNING'
check 'a topic can be created then' "${moldau[@]}" topic create orders -b 172.31.0.2:9092
reset

# The steps of @testcontainers/kafka 12 for Node, with a tag from 8.0.0 on. It replaces the entry by a shell.
begin KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092,CONTROLLER://0.0.0.0:9094 \
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT \
  KAFKA_ADVERTISED_LISTENERS=BROKER://localhost:9092 KAFKA_BROKER_ID=1 KAFKA_NODE_ID=1 \
  KAFKA_INTER_BROKER_LISTENER_NAME=BROKER KAFKA_PROCESS_ROLES=broker,controller \
  KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9094 \
  KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1 KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS=1 KAFKA_TRANSACTION_STATE_LOG_MIN_ISR=1 \
  KAFKA_LOG_FLUSH_INTERVAL_MESSAGES=9223372036854775807 KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS=0 \
  KAFKA_CONFLUENT_SUPPORT_METRICS_ENABLE=false CLUSTER_ID=4L6g3nShT-eMCtK--X86sw -- \
  sh -c "echo 'Waiting for script...'; while [ ! -f $script ]; do sleep 0.1; done; $script"
write_script << END
#!/bin/bash
export KAFKA_ADVERTISED_LISTENERS=BROKER://container:9092,PLAINTEXT://172.31.0.2:9093
/etc/confluent/docker/run
END
check 'the broker starts with the steps of Testcontainers for Node' until_logged 'Kafka Server started'
check 'the health check succeeds with these settings' inside moldau health
check 'a topic can be created on the published port' "${moldau[@]}" topic create orders -b 172.31.0.2:9093
reset

# The steps of Testcontainers for Go and for Python, which edit the scripts and call them one by one.
single=(KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092,CONTROLLER://0.0.0.0:9094
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SECURE:SASL_SSL,CONTROLLER:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME=BROKER KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER KAFKA_BROKER_ID=1
  KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9094 CLUSTER_ID=4L6g3nShT-eMCtK--X86sw)
waiting="while [ ! -f $script ]; do sleep 0.1; done; sh $script"
for entry in env /opt/moldau/entry; do
  begin --read-only=false "${single[@]}" -- "$entry" sh -c "$waiting"
  write_script << 'END'
. /etc/confluent/docker/bash-config
set -e
steps=/etc/confluent/docker
sed -i /ZOOKEEPER/d $steps/configure
echo 'kafka-storage format -t "$(kafka-storage random-uuid)" --ignore-formatted -c /etc/kafka/kafka.properties' >> $steps/configure
echo > $steps/ensure
export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://172.31.0.2:9093,BROKER://localhost:9092
$steps/configure
$steps/launch
END
  check "configure and launch start the broker behind $entry" until_logged 'KafkaServer id=1. started'
  check "the formatted volume is used behind $entry" until_logged 'formatted log directory /data'
  check "a topic can be created behind $entry" "${moldau[@]}" topic create orders -b 172.31.0.2:9093
  check "configure can run again behind $entry" inside /etc/confluent/docker/configure
  reset
done

# withSaslSslListener of the module for Node, whose user comes from a step in configure.
(cd "$scratch" && "${moldau[@]}" secure > /dev/null)
install -m 644 "$scratch"/moldau-secrets/node-1.pem "$scratch/node.pem"
cat > "$scratch/client.properties" << END
security.protocol=SASL_SSL
ssl.truststore.type=PEM
ssl.truststore.location=$scratch/moldau-secrets/ca.pem
ssl.endpoint.identification.algorithm=
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="ann" password="word";
END
begin --read-only=false "--volume=$scratch/node.pem:/etc/kafka/secrets/node.pem" \
  "${single[@]}" "${single[0]},SECURE://0.0.0.0:9096" KAFKA_SSL_KEYSTORE_TYPE=PEM \
  KAFKA_SSL_KEYSTORE_FILENAME=node.pem KAFKA_SSL_PROTOCOL=TLSv1.2 KAFKA_SASL_ENABLED_MECHANISMS=SCRAM-SHA-512 \
  'KAFKA_LISTENER_NAME_SECURE_SCRAM-SHA-512_SASL_JAAS_CONFIG=org.apache.kafka.common.security.scram.ScramLoginModule required;' \
  -- sh -c "$waiting"
write_script << 'END'
echo 'kafka-storage format --ignore-formatted -t "$CLUSTER_ID" -c /etc/kafka/kafka.properties --add-scram "SCRAM-SHA-512=[name=ann,password=word]"' >> /etc/confluent/docker/configure
/etc/confluent/docker/run
END
check 'run executes the steps in configure' until_logged 'Kafka Server started'
check 'the user of that step logs in' "${moldau[@]}" topic create orders -b 172.31.0.2:9096 --config "$scratch/client.properties"
reset

printf 'listeners=PLAINTEXT://:9092\n' > "$scratch/own.properties"
begin "--volume=$scratch/own.properties:/etc/kafka/own.properties" -- \
  /__cacert_entrypoint.sh kafka-server-start.sh /etc/kafka/own.properties --override listeners=PLAINTEXT://:9192
check 'kafka-server-start takes a file and overrides' until_logged 'is ready on localhost:9192'
check 'the health check knows the overrides' inside moldau health
reset

for user in 0 4321; do
  volume=new-$user:/data begin --cap-drop=all --security-opt=no-new-privileges --user=$user:$user -- /opt/moldau/entry start
  check "user $user starts the broker without capabilities" until_logged 'is ready on'
  reset
done

mkdir "$scratch/data/data" && chown -R 1001:0 "$scratch/data"
volume=$scratch/data:/bitnami/kafka begin -- /opt/bitnami/scripts/kafka/entrypoint.sh /opt/bitnami/scripts/kafka/run.sh
check "the broker starts with Bitnami's scripts" until_logged 'is ready on'
check "Bitnami's volume keeps its owner" test "$(stat -c %u "$scratch/data/data/meta.properties")" = 1001
reset

controller=(KAFKA_NODE_ID=1 KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER --network-alias=service)
begin "${controller[@]}" KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=service:9093 -- /opt/moldau/entry start
check 'a node that is its own bootstrap server starts a cluster' until_logged 'is ready on'
reset

begin "${controller[@]}" KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=service:9093,172.31.0.3:9093 -- /opt/moldau/entry start
check 'the log of a node without first voters names the variable' until_logged KAFKA_INITIAL_CONTROLLERS
check 'its health check names the variable too' grep -q KAFKA_INITIAL_CONTROLLERS <(inside /opt/moldau/entry health 2>&1)
reset

# Three first voters, as processes of this machine.
voters=$(for id in 1 2 3; do echo "$id@127.0.0.1:930$id:$("${moldau[@]}" random-uuid)"; done | paste -sd,)
start_voter() {
  KAFKA_INITIAL_CONTROLLERS=$voters KAFKA_NODE_ID=$1 KAFKA_LOG_DIRS=$scratch/voter-$1 MOLDAU_HTTP_LISTENER=off \
    KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:920$1,CONTROLLER://127.0.0.1:930$1 KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER \
    "${moldau[@]}" start >> "$scratch/log" 2>&1 &
}
start_voter 1
start_voter 2
check 'two of three first voters wait, because they may have lost their volumes' eventually grep -q 'needs all 3 voters' "$scratch/log"
start_voter 3
for id in 1 2 3; do
  check "voter $id is ready when the third has started" eventually grep -q "is ready on 127.0.0.1:920$id" "$scratch/log"
done
check 'the voters can change at run time' grep -Eq 'kraft.version +1' <("${moldau[@]}" features list -b 127.0.0.1:9203)
