#!/usr/bin/env bash
# Each planted bug must fail the simulation, and for its own reason.
# caught.sh path/to/import-sim-planted
set -euo pipefail

simulator=$1

expect_caught() { # reason plant option...
    local line
    # The simulator ends at its next line after grep has found one.
    line=$("$simulator" --seeds 1..10000 --go-on --plant "${@:2}" | grep -m 1 -F "FAILED: $1" || true)
    if [ -z "$line" ]; then
        echo "$2 was not caught with: $1" >&2
        exit 1
    fi
    echo "$2: $line"
}

expect_caught 'exit 0, but' no_comparison
expect_caught "another client's put was undone" comparison_overwrites
expect_caught 'ordinary faults ended' no_repair
expect_caught 'ordinary faults ended' compaction_ends_comparison
expect_caught "another client's key was deleted" other_keys_are_own
expect_caught 'exit 0, but the lease' leases_are_equal
expect_caught 'exit 0, but' no_condition
expect_caught 'exit 0, but' no_fence
expect_caught 'the source was lost' any_source_cluster
expect_caught 'the source was lost' any_source_revision
expect_caught 'ordinary faults ended' read_rule_is_rollback
expect_caught 'ordinary faults ended' lease_list_is_current
expect_caught 'the import does not end' renewals_take_turns --seed 100
