#!/bin/sh
# What the image runs: the settings that the surroundings give, then the server.
#
# On Fly.io a machine knows who and where it is: FLY_MACHINE_ID becomes NODE_ID,
# FLY_REGION becomes NODE_REGION, <FLY_APP_NAME>.internal is the DNS name at
# which the nodes find each other, and FLY_PRIVATE_IP is the address told to
# others. What is set already stays. Anywhere else nothing is assumed, and the
# server forms a cluster of one unless PEERS, SEEDS or DISCOVERY_DNS say more.
#
#   START_FLAGS     flags for the server, such as --adopt or --rejoin
#   START_STAY      1: when the server ends for a cause that no restart mends, do
#                   nothing until somebody stops this, for platforms that restart
#                   whatever ended; 1 on Fly.io
#   PHALANX_SERVER  the server's program
#   START_USER      who runs it, when this script is started as root; default phalanx
#   PHALANX_USER    the same, if it names a system user; otherwise it is the CLI's login
#
# Flags go to the server too. Any other first argument is a command to run in its place,
# such as phalanx, etcd or sh. A container that names its data directory only in etcd's way,
# with ETCD_DATA_DIR or ETCD_CONFIG_FILE, runs etcd, as etcd's image does.
set -eu

is_meant_for_etcd() {
    [ -n "${ETCD_DATA_DIR:-}${ETCD_CONFIG_FILE:-}" ] && [ -z "${DATA_DIR:-}${NODE_ID:-}${START_FLAGS:-}" ] &&
        # A node that has its data in /data stays there.
        { [ ! -e /data/log ] || [ "$(realpath -m "${ETCD_DATA_DIR:-/data}")" = /data ]; }
}

case ${1:--} in
    -*) [ $# -gt 0 ] || ! is_meant_for_etcd || exec etcd ;;
    phalanx-server) shift ;;
    *) exec "$@" ;;
esac

server=${PHALANX_SERVER:-/usr/local/bin/phalanx-server}

say() {
    echo "start: $*" >&2
}

# Kubernetes sets ETCD_PORT* and ETCD_SERVICE_* for a service named etcd; those configure nothing.
say_if_meant_for_etcd() {
    names=$(env | sed -nE '/^ETCD_([A-Z0-9_]+_)?(PORT|SERVICE_HOST)[_=]/d
        s/^(ETCD_[A-Z0-9_]+|ALLOW_NONE_AUTHENTICATION)=.+/\1/p' | sort | tr '\n' ' ')
    [ -z "$names" ] ||
        say "warning: this image runs phalanx-server, which ignores ${names% }." \
            "To replace an image of etcd, use Phalanx's image with the tag etcd (docs/from-etcd.md)"
}

take_from_fly() {
    : "${NODE_ID:=$FLY_MACHINE_ID}" "${NODE_REGION:=${FLY_REGION:-}}"
    if [ -z "${PEERS:-}${SEEDS:-}" ]; then
        : "${DISCOVERY_DNS:=$FLY_APP_NAME.internal}" "${BOOTSTRAP_EXPECT:=5}"
        export DISCOVERY_DNS BOOTSTRAP_EXPECT
    fi
    if [ -n "${FLY_PRIVATE_IP:-}" ]; then
        first=${GRPC_ADDR%%,*}
        : "${ADVERTISE_ADDR:=[$FLY_PRIVATE_IP]:${first##*:}}"
        export ADVERTISE_ADDR
    fi
    : "${START_STAY:=1}"
    : "${BUSY_POLL:=off}" # a shared machine has a CPU quota that no cgroup shows
    export NODE_ID NODE_REGION BUSY_POLL
}

# The server selects BBR for distant peers, which Linux lets only root do by default. A machine of
# Fly.io has its own kernel, so nobody else is affected. `phalanx doctor` reports if this fails.
allow_bbr_on_fly() {
    allowed=/proc/sys/net/ipv4/tcp_allowed_congestion_control
    if [ -d /.fly ] && [ -w $allowed ] && names=$(cat $allowed); then
        { echo "$names bbr" >$allowed; } 2>/dev/null || true
    fi
}

# What the ticks come to, for whoever reads the log later.
say_timings() {
    for number in "$TICK_MS" "$HEARTBEAT" "$ELECTION"; do
        case $number in 0* | *[!0-9]* | ??????????*) return 0 ;; esac # the server judges these
    done
    heartbeat_ms=$((TICK_MS * HEARTBEAT))
    election_ms=$((TICK_MS * ELECTION))
    say "a heartbeat every $heartbeat_ms ms, an election after $election_ms to" \
        "$((2 * election_ms)) ms without one (TICK_MS=$TICK_MS HEARTBEAT=$HEARTBEAT ELECTION=$ELECTION)"
    [ $((ELECTION)) -ge $((3 * HEARTBEAT)) ] ||
        say "an election timeout below three heartbeats is for networks without delay"
}

# A volume's root belongs to root, and so does what an older image wrote there.
take_over_volume() {
    mkdir -p "$DATA_DIR"
    find "$DATA_DIR" -name lost+found -prune -o ! -user "$user" -exec chown -h "$user": {} + ||
        say "warning: cannot give $DATA_DIR to $user; that needs a writable volume and the" \
            "capabilities CHOWN and DAC_OVERRIDE"
}

# Only a hint: a flag may name another directory, and the server reports what it cannot open.
say_if_unwritable() {
    for path in "$DATA_DIR" "$DATA_DIR"/*; do
        if [ -e "$path" ] && [ ! -w "$path" ] && [ "${path##*/}" != lost+found ]; then
            owner=$(stat -c %u "$path")
            say "warning: user $(id -u) cannot write $path, which belongs to user $owner." \
                "Run the container with --user $owner, or change the owner of the volume"
            return
        fi
    done
}

# The exit statuses are in docs/troubleshooting.md. 10, removed from the cluster, is not among
# these: started again, the server waits to be taken in.
is_final() {
    case $1 in 2 | 11 | 12 | 13 | 14 | 15 | 16) true ;; *) false ;; esac
}

pass_on() {
    [ -z "$server_id" ] || kill "-$1" "$server_id" 2>/dev/null || true
}

# Like exec, but when the end is final, this goes on without the server. A signal
# ends `wait` before it ends the server, so that is waited for until it is gone.
run_and_stay() {
    server_id=
    is_stopping=no
    trap 'is_stopping=yes; pass_on TERM' TERM INT QUIT
    trap 'pass_on HUP' HUP
    "$@" &
    server_id=$!
    [ $is_stopping = no ] || pass_on TERM # it came before the number was known
    status=0
    wait "$server_id" || status=$?
    while kill -0 "$server_id" 2>/dev/null; do
        status=0
        wait "$server_id" || status=$?
    done
    trap - TERM INT QUIT HUP
    if [ $is_stopping = yes ] || ! is_final "$status"; then exit "$status"; fi
    say "the server ended with status $status, which no restart mends: the lines above say why." \
        "This waits until it is stopped"
    exec sleep infinity
}

run() {
    if [ "${START_STAY:-}" = 1 ]; then run_and_stay "$@"; else exec "$@"; fi
}

# Sets $user. A name that the system does not know must not leave the server running as root.
is_root_with_user() {
    [ "$(id -u)" -eq 0 ] || return 1
    for user in "${START_USER:-${PHALANX_USER:-phalanx}}" phalanx; do
        id -- "$user" >/dev/null 2>&1 && return 0
        [ -z "${START_USER:-}" ] || { say "START_USER=$START_USER: no such user" && exit 2; }
    done
    say "warning: there is no user phalanx, so the server runs as root"
    return 1
}

# With --cap-drop ALL, root can neither become another user nor do more than one.
may_become_user() {
    setpriv --reuid="$user" --regid="$(id -g "$user")" --init-groups true 2>/dev/null && return 0
    problem="becoming the user $user needs the capabilities SETUID and SETGID"
    [ "${START_USER:-root}" = root ] || { say "START_USER=$START_USER: $problem" && exit 2; }
    say "warning: the server runs as root, because $problem; --user $user avoids both"
    return 1
}

# The init process stays root, and passes SIGTERM on to another user.
say_if_unstoppable() {
    capabilities=$(sed -n 's/^CapEff:[[:space:]]*/0x/p' /proc/self/status 2>/dev/null) || return 0
    [ $((${capabilities:-32} & 32)) -ne 0 ] ||
        say "warning: a graceful shutdown needs the capability KILL; add it, or run with --user $user"
}

: "${DATA_DIR:=/data}" "${GRPC_ADDR:=[::]:9000}" "${TICK_MS:=200}" "${HEARTBEAT:=5}" "${ELECTION:=20}"
export DATA_DIR GRPC_ADDR TICK_MS HEARTBEAT ELECTION
if [ -n "${FLY_APP_NAME:-}" ] && [ -n "${FLY_MACHINE_ID:-}" ]; then
    take_from_fly
    allow_bbr_on_fly
fi
say "node ${NODE_ID:-(named by its directory, else by the host)}" \
    "in region ${NODE_REGION:-(none)}, data in $DATA_DIR"
say "others: ${PEERS:-${SEEDS:-${DISCOVERY_DNS:-none, a cluster of one}}}"
say_timings
say_if_meant_for_etcd

# START_FLAGS is a list of words.
# shellcheck disable=SC2086
set -- "$server" ${START_FLAGS:-} "$@"
if is_root_with_user && may_become_user; then
    [ "$user" != root ] || [ -n "${START_USER:-}" ] ||
        say "warning: PHALANX_USER=root runs the server as root; if it is a login, set START_USER=phalanx"
    take_over_volume
    say_if_unstoppable
    run setpriv --reuid="$user" --regid="$(id -g "$user")" --init-groups --no-new-privs "$@"
fi
say_if_unwritable
run "$@"
