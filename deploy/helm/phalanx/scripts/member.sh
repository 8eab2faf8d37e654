# shellcheck shell=bash
# Runs a member. tini sends signals to the server too, and this script exits after it.
trap exit TERM

# /tmp lasts as long as the pod.
has_served=/tmp/has-served

# A pod that a scale-up has added becomes a voter by itself: `helm upgrade --wait` runs no hook
# before the new pods are ready. For an existing voter, both commands change nothing.
join() {
    local said last=
    while sleep 2 && ! is_serving; do
        said=$(
            export PHALANX_ADDR=$SERVICE:2379
            phalanx member add "$POD_NAME" 2>&1
            phalanx member promote "$POD_NAME" 2>&1
        )
        [ "$said" = "$last" ] || echo "chart: joining: ${said//$'\n'/; }"
        last=$said
    done
    touch $has_served
}

if [ -e /data/log ] || [ -e /data/member ]; then
    echo "chart: this volume has data in its root, but the chart uses its directory data/." \
        "Install the release under another name, or move the files there."
    exit 2
fi

[ -e $has_served ] || join &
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
