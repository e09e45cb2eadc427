#!/usr/bin/env bash
# Runs a shell command in the home folder of a user of a debootstrap tree:
#
#   enter.sh ROOT USER COMMAND
#
# Needs root. The mounts and the processes are in namespaces of their own, so
# none outlives the command. The network is shared, for the package mirrors.
set -eu
root=$(realpath "$1") user=$2 command=$3
if [ $$ != 1 ]; then
    exec unshare --mount --pid --fork --kill-child bash "$0" "$@"
fi

cp -L /etc/resolv.conf "$root/etc/resolv.conf"
printf '127.0.0.1 localhost %s\n' "$(uname -n)" >"$root/etc/hosts"
# pip and npm trust the same certificate authorities as this machine.
if [ -e /etc/ssl/certs/ca-certificates.crt ]; then
    cp /etc/ssl/certs/ca-certificates.crt "$root/etc/host-ca.crt"
    printf '[global]\ncert = /etc/host-ca.crt\n' >"$root/etc/pip.conf"
    echo 'export NODE_EXTRA_CA_CERTS=/etc/host-ca.crt' >"$root/etc/profile.d/host-ca.sh"
fi

mount --bind "$root" "$root"
mount -t proc proc "$root/proc"
mount --rbind /dev "$root/dev"
mount --rbind /sys "$root/sys"
cd "$root"
pivot_root . mnt
hash -r
export PATH=/usr/sbin:/usr/bin:/sbin:/bin
umount -l /mnt
env -i PATH=$PATH runuser --login "$user" --command "$command"
