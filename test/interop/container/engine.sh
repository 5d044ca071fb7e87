# Sourced by the scripts of this folder, which container.ts runs in mount and process namespaces of their own:
#   SCRIPT CLONE SCRATCH
# Gives them a podman whose images and containers end with these namespaces, and which pulls nothing. Each check prints
# one line that begins with "ok" or "not ok".
set -u
clone=$1 scratch=$2
moldau=(node "$clone/build/bin/moldau.cjs")

# needs WHAT COMMAND...: ends the script with a named skip if this machine does not allow the command.
needs() {
  output=$("${@:2}" 2>&1) && return
  echo "skip this machine does not allow $1: $(echo "$output" | tail -1)"
  exit 0
}

check() {
  if output=$("${@:2}" 2>&1); then
    echo "ok $1"
  else
    echo "not ok $1: $({ echo "$output" | tail -15; podman logs --latest --tail 8 2>&1; } | tr '\n' ' ')"
    exit 1
  fi
}

eventually() {
  local last=$((SECONDS + 60))
  until "$@"; do
    [ $SECONDS -lt $last ] || return 1
    sleep 0.2
  done
}

# prints PATTERN COMMAND...
prints() {
  local text
  text=$("${@:2}" 2>&1)
  grep -Eq "$1" <<< "$text" || { echo "$text"; return 1; }
}

# import_debian FILE: makes the base image. FILE keeps it between runs.
import_debian() {
  local base=$1
  if [ ! -f "$base" ]; then
    # Its mounts stay in a namespace of their own, and so out of the archive.
    needs debootstrap unshare --mount debootstrap --variant=minbase bookworm /var/lib/containers/debian
    tar -C /var/lib/containers/debian --exclude '*.deb' -cf "$base.${scratch##*/}" . && mv "$base.${scratch##*/}" "$base"
  fi
  podman import --quiet --change "ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin" \
    "$base" docker.io/library/debian:bookworm-slim > /dev/null || exit
  needs containers podman run --rm --network none debian:bookworm-slim true
}

# For the scripts that also have a network namespace of their own.
load_image() {
  ip link set lo up
  podman load --quiet --input "$scratch/moldau.tar" > /dev/null || exit
  needs 'networks of containers' podman run --rm --publish 127.0.0.1:9092:9092 --entrypoint true moldau
  trap 'podman rm --all --force --time 0 > /dev/null' EXIT
}

for each in /var/lib/containers /run/{containers,libpod,lock,netns,runc} /dev/shm; do
  mkdir -p "$each"
  needs mounts mount -t tmpfs tmpfs "$each"
done
export CONTAINERS_CONF=$scratch/containers.conf CONTAINERS_STORAGE_CONF=$scratch/storage.conf BUILDAH_FORMAT=docker
cat > "$CONTAINERS_STORAGE_CONF" << END
[storage]
driver = "overlay"
graphroot = "/var/lib/containers/storage"
runroot = "/run/containers/storage"
END
# podman's own limits are higher than some machines allow.
cat > "$CONTAINERS_CONF" << END
[containers]
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
log_driver = "k8s-file"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
pull_policy = "never"
runtime = "runc"
[network]
network_backend = "netavark"
network_config_dir = "/run/containers/network-settings"
END
needs "podman's storage" podman info
