# shellcheck shell=bash
# What Helm's hooks run: upgrade, shrink, reinstall or test.

fail() {
    echo "chart: $*"
    exit 1
}

address_of() { # ordinal
    echo "$STATEFUL_SET-$1.$HEADLESS:2379"
}

# Sets `surplus` to the identities of the members from pod REPLICAS on, and `voters` to the ordinals
# of the other voters.
read_members() { # [timeout]
    local table name identity role
    surplus=() voters=()
    table=$(phalanx members -timeout "${1:-30s}") || return
    while read -r name identity role _; do
        [[ $name =~ ^$STATEFUL_SET-([0-9]+)$ ]] || continue
        if [ "${BASH_REMATCH[1]}" -ge "$REPLICAS" ]; then
            surplus=("$identity" "${surplus[@]}")
        elif [ "$role" != learner ]; then
            voters+=("${BASH_REMATCH[1]}")
        fi
    done <<<"$table"
}

are_healthy() { # ordinal...
    local ordinal
    for ordinal; do
        phalanx health -addr "$(address_of "$ordinal")" -timeout 20s || return
    done
}

is_small() {
    [ "$REPLICAS" -lt 3 ] || is_absent "$STATEFUL_SET-2.$HEADLESS"
}

# Status 6 means fewer than three voters, which can never spare one.
can_spare_each() { # ordinal...
    local ordinal
    for ordinal; do
        phalanx ok-to-stop "$STATEFUL_SET-$ordinal" -wait 20s -timeout 20s || { [ $? = 6 ] && is_small; } || return
    done
}

# The cluster refuses a removal that would cost its quorum.
remove_surplus() {
    local give_up_at=$((SECONDS + 120))
    until read_members && [ ${#surplus[@]} = 0 ]; do
        [ $SECONDS -lt $give_up_at ] || fail "cannot reduce the cluster to $REPLICAS members." \
            "Start the missing members, or go back to the previous number of replicas."
        [ ${#surplus[@]} = 0 ] || phalanx member remove "id:${surplus[0]}" -timeout 20s
        sleep 1
    done
}

# A rollback must work on a broken cluster, so an unreachable one is an error only if it has too many
# pods. A member whose pod is pending has no DNS name, and is found in the list of members.
shrink() {
    ! is_absent "$HEADLESS" || return 0
    if ! is_absent "$STATEFUL_SET-$REPLICAS.$HEADLESS" || { read_members 10s && [ ${#surplus[@]} != 0 ]; }; then
        remove_surplus
    fi
}

refuse() {
    fail "${outcome:-the upgrade has not begun}, because the cluster cannot spare a member." \
        "Repair the cluster, or set upgrade.requireSpareMember=false."
}

upgrade() {
    ! is_absent "$HEADLESS" || return 0 # Argo CD runs this hook before the installation too
    if phalanx members -addr "$(address_of 0)" 2>&1 | grep -q UNIMPLEMENTED; then
        echo "chart: the members still run etcd"
        return
    fi
    read_members || refuse
    if [ ${#surplus[@]} != 0 ]; then
        are_healthy "${voters[@]}" || refuse
        remove_surplus
        outcome="the surplus members were removed, but no pod was updated"
    fi
    can_spare_each "${voters[@]}" || refuse
}

test_cluster() {
    read_members || fail "cannot list the members"
    if [ ${#voters[@]} != "$REPLICAS" ] || [ ${#surplus[@]} != 0 ]; then
        phalanx members
        fail "the cluster should have $REPLICAS voters and no other members"
    fi
    are_healthy "${voters[@]}" && phalanx health -addr "$SERVICE:2379" -timeout 20s
}

export PHALANX_ADDR=$SERVICE:2379
case $1 in
    upgrade) upgrade ;;
    shrink) shrink ;;
    reinstall) remove_surplus ;;
    test) test_cluster ;;
esac
