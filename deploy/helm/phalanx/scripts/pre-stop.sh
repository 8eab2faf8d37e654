# shellcheck shell=bash
# The member keeps serving until the cluster can spare it, or until it has not been ready for 30 s.
# In a scale-down, the members leave the cluster before their pods stop.
exec >/proc/1/fd/1 2>&1 # the pod's log
touch /tmp/is-stopping
ordinal=${POD_NAME##*-}

# The deletion of a namespace starts with its pods, and leaves the rest until they are gone.
is_uninstalled() {
    is_absent "$HEADLESS" || [[ $(ask_kubernetes "/api/v1/namespaces/$POD_NAMESPACE") = *'"phase":"Terminating"'* ]]
}

may_stop() {
    local replicas
    if ! replicas=$(wanted_replicas); then
        say "cannot read the StatefulSet's replicas. If this is a scale-down, run 'phalanx member remove' yourself."
        sleep $((5 * ordinal)) # pods that were deleted together must not count on each other
    elif [ "$replicas" = 0 ]; then
        return 0
    elif [ "$ordinal" -ge "$replicas" ]; then
        remove_members_from "$ordinal"
        return 1 # the server exits once it is removed
    else
        remove_members_from "$replicas"
        [ $? != 1 ] || return 1 # a wrong password must not block the update that corrects it
    fi
    returns 503 8080 /ok-to-stop || return 0
    say "the cluster cannot spare $POD_NAME yet. If another pod is broken, delete that pod to give it the new values."
    return 1
}

sleep 5 # for every kube-proxy to drop the pod
while returns 200 8080 /health && [ $SECONDS -lt 30 ] && ! is_uninstalled && ! may_stop; do
    returns 200 8080 /ready && SECONDS=0
    sleep 2
done
