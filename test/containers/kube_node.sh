#!/usr/bin/env bash
# The first process of a Kubernetes node that lives in namespaces; see kube_node.py. It hides what
# the node must not change on the machine, and runs containerd, the kubelet and kube-proxy.
#
#   kube_node.sh FOLDER ADDRESS
set -euo pipefail
folder=$1 address=$2

make_private_files() {
    local path
    mount --make-rshared / # inside this namespace only: unshare has made all mounts private
    mkdir -p "$folder"/{etc,etc-work}
    mount -t overlay overlay -o "lowerdir=/etc,upperdir=$folder/etc,workdir=$folder/etc-work" /etc
    for path in var/lib var/log opt; do
        mkdir -p "$folder/$path"
        mount --bind "$folder/$path" "/$path"
    done
    mount -t tmpfs tmpfs /run
    rm -rf /etc/{resolv.conf,hosts,kubernetes,cni,containerd}
    echo "nameserver 127.0.0.1" >/etc/resolv.conf
    printf '127.0.0.1 localhost\n%s node\n' "$address" >/etc/hosts
}

# The kubelet writes these machine-wide settings unless they already have its values.
protect_sysctls() {
    local path setting
    for path in /proc/sys/{vm,kernel,fs}; do
        mount --bind -o ro "$path" "$path"
    done
    for setting in vm/overcommit_memory=1 kernel/panic=10 kernel/panic_on_oops=1; do
        path=/run/sysctl-${setting//\//-}
        echo "${setting#*=}" >"$path"
        mount --bind "$path" "/proc/sys/${setting%=*}"
    done
}

# Mounted again, each hierarchy starts at the node's own cgroup.
mount_cgroups() {
    local mounts path type options
    mounts=$(findmnt --list --noheadings --types cgroup,cgroup2 --output TARGET,FSTYPE,FS-OPTIONS)
    umount --recursive /sys/fs/cgroup
    grep -q '^/sys/fs/cgroup ' <<<"$mounts" || mount -t tmpfs tmpfs /sys/fs/cgroup
    while read -r path type options; do
        mkdir -p "$path"
        # shellcheck disable=SC2001 # a pattern
        mount -t "$type" -o "$(sed 's/,release_agent=[^,]*//' <<<"$options")" cgroup "$path"
    done <<<"$mounts"
    if [ -e /sys/fs/cgroup/cgroup.controllers ]; then # version 2 wants no process in an inner cgroup
        mkdir /sys/fs/cgroup/init
        echo $$ >/sys/fs/cgroup/init/cgroup.procs
    fi
}

# The node has no link to the outside.
make_network() {
    hostname node
    ip link set lo up
    ip link add eth0 type veth peer name nowhere
    ip link set nowhere up
    ip link set eth0 up
    ip address add "$address/24" dev eth0
    ip route add default dev eth0
    echo 1 >/proc/sys/net/ipv4/ip_forward
}

keep_running() { # file that it needs, command...
    while sleep 1; do
        [ ! -e "$1" ] || "${@:2}" >>"/var/log/$2.log" 2>&1 || true
    done
}

make_private_files
protect_sysctls
mount_cgroups
make_network
keep_running /etc/hosts containerd --config "$folder/containerd.toml" &
keep_running /var/lib/kubelet/config.yaml kubelet --config /var/lib/kubelet/config.yaml \
    --kubeconfig /etc/kubernetes/kubelet.conf &
keep_running /etc/kubernetes/super-admin.conf kube-proxy --kubeconfig /etc/kubernetes/super-admin.conf \
    --conntrack-max-per-core 0 --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0 \
    --oom-score-adj 0 --masquerade-all &
wait
