#!/usr/bin/env bash
# The first process of a container that boots systemd on an overlay of this machine's files; see
# systemd_host.py. It starts none of the machine's units, and cannot write its files or sysctls.
#
#   systemd_host.sh FOLDER SHARED
set -euo pipefail
folder=$1 shared=$2 root=$1/memory/root

make_root() {
    mkdir -p "$folder"/{memory,private}
    mount -t tmpfs tmpfs "$folder/memory"
    mkdir "$folder"/memory/{upper,work,root}
    mount -t overlay overlay -o "lowerdir=/,upperdir=$folder/memory/upper,workdir=$folder/memory/work" "$root"
    mount --mkdir --bind "$shared" "$root/srv"
    chmod 700 "$folder/private"
    mount --mkdir --bind "$folder/private" "$root/var/lib/private"
}

mount_kernel_files() {
    local name
    mount -t proc proc "$root/proc"
    mount --bind -o ro "$root/proc/sys" "$root/proc/sys"
    mount -t sysfs -o ro sysfs "$root/sys"
    mount -t cgroup2 cgroup2 "$root/sys/fs/cgroup"
    for name in dev run root etc/systemd/system var/lib/apt/lists; do
        mount -t tmpfs -o mode=755 tmpfs "$root/$name"
    done
    mount -t tmpfs tmpfs "$root/tmp"
    cp -a /dev/{null,zero,full,random,urandom,tty} "$root/dev"
    mount --mkdir -t devpts -o ptmxmode=666 devpts "$root/dev/pts"
    ln -s pts/ptmx "$root/dev/ptmx"
}

# Runs inside the new root.
choose_units() {
    rm -rf /lib/systemd/system/*.wants /var/lib/man-db/auto-update
    find /lib/systemd/system-generators -mindepth 1 ! -name systemd-fstab-generator -delete
    rm -rf /etc/{fstab,hosts,hostname,resolv.conf,machine-id,phalanx}
    rm -rf /etc/dpkg/dpkg.cfg.d # it may answer questions that would stop an upgrade elsewhere
    touch /etc/machine-id
    hostname "${folder##*/}"
    echo "127.0.0.1 localhost $(hostname)" >/etc/hosts
    printf '[Unit]\nWants=systemd-journald.service dbus.service\n' >/etc/systemd/system/test.target
}

make_root
mount_kernel_files
cd "$root"
pivot_root . mnt
cd /
umount --lazy /mnt
choose_units
mount --make-rshared /
exec setpriv --bounding-set -sys_module,-sys_time,-sys_boot,-syslog,-audit_control,-audit_read \
    env -i container=test /lib/systemd/systemd --unit=test.target
