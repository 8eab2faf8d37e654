# shellcheck shell=bash
# The start of each of the chart's scripts. Kubernetes expands a variable in round brackets and a
# doubled dollar sign in them, so they use neither.

# Without a cluster key, the CLI uses the member's certificate and root's password, if there are any.
if [ -n "${ETCD_CERT_FILE:-}" ] && [ -z "${PHALANX_TLS_CA:-}" ]; then
    export PHALANX_TLS_CERT=$ETCD_CERT_FILE PHALANX_TLS_KEY=${ETCD_KEY_FILE:-}
    export PHALANX_TLS_CA=${ETCD_TRUSTED_CA_FILE:-$ETCD_CERT_FILE}
fi
[ -z "${ROOT_PASSWORD:-}" ] || export PHALANX_USER=root:$ROOT_PASSWORD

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
