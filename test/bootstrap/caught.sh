#!/usr/bin/env bash
# The simulation of bootstrap can fail: the planted bugs that few seeds show.
# caught.sh path/to/bootstrap-sim-planted; `--plant list` names all there are.
set -euo pipefail

for plant in accept_before_durable start_without_all drop_when_one_is_gone \
    drop_committed let_go_in_silence bootstrap_before_durable \
    give_up_without_quorum leave_for_old_configuration alone_in_silence recovered_serves_at_once \
    witnesses_promise_nothing join_with_other_state any_survivor_wins forced_hides_state \
    empty_cluster_is_silent unreachable_is_lost unreachable_archive_is_empty; do
    if "$1" --plant $plant --seeds 1..5000 >/dev/null; then
        echo "$plant was not caught" >&2
        exit 1
    fi
done

for plant in derived_label_is_foreign incomplete_is_absent highest_revision_wins \
    outliving_is_ignored settings_count_the_voters empty_member_is_survivor \
    restore_without_rereading seal_is_ignored blank_nodes_stay_outside \
    copy_keeps_its_identity restore_beside_heartbeat seal_stops_running_cluster \
    restart_forgets_service standby_takes_over idle_cluster_is_silent any_seal_advises_rejoin \
    existing_never_restores; do
    if "$1" --story --plant $plant --seeds 1..2000 >/dev/null; then
        echo "$plant was not caught" >&2
        exit 1
    fi
done

for plant in flag_acts_at_every_start rejoined_node_founds; do
    if "$1" --runbooks --plant $plant --seeds 1..500 >/dev/null; then
        echo "$plant was not caught" >&2
        exit 1
    fi
done

# Each with the seed at which its search begins. The plants that need a long search have directed
# tests instead, which planted/catchers.txt lists.
for plant in etcd_minority:1 learner_proposes:1 blank_member_counts:1 \
    uncommitted_entries_count:1 uncommitted_change_counts:1885 yield_committed_entries:2365 \
    stale_conversion_is_kept:1 any_survivor_wins:1 founder_writes_alone:1 \
    promise_before_commit_point:230 advice_forces_this_node:1; do
    if "$1" --etcd --plant "${plant%:*}" --seeds "${plant#*:}..20000" >/dev/null; then
        echo "${plant%:*} was not caught" >&2
        exit 1
    fi
done
