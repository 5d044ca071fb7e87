#!/bin/bash
# Prepares the namespaces in which the chart is played, and runs a command there: a bridge for the pods, and the file
# system of the image as a copy-on-write view of this machine's. Everything ends with the namespaces.
#   unshare --mount --net --pid --fork --mount-proc --kill-child machine.sh CLONE SCRATCH COMMAND...
set -eu
clone=$1 scratch=$2
shift 2
root=$scratch/root

mount -t tmpfs tmpfs "$scratch" || exit 3
mkdir -p "$root" "$scratch/upper" "$scratch/work"
mount -t overlay overlay -o "lowerdir=/,upperdir=$scratch/upper,workdir=$scratch/work" "$root" || exit 3
mkdir -p "$root/opt/moldau/node_modules/.bin" "$root/opt/clone"
mount --bind "$clone" "$root/opt/clone"
cp -r "$clone"/container/* "$root/opt/moldau/"
program=$root/opt/moldau/node_modules/.bin/moldau
printf '#!/bin/sh\nexec node /opt/clone/build/bin/moldau.cjs "$@"\n' > "$program"
chmod 755 "$program"
rm -f "$root/usr/local/bin/moldau" "$root/usr/local/bin/node" "$root/etc/resolv.conf"
touch "$root/usr/local/bin/node"
mount --bind "$(command -v node)" "$root/usr/local/bin/node"
chroot "$root" /opt/moldau/install

ip link set lo up
# A bridge without an address of its own takes that of a pod, and changes it when that pod ends.
ip link add bridge address 02:00:00:00:00:01 type bridge
ip addr add 10.77.0.1/16 dev bridge
ip link set bridge up
echo 'nameserver 10.77.0.1' > "$root/etc/resolv.conf"
mount --bind "$root/etc/resolv.conf" /etc/resolv.conf

# The shell stays process 1, because the command does not collect the processes that lose their parent.
"$@"
exit
