# shellcheck shell=bash
# Makes the membership follow the StatefulSet's replicas. Kubernetes does not tell a pod why it is
# stopped, and no longer updates its files then, so the pod asks the API server.

# Prints the HTTP response. OpenSSL is the image's only HTTPS client.
ask_kubernetes() { # path
    local files=/var/run/phalanx/kubernetes host=kubernetes.default.svc token
    token=$(cat $files/token) || return
    printf 'GET %s HTTP/1.0\r\nHost: %s\r\nAuthorization: Bearer %s\r\n\r\n' "$1" $host "$token" |
        timeout 10 openssl s_client -quiet -connect $host:443 -CAfile $files/ca.crt -no-CApath -no-CAstore \
            -verify_hostname $host -verify_return_error
} 2>/dev/null

# Prints 0 for a StatefulSet that was deleted, and fails if the number is unknown.
wanted_replicas() {
    local response spec='"spec":\{("replicas":([0-9]+))?\}'
    response=$(ask_kubernetes "/apis/apps/v1/namespaces/$POD_NAMESPACE/statefulsets/$STATEFUL_SET/scale")
    case $response in
        HTTP/1.?\ 200*) [[ $response =~ $spec ]] && echo "${BASH_REMATCH[2]:-0}" ;;
        HTTP/1.?\ 404*) echo 0 ;;
        *) return 1 ;;
    esac
}

# `kubectl scale` does not change the pods' settings, so the list may lack this pod and others. A blank
# pod needs all of them, or it could create a second cluster with too few.
complete_initial_cluster() {
    local count=$((${POD_NAME##*-} + 1)) replicas ordinal name
    [[ ,$ETCD_INITIAL_CLUSTER = *,$STATEFUL_SET-0=* ]] || return 0 # extraEnv gives the members other names
    if [ ! -e "$ETCD_DATA_DIR/log" ] && replicas=$(wanted_replicas) && [ "$replicas" -gt $count ]; then
        count=$replicas
    fi
    for ((ordinal = 0; ordinal < count; ordinal++)); do
        name=$STATEFUL_SET-$ordinal
        [[ ,$ETCD_INITIAL_CLUSTER = *,$name=* ]] ||
            ETCD_INITIAL_CLUSTER+=,$name=${ETCD_INITIAL_ADVERTISE_PEER_URLS%%:*}://$name.$HEADLESS:2380
    done
}

# Returns 1 if there was a member to remove, so that the caller checks again, and 2 if the members are
# unknown. The cluster refuses a removal that would cost its quorum.
remove_members_from() { # ordinal
    local member members
    members=$(members_from "$1" 2>/dev/null) || {
        say "cannot list the members to check for a scale-down. Run 'phalanx members' in this pod to see why."
        return 2
    }
    for member in $members; do
        say "scaling down: $(phalanx member remove "$member" -timeout 10s 2>&1)"
    done
    [ -z "$members" ]
}
