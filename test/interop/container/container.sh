#!/bin/bash
# Runs the image's entry as a container runtime does, with namespaces, on a copy-on-write view of this machine's file
# system. The machine is 172.31.0.1, the container 172.31.0.2, its neighbour 172.31.0.3. Each check prints one line that
# begins with "ok" or "not ok". Everything ends with the outer namespaces.
#   container.sh CLONE SCRATCH
set -u
clone=$1 scratch=$2
if [ "${3:-}" != inside ]; then
  exec unshare --mount --net --pid --fork --mount-proc --kill-child "$0" "$clone" "$scratch" inside
fi

root=$scratch/root
moldau=(node "$clone/build/bin/moldau.cjs")
mount -t tmpfs tmpfs "$scratch" || exit 3
mkdir -p "$root" "$scratch/upper" "$scratch/work"
mount -t overlay overlay -o "lowerdir=/,upperdir=$scratch/upper,workdir=$scratch/work" "$root" || exit 3
mkdir -p "$root/opt/moldau/node_modules/.bin" "$root/opt/clone"
mount --bind "$clone" "$root/opt/clone"
cp "$clone"/container/* "$root/opt/moldau/"
program=$root/opt/moldau/node_modules/.bin/moldau
printf '#!/bin/sh\nexec node /opt/clone/build/bin/moldau.cjs "$@"\n' > "$program"
chmod 755 "$program"
rm -f "$root/usr/local/bin/moldau"
chroot "$root" /opt/moldau/install
touch "$root/.dockerenv"

ip link set lo up
ip link add bridge type bridge && ip addr add 172.31.0.1/24 dev bridge && ip link set bridge up

# join PID NUMBER: connects the network of a process to the bridge.
join() {
  ip link add "host$2" type veth peer name eth0 netns "$1"
  ip link set "host$2" master bridge up
  # An earlier container had this address with another hardware address.
  ip neighbour flush dev bridge
  nsenter -t "$1" -n sh -c "ip addr add 172.31.0.$2/24 dev eth0; ip link set eth0 up; ip link set lo up
    ip route add default via 172.31.0.1"
}

# begin VARIABLE=VALUE... -- COMMAND...: runs a command as process 1 of a container whose volume is $scratch/data.
# Its root file system is read-only unless root_mode is rw. The volume is at $volume_at, or at /data.
begin() {
  local variables=()
  while [ "$1" != -- ]; do variables+=("$1"); shift; done
  shift
  rm -f "$scratch/go"
  unshare --net --mount --pid --fork --kill-child bash -c '
    root=$1 scratch=$2 root_mode=$3 volume_at=$4; shift 4
    mount -o "remount,bind,$root_mode" "$root" || exit
    mount -t proc proc "$root/proc"; mount --rbind /dev "$root/dev"; mount -t tmpfs tmpfs "$root/tmp"
    mount --bind "$scratch/data" "$root$volume_at"
    while [ ! -f "$scratch/go" ]; do sleep 0.05; done
    exec env -i PATH=/usr/local/bin:/usr/bin:/bin:/usr/sbin "$@"' \
    sh "$root" "$scratch" "${root_mode:-ro}" "${volume_at:-/data}" "${variables[@]}" chroot "$root" "$@" > "$scratch/log" 2>&1 &
  outer=$!
  until box=$(pgrep -P "$outer"); do sleep 0.05; done
  join "$box" 2
  touch "$scratch/go"
}

until_logged() {
  for _ in $(seq 200); do
    grep -q "$1" "$scratch/log" && return 0
    sleep 0.1
  done
  return 1
}

check() {
  local name=$1
  shift
  if output=$("$@" 2>&1); then
    echo "ok $name"
  else
    echo "not ok $name: $(echo "$output" | tail -3 | tr '\n' ' ') $(tail -2 "$scratch/log" | tr '\n' ' ')"
    exit 1
  fi
}

# inside COMMAND...: runs a command as a health check runs, as a root that may not look into other processes.
inside() {
  nsenter -t "$box" -a -r -w env -i PATH=/usr/local/bin:/usr/bin:/bin:/usr/sbin setpriv --bounding-set -sys_ptrace "$@"
}

# Ends the container, and makes a new volume and new start scripts.
reset() {
  ip link delete host2
  kill -KILL "$box"
  wait "$outer"
  rm -rf "$scratch/data" "$root/data" "$root/etc/kafka" && mkdir "$scratch/data"
  chroot "$root" /opt/moldau/install
}

address_for() {
  "$@" "${moldau[@]}" cluster -b 172.31.0.2:9092 -o json | sed -n 's/.*"address": "\(.*\)".*/\1/p'
}

mkdir "$scratch/data" && chown 4321:4321 "$scratch/data"
begin MOLDAU_TOPICS=orders:3 -- /opt/moldau/entry start
check 'the broker starts' until_logged 'is ready on'
check 'clients on the machine get localhost' test "$(address_for)" = localhost:9092
unshare --net sleep infinity &
neighbour=$!
while [ "/proc/$neighbour/ns/net" -ef /proc/self/ns/net ]; do sleep 0.05; done
join "$neighbour" 3
check 'a neighbour gets the address of the container' \
  test "$(address_for nsenter -t "$neighbour" -n)" = 172.31.0.2:9092
check 'the health check succeeds' nsenter -t "$box" -a -r -w env -i PATH=/usr/local/bin:/usr/bin:/bin:/usr/sbin \
  /opt/moldau/entry health
check 'data belongs to the owner of the volume' test "$(stat -c %u "$scratch/data/meta.properties")" = 4321
kill -TERM "$box"
check 'process 1 stops in order after SIGTERM' until_logged 'moldau has stopped'
wait "$outer"

rm -rf "$scratch/data" && mkdir "$scratch/data"
script=/tmp/testcontainers_start.sh

write_script() {
  until [ -d "/proc/$box/root/opt/clone" ]; do sleep 0.05; done # The container has changed its root.
  nsenter -t "$box" -a -r -w sh -c "cat > $script.new; chmod 777 $script.new; mv $script.new $script"
}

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
ip link delete host2
kill -KILL "$box"
wait "$outer"

# The steps of @testcontainers/kafka 12 for Node, with a tag from 8.0.0 on. It replaces the entry by a shell.
rm -rf "$scratch/data" && mkdir "$scratch/data"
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
  root_mode=rw begin "${single[@]}" -- "$entry" sh -c "$waiting"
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
  check "the formatted volume is used behind $entry" grep -q 'formatted log directory /data' "$scratch/log"
  check "a topic can be created behind $entry" "${moldau[@]}" topic create orders -b 172.31.0.2:9093
  check "configure can run again behind $entry" inside /etc/confluent/docker/configure
  reset
done

# withSaslSslListener of the module for Node, whose user comes from a step in configure.
(cd "$scratch" && "${moldau[@]}" secure > /dev/null)
install -m 644 "$scratch"/moldau-secrets/node-1.pem "$root/etc/kafka/secrets/node.pem"
cat > "$scratch/client.properties" << END
security.protocol=SASL_SSL
ssl.truststore.type=PEM
ssl.truststore.location=$scratch/moldau-secrets/ca.pem
ssl.endpoint.identification.algorithm=
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="ann" password="word";
END
root_mode=rw begin "${single[@]}" "${single[0]},SECURE://0.0.0.0:9096" KAFKA_SSL_KEYSTORE_TYPE=PEM \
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

printf 'listeners=PLAINTEXT://:9092\n' > "$root/etc/kafka/own.properties"
begin -- /__cacert_entrypoint.sh kafka-server-start.sh /etc/kafka/own.properties --override listeners=PLAINTEXT://:9192
check 'kafka-server-start takes a file and overrides' until_logged 'is ready on localhost:9192'
check 'the health check knows the overrides' inside moldau health
reset

without_rights=(setpriv --bounding-set -all --inh-caps -all --no-new-privs)
for user in 0 4321; do
  chown --reference "$root/data" "$scratch/data" && chmod --reference "$root/data" "$scratch/data"
  begin -- "${without_rights[@]}" --reuid $user --regid $user --clear-groups /opt/moldau/entry start
  check "user $user starts the broker without capabilities" until_logged 'is ready on'
  reset
done

mkdir "$scratch/data/data" && chown -R 1001:0 "$scratch/data"
volume_at=/bitnami/kafka begin -- /opt/bitnami/scripts/kafka/entrypoint.sh /opt/bitnami/scripts/kafka/run.sh
check "the broker starts with Bitnami's scripts" until_logged 'is ready on'
check "Bitnami's volume keeps its owner" test "$(stat -c %u "$scratch/data/data/meta.properties")" = 1001
reset

controller=(KAFKA_NODE_ID=1 KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER)
echo '172.31.0.2 service' >> "$root/etc/hosts"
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
check 'two of three first voters start a cluster' until_logged 'is ready on 127.0.0.1:9202'
start_voter 3
check 'the third joins later' until_logged 'is ready on 127.0.0.1:9203'
check 'it votes only after it has caught up, because it may have lost a volume' grep -q metadata-quorum-past-lost "$scratch/log"
check 'the voters can change at run time' grep -Eq 'kraft.version +1' <("${moldau[@]}" features list -b 127.0.0.1:9203)
