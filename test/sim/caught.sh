#!/usr/bin/env bash
# The simulator can fail: some planted bugs that few seeds show.
# caught.sh path/to/phalanx-sim-planted; `make plants` goes through all of them.
set -euo pipefail

for plant in skip_vote_sync ack_before_sync no_truncation forget_answers recover_first_vote \
    skip_rewrite keep_lease_times forget_commit caught_up_by_count copy_displaces_running; do
    if "$1" --plant $plant --seeds 1..1000 >/dev/null; then
        echo "$plant was not caught" >&2
        exit 1
    fi
done
