#!/usr/bin/env bash
# The simulator can fail: some planted bugs that few seeds show.
# caught.sh path/to/phalanx-sim-planted; `make plants` goes through all of them.
set -euo pipefail

simulator=$1

expect_caught() { # plant option...
    local status=0
    "$simulator" --seeds 1..1000 --plant "$@" >/dev/null || status=$?
    if [ "$status" -ne 1 ]; then
        echo "$1 was not caught" >&2
        exit 1
    fi
}

for plant in skip_vote_sync ack_before_sync no_truncation forget_answers recover_first_vote \
    skip_rewrite keep_lease_times forget_commit caught_up_by_count skip_directory_sync \
    hash_at_commit_index; do
    expect_caught $plant
done
for plant in copy_displaces_running copy_displaces_longer copy_is_believed copy_outruns_leader; do
    expect_caught $plant --faults clone --nodes 5
done
expect_caught copy_does_not_ask --faults clone,blink --nodes 3
expect_caught held_against_own_start --faults blink,pause,partial --nodes 5
expect_caught asker_is_quorum --faults exile --nodes 5
expect_caught lease_without_rule --faults exile --nodes 3
expect_caught vote_after_reset --faults exile --nodes 3
expect_caught renewal_goes_back --faults 'slow disk,hung disk' --nodes 3
