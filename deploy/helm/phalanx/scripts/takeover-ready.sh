# shellcheck shell=bash
# A member that has converted etcd's data waits for a majority. It counts as ready meanwhile,
# because the rolling update would otherwise never reach the next member.
# Pod 0 is updated last, so the upgrade fails if no cluster forms. Under the policy OrderedReady,
# which is the argument, the other pods may be waiting for pod 0 instead.
is_serving && exit
[[ $POD_NAME != *-0 || $1 = OrderedReady ]] &&
    [ -d /data/data/member/snap ] && returns 200 8080 /ready-or-new && returns 503 8080 /ready
