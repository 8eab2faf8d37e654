#!/bin/bash
# Whether the server beside this script is sound: 0, or 1. For the image's
# HEALTHCHECK, so it needs nothing that a small image lacks.
set -euo pipefail

connect() { # host:port
    local host=${1%:*}
    host=${host//[\[\]]/}
    case $host in "" | :: | 0.0.0.0) host=127.0.0.1 ;; esac
    exec 3<>"/dev/tcp/$host/${1##*:}"
}

is_healthy() ( # host:port
    connect "$1" &&
        printf 'GET /health HTTP/1.0\r\nHost: localhost\r\n\r\n' >&3 &&
        read -r -t 2 _ status _ <&3 &&
        [ "$status" = 200 ]
)

# The TCP ports on which servers started by phalanx-etcd listen, highest first. Their debug port is
# chosen by the kernel, and their other ports may need a client certificate.
etcd_mode_ports() {
    local process sockets address inode
    for process in /proc/[0-9]*; do
        { grep -qsx phalanx-server "$process/comm" && grep -qszxe --etcd "$process/cmdline"; } || continue
        sockets=$(readlink "$process"/fd/* || true)
        while read -r _ address _ _ _ _ _ _ _ inode _; do
            [[ $sockets != *"socket:[$inode]"* ]] || echo $((16#${address##*:}))
        done < <(grep -h ':0000 0A ' "$process"/net/tcp*)
    done | sort -rnu
}

if [ -z "${DEBUG_ADDR:-}" ] && ports=$(etcd_mode_ports) && [ -n "$ports" ]; then
    for port in $ports; do
        is_healthy "localhost:$port" && exit 0
    done
    exit 1
fi
if [ "${DEBUG_ADDR:-}" = off ]; then # there is no /health, so the client port has to do
    address=${GRPC_ADDR:-[::]:9000}
    address=${address%%,*}
    (connect "${address#*://}") || exit 1
    exit 0
fi
is_healthy "${DEBUG_ADDR:-[::]:8080}" || exit 1
