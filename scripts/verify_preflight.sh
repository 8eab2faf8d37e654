#!/usr/bin/env bash
# Checks that this machine can run these rows of scripts/verify.sh, and installs what apt offers for them.
# It reports all that is missing at once, so that no row fails for such a reason after an hour.
#
#   scripts/verify_preflight.sh ROW...
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

rows=$(printf '%s\n' "$@")
unprivileged_rows='sim|fuzz|asan|stress|plants|model'
docker_rows='kubelet|release-gate'
history_rows='upgrade|mesh|systemd'
status=0

report() { # problem...
    echo "verify: $*" >&2
    status=1
}

has_row() { # pattern
    grep -qxE "$1" <<<"$rows"
}

has_row_except() { # pattern
    grep -qvxE "$1" <<<"$rows"
}

check_root() {
    if [ "$(id -u)" -ne 0 ]; then
        report "these checks need root, for mounts, namespaces and cgroups; run them in a root shell"
    elif ! unshare --mount --net true 2>/dev/null; then
        report "root cannot create namespaces here; a container needs --privileged"
    fi
}

check_history() {
    [ "$(git rev-parse --is-shallow-repository)" = false ] ||
        report "the upgrade tests build the previous release, but this clone is shallow; run \`git fetch --unshallow\`"
}

check_space() { # folder GiB
    local folder=$1 free_gib
    until [ -d "$folder" ]; do folder=$(dirname "$folder"); done
    free_gib=$(df -Pk "$folder" | awk 'NR == 2 { print int($4 / 1024 / 1024) }')
    [ "$free_gib" -ge "$2" ] || report "$1 has $free_gib GiB of free disk space, and needs $2 GiB"
}

check_micromamba() {
    command -v micromamba >/dev/null ||
        report "micromamba is not in PATH; install it from https://mamba.readthedocs.io for the release build and the tools"
}

# The tests use an engine that runs, or else start dockerd themselves.
has_docker() {
    command -v dockerd >/dev/null || docker info >/dev/null 2>&1
}

# For --privileged, Docker 20.10 requests every capability, also those that it does not have itself.
check_privileged_containers() {
    local missing
    if [[ -n ${DOCKER_OPTIONS:-} || $(dockerd --version 2>/dev/null) != *" 20.10."* ]] || docker info >/dev/null 2>&1; then
        return
    fi
    missing=$(setpriv --list-caps | grep -vxFf <(setpriv --dump | sed -n '/bounding set/s/[ ,]/\n/gp') | xargs) || return 0
    report "release-gate needs a privileged container, which Docker 20.10 cannot start because root lacks the" \
        "capability $missing; put a newer dockerd first in PATH, such as Debian 13's"
}

install_packages() {
    scripts/setup.sh all
    has_row "$docker_rows" || return 0
    scripts/setup.sh containers
    has_docker || report "dockerd is not in PATH, and \`docker info\` fails; start Docker, or correct DOCKER_HOST"
    ! has_row release-gate || check_privileged_containers
}

has_row_except "workflows|$unprivileged_rows" && check_root
has_row_except "$unprivileged_rows" && check_micromamba
has_row "$history_rows" && check_history

# Most rows add a build or tools to those of the others.
needed_gib=$(($# < 15 ? 5 + $# : 20))
check_space "$PWD/build" $needed_gib
check_space "${PHALANX_TOOLS:-${XDG_CACHE_HOME:-$HOME/.cache}/phalanx}" $((needed_gib / 2))
check_space "${TMPDIR:-/tmp}" $((needed_gib / 4))

if [ $status -eq 0 ] && has_row_except "workflows|$unprivileged_rows"; then
    install_packages
fi
exit $status
