# shellcheck shell=bash
# Runs a member. tini sends signals to the server too, and this script exits after it.
trap exit TERM

# /tmp lasts as long as the pod.
has_served=/tmp/has-served

# A pod that a scale-up has added becomes a voter by itself. For an existing voter, both commands
# change nothing.
join() {
    local said
    while sleep 2 && [ ! -e /tmp/is-stopping ] && ! is_serving; do
        said=$(
            export PHALANX_ADDR=$SERVICE:2379
            phalanx member add "$POD_NAME" 2>&1
            phalanx member promote "$POD_NAME" 2>&1
        )
        say "joining: ${said//$'\n'/; }"
    done
    touch $has_served
}

# Covers a scale-down during which no pod ran, such as a new installation on old volumes.
finish_scale_down() {
    local replicas
    while [ ! -e /tmp/is-stopping ] && replicas=$(wanted_replicas) && [ "$replicas" != 0 ]; do
        remove_members_from "$replicas" && return
        sleep 2
    done
}

if [ -z "${INITIAL_ROOT_PASSWORD-unset}" ]; then
    echo "chart: root's password is empty, so the store would be open. Correct the Secret of rootPassword."
    exit 2
fi
if [ -e /data/log ] || [ -e /data/member ]; then
    echo "chart: this volume has data in its root, but the chart uses its directory data/." \
        "Install the release under another name, or move the files there."
    exit 2
fi

if grep -qs 'removed from cluster' /data/member_removal.log; then
    echo "chart: the preStop hook of Bitnami's chart has removed this member from etcd. If this pod stays unready" \
        "while another one serves your data, delete the claim data-$POD_NAME, and then this pod."
fi

complete_initial_cluster
[ -e $has_served ] || { join && finish_scale_down; } &
etcd
status=$?
[ $status = 10 ] || exit $status

if [ -e $has_served ]; then
    echo "chart: $POD_NAME was removed from the cluster. To add it again, delete this pod."
    # During a scale-down, Helm 4's --wait would fail on a pod that keeps exiting.
    sleep infinity
    exit $status
fi
echo "chart: this volume is from a removed member. Setting its data aside, and joining again."
etcd -- --rejoin
