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
# Its root file system is read-only.
begin() {
  local variables=()
  while [ "$1" != -- ]; do variables+=("$1"); shift; done
  shift
  rm -f "$scratch/go"
  unshare --net --mount --pid --fork --kill-child bash -c '
    root=$1 scratch=$2; shift 2
    mount -o remount,bind,ro "$root" || exit
    mount -t proc proc "$root/proc"; mount --rbind /dev "$root/dev"; mount -t tmpfs tmpfs "$root/tmp"
    mount --bind "$scratch/data" "$root/data"
    while [ ! -f "$scratch/go" ]; do sleep 0.05; done
    exec env -i PATH=/usr/local/bin:/usr/bin:/bin:/usr/sbin "$@"' \
    sh "$root" "$scratch" "${variables[@]}" chroot "$root" "$@" > "$scratch/log" 2>&1 &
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
check 'the health check succeeds with these settings' nsenter -t "$box" -a -r -w \
  env -i $(tr '\0' ' ' < "/proc/$box/environ") /opt/moldau/entry health
check 'a topic can be created on the published port' "${moldau[@]}" topic create orders -b 172.31.0.2:9093
