#!/usr/bin/env bash
# Each planted bug must fail the simulation, and for its own reason.
# caught.sh path/to/members-sim-planted
set -euo pipefail

simulator=$1

expect_caught() { # reason plant option...
    local out
    out=$("$simulator" --seeds 1..500 --plant "${@:2}" || true)
    if [[ $out != *"FAILED: "*"$1"* ]]; then
        echo "$2 was not caught: $out" >&2
        exit 1
    fi
    echo "$2: ${out%%$'\n'*}"
}

expect_caught 'writes do not continue' voter_before_commit --blind --go-on --seeds 1..10
expect_caught 'were never committed' new_term_ends_promotion
expect_caught 'were never committed' replacement_in_two_steps
expect_caught 'as started' started_before_commit
expect_caught 'a healthy cluster refuses' new_leader_refuses
expect_caught 'a healthy cluster refuses' learner_is_not_awaited
expect_caught 'does not serve' no_rescue --links --go-on --seeds 1..10
expect_caught 'does not serve' heartbeats_prove_link --links
expect_caught 'the leader flaps' rescue_without_pause --links --seeds 180..700
expect_caught 'back and forth' slow_voter_can_lead --links --seeds 220..700
expect_caught 'a healthy leader moves' flapping_link_is_trusted --links
expect_caught 'stays ready' own_commit_is_goal --lag
expect_caught 'a recent delete is compacted' recent_history_goes_early --space
expect_caught 'is compacted' compacted_time_is_old --space
expect_caught 'the renamed member' old_name_stays --blind
