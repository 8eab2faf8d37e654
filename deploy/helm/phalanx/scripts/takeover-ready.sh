# shellcheck shell=bash
# A member that has converted etcd's data waits for a majority. It counts as ready meanwhile,
# because the rolling update would otherwise never reach the next member.
is_serving ||
    { [ -d /data/data/member/snap ] && returns 200 8080 /ready-or-new && returns 503 8080 /ready; }
