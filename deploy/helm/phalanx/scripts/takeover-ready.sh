# shellcheck shell=bash
# A member that has converted etcd's data waits for a majority. It counts as ready only while
# Kubernetes would otherwise never reach the members that it waits for.

# Pods are updated from the highest ordinal down.
is_before_an_etcd() {
    local ordinal
    for ((ordinal = 0; ordinal < ${POD_NAME##*-}; ordinal++)); do
        PHALANX_USER='' phalanx members -addr "$(address_of $ordinal)" -timeout 2s 2>&1 | grep -q UNIMPLEMENTED && return
    done
    return 1
}

# Under the policy OrderedReady, a pod is created only once those before it are ready.
is_before_a_missing_pod() { # policy replicas
    [ "$1" = OrderedReady ] && is_absent "$STATEFUL_SET-$(($2 - 1)).$HEADLESS"
}

is_serving && exit
[ -d /data/data/member/snap ] && returns 200 8080 /ready-or-new && returns 503 8080 /ready &&
    { is_before_an_etcd || is_before_a_missing_pod "$@"; }
