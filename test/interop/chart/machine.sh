#!/bin/bash
# Runs play.ts on a machine of its own. A kubelet changes kernel settings, control groups and firewall rules. So its root
# user is an unused user of the real machine, and its network has no way out. Everything ends with the namespaces.
#   unshare --mount --pid --fork --mount-proc --kill-child machine.sh STORY NAME=PATH...
# Each PATH appears read-only as /mnt/NAME, because that user may be unable to enter the directories above it.
set -eu
first_id=1500000
story=$1

confine() {
  mount -t tmpfs tmpfs /run || exit 3
  mkdir /run/view
  for each in "$@"; do
    if [ -d "${each#*=}" ]; then mkdir "/run/view/${each%%=*}"; else touch "/run/view/${each%%=*}"; fi
    mount --bind --read-only "${each#*=}" "/run/view/${each%%=*}"
  done
  mount --rbind /run/view /mnt
  cd /
  unshare --user true || exit 3
  # Only a process outside of a user namespace can map a range of users into it.
  coproc unshare --user sh -c 'echo $$; read -r _'
  read -r holder <&"${COPROC[0]}"
  tee "/proc/$holder/uid_map" > "/proc/$holder/gid_map" <<< "0 $first_id 70000"
  env --ignore-environment PATH=/mnt/cluster:/mnt/helm:/mnt/containerd/usr/bin:/usr/sbin:/usr/bin:/sbin:/bin IS_CONFINED=1 \
    nsenter --user --target "$holder" unshare --mount --net --uts --ipc --pid --fork --mount-proc \
    bash /mnt/clone/test/interop/chart/machine.sh "$story"
}

prepare() {
  for each in /run /tmp /var/lib /var/log; do mount -t tmpfs tmpfs "$each"; done
  # On a machine with both versions of control groups, only the second works without permissions.
  groups=$(findmnt --types cgroup2 --first-only --noheadings --output TARGET)
  if [ "$groups" != /sys/fs/cgroup ]; then mount --bind "$groups" /sys/fs/cgroup; fi
  mount --make-rshared /
  hostname machine
  ip link set lo up
  # A bridge without an address of its own takes that of a pod, and changes it when that pod ends.
  ip link add name cni0 address 02:00:00:00:00:01 type bridge
  ip addr add 10.77.0.1/16 dev cni0
  ip link set cni0 up
  ip route add 10.78.0.0/24 dev cni0
  echo 'nameserver 10.77.0.1' > /run/resolv.conf
  mount --bind /run/resolv.conf /etc/resolv.conf
}

if [ -z "${IS_CONFINED:-}" ]; then
  confine "${@:2}"
else
  prepare
  # The shell stays process 1, because Node.js does not collect the processes that lose their parent.
  KAFKAJS_NO_PARTITIONER_WARNING=1 /mnt/node /mnt/clone/test/interop/chart/play.ts "$story"
fi
exit
