#!/usr/bin/env bash
# Starts Apache Kafka's brokers and tools for the tests and benchmarks. It is a shell script so that `exec` can give the
# JVM this process's id, which callers send signals to and measure.
set -euo pipefail

readonly USAGE='kafka.sh COMMAND
  install                  download Kafka with Maven (130 MB); other commands do this when necessary
  start DIRECTORY          start combined KRaft nodes, and print their addresses
      -n COUNT             the number of nodes; 1
      -p PORT              the port of the first broker; 19092. Controllers use ports that are 100 higher
      -s KEY=VALUE         a broker setting; may be repeated
  stop DIRECTORY [NODE]    shut down one node or all nodes gracefully
  kill DIRECTORY [NODE]    send SIGKILL
  restart DIRECTORY NODE   start a stopped node on its data
  CLASS [ARGUMENT ...]     run a main class, such as org.apache.kafka.tools.TopicCommand

MOLDAU_KAFKA    an unpacked Kafka distribution, to use instead of a download
KAFKA_VERSION   the version; that of the distribution, or 4.4.0
KAFKA_HEAP      the heap of a node; 1g
KAFKA_OPTS      JVM options for CLASS'

HERE=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
readonly HERE
readonly VERSION=${KAFKA_VERSION:-4.4.0}
readonly CLUSTER_ID=5L6g3nShT-eMCtK--X86sw
readonly CONTROLLER_PORT_STEP=100
readonly LOGGING="-Dlog4j2.configurationFile=$HERE/log4j2.yaml"
# The garbage collector is configured as by Kafka's own start script, so that benchmarks measure its defaults.
readonly NODE_JVM=(
  "-Xmx${KAFKA_HEAP:-1g}" "-Xms${KAFKA_HEAP:-1g}" -server -XX:+UseG1GC -XX:MaxGCPauseMillis=20
  -XX:InitiatingHeapOccupancyPercent=35 -XX:+ExplicitGCInvokesConcurrent -Djava.awt.headless=true
)

fail() {
  echo "kafka.sh: $1" >&2
  exit 1
}

has_version() {
  compgen -G "$MOLDAU_KAFKA/libs/kafka-clients-$1.jar" >/dev/null
}

# Sets $libraries. Suites that need a version other than that of the distribution get a download.
install() {
  command -v java >/dev/null || fail 'Java 25 is needed to run Apache Kafka'
  if [[ -n ${MOLDAU_KAFKA:-} && ! -f $MOLDAU_KAFKA ]]; then
    has_version '*' || fail "MOLDAU_KAFKA: $MOLDAU_KAFKA is not a Kafka distribution"
    libraries=$MOLDAU_KAFKA/libs
    if has_version "${KAFKA_VERSION:-*}"; then return; fi
  fi
  local home=${MOLDAU_INTEROP_CACHE:-$HOME/.cache/moldau-interop}/kafka-$VERSION
  libraries=$home/libs
  [[ -d $libraries ]] || download "$home"
}

# The rename makes the download atomic, also if it is interrupted or two run concurrently.
download() {
  local home=$1 partial
  command -v mvn >/dev/null || fail "Maven (mvn) is needed to download Kafka $VERSION"
  mkdir -p "$home"
  partial=$(mktemp -d "$home/partial-XXXXXX")
  if mvn -q -B -f "$HERE/pom.xml" "-Dkafka.version=$VERSION" "-DoutputDirectory=$partial/libs" \
    dependency:copy-dependencies >&2; then
    mv "$partial/libs" "$home" 2>/dev/null || true
  fi
  rm -rf "$partial"
  [[ -d $home/libs ]] || fail "Kafka $VERSION could not be downloaded"
}

print_properties() {
  local directory=$1 node=$2 count=$3 first_port=$4
  local port=$((first_port + node - 1)) replicas=$((count < 3 ? 1 : 3)) min_isr=$((count < 3 ? 1 : 2))
  local voters='' voter
  for ((voter = 1; voter <= count; voter++)); do
    voters+="${voters:+,}$voter@127.0.0.1:$((first_port + CONTROLLER_PORT_STEP + voter - 1))"
  done
  cat <<END
process.roles=broker,controller
node.id=$node
controller.quorum.voters=$voters
listeners=PLAINTEXT://127.0.0.1:$port,CONTROLLER://127.0.0.1:$((port + CONTROLLER_PORT_STEP))
advertised.listeners=PLAINTEXT://127.0.0.1:$port
controller.listener.names=CONTROLLER
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT
log.dirs=$directory/data-$node
offsets.topic.replication.factor=$replicas
transaction.state.log.replication.factor=$replicas
transaction.state.log.min.isr=$min_isr
share.coordinator.state.topic.replication.factor=$replicas
share.coordinator.state.topic.min.isr=$min_isr
group.initial.rebalance.delay.ms=0
END
}

format_node() {
  local directory=$1 node=$2 output
  if [[ -e $directory/data-$node/meta.properties ]]; then return; fi
  output=$(java -XX:TieredStopAtLevel=1 "$LOGGING" -cp "$libraries/*" kafka.tools.StorageTool \
    format -t "$CLUSTER_ID" -c "$directory/$node.properties" 2>&1) || fail "$output"
}

launch_node() {
  local directory=$1 node=$2
  [[ -e $directory/$node.properties ]] || fail "$directory has no node $node"
  nohup java "${NODE_JVM[@]}" "$LOGGING" -cp "$libraries/*" kafka.Kafka "$directory/$node.properties" \
    >>"$directory/$node.out" 2>&1 </dev/null &
  echo $! >"$directory/$node.pid"
}

is_running() {
  kill -0 "$(<"$1")" 2>/dev/null
}

is_listening() {
  (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null
}

await_port() {
  local directory=$1 node=$2 port=$3 deadline=$((SECONDS + 90))
  until is_listening "$port"; do
    if ! is_running "$directory/$node.pid" || ((SECONDS > deadline)); then
      signal_nodes KILL "$directory"
      fail "node $node did not open port $port; see $directory/$node.out"
    fi
    sleep 0.1
  done
}

start() {
  local directory=$1 count=1 first_port=19092 settings='' addresses='' node
  [[ $directory != -* ]] || fail "start: the first argument must be a directory"$'\n\n'"$USAGE"
  shift
  while (($# > 0)); do
    (($# > 1)) || fail "start: $1 needs a value"
    case $1 in
      -n) count=$2 ;;
      -p) first_port=$2 ;;
      -s) settings+=$2$'\n' ;;
      *) fail "start: unknown option $1" ;;
    esac
    shift 2
  done
  [[ "$count $first_port" =~ ^[1-9][0-9]*\ [1-9][0-9]*$ ]] || fail 'start: -n and -p must be positive integers'
  install
  mkdir -p "$directory"
  directory=$(cd "$directory" && pwd)
  for ((node = 1; node <= count; node++)); do
    if is_listening $((first_port + node - 1)); then fail "port $((first_port + node - 1)) is in use"; fi
    print_properties "$directory" "$node" "$count" "$first_port" >"$directory/$node.properties"
    printf '%s' "$settings" >>"$directory/$node.properties"
    format_node "$directory" "$node"
  done
  for ((node = 1; node <= count; node++)); do
    launch_node "$directory" "$node"
  done
  for ((node = 1; node <= count; node++)); do
    await_port "$directory" "$node" $((first_port + node - 1))
    addresses+="${addresses:+,}127.0.0.1:$((first_port + node - 1))"
  done
  echo "$addresses"
}

signal_nodes() {
  local signal=$1 directory=$2 nodes=${3:-*} file
  [[ -d $directory ]] || fail "there is no directory $directory"
  for file in "$directory"/$nodes.pid; do
    [[ -e $file ]] || continue
    kill "-$signal" "$(<"$file")" 2>/dev/null || true
  done
}

# The last nodes of a cluster cannot shut down gracefully without a quorum, so they are killed after a timeout.
stop() {
  local directory=$1 nodes=${2:-*} deadline=$((SECONDS + 30)) file
  signal_nodes TERM "$directory" "$nodes"
  for file in "$directory"/$nodes.pid; do
    [[ -e $file ]] || continue
    while is_running "$file" && ((SECONDS < deadline)); do
      sleep 0.1
    done
    kill -KILL "$(<"$file")" 2>/dev/null || true
    rm "$file"
  done
}

case ${1:---help} in
  -h | --help) echo "$USAGE" ;;
  install) install ;;
  start) start "${2:?DIRECTORY is missing}" "${@:3}" ;;
  stop) stop "${2:?DIRECTORY is missing}" "${3:-}" ;;
  kill) signal_nodes KILL "${2:?DIRECTORY is missing}" "${3:-}" ;;
  restart)
    install
    launch_node "${2:?DIRECTORY is missing}" "${3:?NODE is missing}"
    ;;
  *.*)
    install
    # KAFKA_OPTS holds several options, so it is not quoted.
    exec java ${KAFKA_OPTS:-} "$LOGGING" -cp "$libraries/*" "$@"
    ;;
  *) fail "unknown command $1"$'\n\n'"$USAGE" ;;
esac
