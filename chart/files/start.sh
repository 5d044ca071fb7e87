#!/bin/bash
# Starts the node of a pod. The pods of a StatefulSet share one template, so the settings that differ between them are
# derived here from the pod's number. Arguments replace the command `start`, as in: start.sh quorum recover --dry-run
set -eu

# A copy that `kubectl debug` has made of a pod has another name, but the same host name.
if [ $# != 0 ]; then POD_NAME=${HOSTNAME%%.*}; fi
number=${POD_NAME##*-}
host=$POD_NAME.$POD_DOMAIN
listeners='' advertised=''

# listen NAME PORT ADVERTISED-ADDRESS
listen() {
  listeners=${listeners:+$listeners,}$1://:$2
  advertised=${advertised:+$advertised,}$1://$3
}

roles=$ROLE
if [ "$ROLE" = broker ]; then
  listen CLIENT 9092 "$host:9092"
  listen BROKER 9091 "$host:9091"
  if [ -n "${EXTERNAL_HOST:-}" ]; then
    port=9094
    if [ -n "${EXTERNAL_FIRST_PORT:-}" ]; then port=$((EXTERNAL_FIRST_PORT + number)); fi
    case $EXTERNAL_HOST in
      *:*) outside=[$EXTERNAL_HOST] ;;
      *) outside=$(echo "$EXTERNAL_HOST" | sed "s/{id}/$number/g") ;;
    esac
    listen EXTERNAL 9094 "$outside:$port"
  fi
  if [ "$number" -lt "$VOTING_PODS" ]; then roles=broker,controller; fi
fi
if [ "$number" -lt "$VOTING_PODS" ]; then
  listen CONTROLLER 9093 "$host:9093"
else
  unset KAFKA_CONTROLLER_QUORUM_AUTO_JOIN_ENABLE
fi

if [ -z "$ZONE" ] && [ -f /tmp/zone ]; then ZONE=$(cat /tmp/zone); fi
if [ -n "$ZONE" ]; then export KAFKA_BROKER_RACK="$ZONE"; fi
if [ -n "${MEMORY_LIMIT_MIB:-}" ]; then
  export NODE_OPTIONS="--max-old-space-size=$((MEMORY_LIMIT_MIB / 2)) ${NODE_OPTIONS:-}"
fi

export KAFKA_NODE_ID=$((FIRST_NODE_ID + number)) KAFKA_PROCESS_ROLES="$roles"
export KAFKA_LISTENERS="$listeners" KAFKA_ADVERTISED_LISTENERS="$advertised"
exec /opt/moldau/entry "${@:-start}" "${TRIED_SETTINGS:-/etc/moldau/config/server.properties}"
