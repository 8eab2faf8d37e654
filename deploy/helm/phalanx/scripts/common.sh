# shellcheck shell=bash
# The start of each of the chart's scripts. Kubernetes expands a variable in round brackets and a
# doubled dollar sign in them, so they use neither.

# Without a cluster key, the CLI uses the member's certificate and root's password, if there are any.
if [ -n "${ETCD_CERT_FILE:-}" ] && [ -z "${PHALANX_TLS_CA:-}" ]; then
    export PHALANX_TLS_CERT=$ETCD_CERT_FILE PHALANX_TLS_KEY=${ETCD_KEY_FILE:-}
    export PHALANX_TLS_CA=${ETCD_TRUSTED_CA_FILE:-$ETCD_CERT_FILE}
fi
password=${ROOT_PASSWORD:-${ETCD_ROOT_PASSWORD:-${INITIAL_ROOT_PASSWORD:-}}}
[ -z "$password" ] || export PHALANX_USER=root:$password
export PHALANX_ADDR=$POD_NAME.$HEADLESS:2379

# Skips a repetition of the previous message.
say() {
    [ "$*" = "${last_message:-}" ] || echo "chart: $*"
    last_message=$*
}

address_of() { # ordinal
    echo "$STATEFUL_SET-$1.$HEADLESS:2379"
}

# Prints the members whose pods have this ordinal or a higher one. Fails if they are unknown.
members_from() { # ordinal
    local name identity table
    table=$(phalanx members -timeout 10s) || return
    while read -r name identity _; do
        if [[ $name =~ ^$STATEFUL_SET-([0-9]+)$ ]] && [ "${BASH_REMATCH[1]}" -ge "$1" ]; then
            echo "id:$identity"
        fi
    done <<<"$table"
}

returns() ( # status port path, of this pod
    exec 3<>"/dev/tcp/127.0.0.1/$2" && printf 'GET %s HTTP/1.0\r\n\r\n' "$3" >&3 &&
        read -r -t 20 _ status _ <&3 && [ "$status" = "$1" ]
) 2>/dev/null

# Without a leader, /readyz would take 5 s to fail.
is_serving() {
    returns 200 8080 /ready && returns 200 2381 /readyz
}

# Whether DNS works, and does not know this name.
is_absent() {
    ! getent ahosts "$1." >/dev/null && getent ahosts "kubernetes.default.svc.${HEADLESS#*.svc.}." >/dev/null
}
