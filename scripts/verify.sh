#!/usr/bin/env bash
# Runs the checks that `make test` leaves out, in their short forms, and prints one result line each.
#
#   scripts/verify.sh [CHECK...]    default: all of them
#
# Results and logs are in build/verify/<ID of the sources>. A check that has passed on these sources
# is not repeated, so an interrupted run resumes. Changes to Markdown files and docs/ keep the ID.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

sources_id() {
    git ls-files -z --cached --others --exclude-standard -- . ':!docs' ':!*.md' |
        { xargs -0 sha256sum 2>/dev/null || true; } | # a deleted file is still listed
        sort | sha256sum | cut -c1-12
}

id=$(sources_id)
# The simulators' seeds follow from the sources: fresh for each change, and the same for a rerun.
first_seed=$((16#${id:0:8}))

names=()
declare -A commands
check() { # name command...
    names+=("$1")
    commands[$1]=$(printf '%q ' "${@:2}")
}

check sim make sim "SEEDS=$first_seed..$((first_seed + 999))"
check plants make plants PLANT_SEEDS=20
check fuzz make fuzz
check asan make asan-unit
check stress make stress "SEED=$first_seed"
check tsan make tsan-threads TESTS='grpc_threads|stream_permissions|shutdown|watch|tls_renewal|gateway_streams'
check workflows make workflows
check upgrade make upgrade
check arm64 make arm64 TESTS='/(record|command|memtable|lmdb_sums|etcd_file|rpc_codec)'
check installers make installers
check examples make etcd-examples
check backup-s3 make backup-s3
check etcd-e2e make etcd-e2e
check robustness make robustness
check kubeadm make kubeadm
check dist-test env GRPC_THREADS=4 make dist-test \
    TESTS='/api|backup_s3|cluster_key|etcd_|gateway|grpc_threads|hostile|large_read|links|noisy|pipeline|rude|shutdown|tls|watch'
check containers env PHALANX_PAUSE_S=10 make containers STAGES='image docker-run compose etcd-image etcd-compose etcd-bitnami fly'
check kubelet env PHALANX_STEADY_S=60 make kubelet STAGES='image statefulset kubeadm chart-templates chart chart-takeover'

[ $# -gt 0 ] || set -- "${names[@]}"
for name; do
    if [ -z "${commands[$name]:-}" ]; then
        echo "verify: unknown check $name; choose from: ${names[*]}" >&2
        exit 2
    fi
done

results=build/verify/$id
mkdir -p "$results"
echo "verify: commit $(git describe --always --dirty --exclude='*'), logs in $results"
status=0
for name; do
    log=$results/$name.log
    if [ ! -e "$results/$name.passed" ]; then
        began=$SECONDS
        if ! eval "${commands[$name]}" </dev/null >"$log" 2>&1; then
            printf '%-11s FAILED after %d s: see %s\n' "$name" $((SECONDS - began)) "$log"
            status=1
            continue
        fi
        printf '%-11s passed in %d s, %d cases skipped\n' "$name" $((SECONDS - began)) \
            "$(grep -c '^skipped ' "$log" || true)" >"$results/$name.passed"
    fi
    cat "$results/$name.passed"
done
exit $status
