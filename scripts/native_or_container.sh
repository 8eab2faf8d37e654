#!/usr/bin/env bash
# Runs a make target natively where scripts/setup.sh can install what it needs, and otherwise in a container.
#
#   scripts/native_or_container.sh run|test|test-rest
#
# CONTAINER=docker or CONTAINER=podman forces the container, and CONTAINER=none forbids it.
# DOCKER_OPTIONS and DOCKER_BUILD_OPTIONS go to the engine. This script also runs on macOS's Bash 3.2.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
goal=$1
engine=${CONTAINER:-}
case $goal in
    run) packages=build ;;
    test) packages=quick ;;
    test-rest) packages=suite ;;
esac

fail() {
    echo "make $goal: $*" >&2
    exit 1
}

can_build_natively() {
    local status=0
    scripts/setup.sh "$packages" || status=$?
    [ $status -eq 0 ] || [ $status -eq 3 ] || exit $status
    [ $status -eq 0 ] || return 1
    [ -d build/pinned/tools ] || { command -v dpkg-query && command -v apt-get; } >/dev/null
}

find_engine() {
    local candidate stopped=
    for candidate in ${engine:-docker podman}; do
        command -v "$candidate" >/dev/null || continue
        "$candidate" info >/dev/null 2>&1 && echo "$candidate" && return
        stopped=$candidate
    done
    [ -z "$stopped" ] || fail "$stopped is installed, but \`$stopped info\` fails. Start it, or give this user access to it."
    [ -n "$engine" ] || [ "${PINNED:-}" = 0 ] ||
        fail "Install Docker or Podman, and try again. On Linux with glibc, micromamba is enough, and needs no root."
    fail "this system needs a container to build Phalanx. Install ${engine:-Docker or Podman}, and try again."
}

# The container works on a copy in a volume, so it leaves no files of another user in the checkout.
run_in_container() {
    local volume
    volume=phalanx-$(pwd | cksum | cut -d' ' -f1)
    local options=(--rm --init --env CI --security-opt label=disable --volume /tmp
        --volume "$PWD:/checkout:ro" --volume "$volume:/src")
    [ ! -t 0 ] || [ ! -t 1 ] || options+=(--interactive --tty)
    echo "make $goal: using $engine; the build and the data stay in its volume $volume"
    if [ "$goal" = run ]; then
        options+=(--env GRPC_ADDR=0.0.0.0:9000 --publish "127.0.0.1:${GRPC_PORT:-9000}:9000"
            --env DEBUG_ADDR=0.0.0.0:8080 --publish "127.0.0.1:${DEBUG_PORT:-8080}:8080" --name "$volume")
        echo "make run: the node will be at 127.0.0.1:${GRPC_PORT:-9000}, its dashboard at" \
            "http://127.0.0.1:${DEBUG_PORT:-8080}, and the CLI is \`$engine exec $volume build/bin/phalanx\`"
    fi
    # shellcheck disable=SC2086 # each variable holds several options
    "$engine" build ${DOCKER_BUILD_OPTIONS:-} --file .ci/Dockerfile --target dev --build-arg "PACKAGES=$packages" \
        --tag "phalanx-$goal" .
    # shellcheck disable=SC2086
    exec "$engine" run "${options[@]}" ${DOCKER_OPTIONS:-} "phalanx-$goal" sh -c \
        "rsync -rlpt --delete --exclude-from=/checkout/.gitignore /checkout/ /src && exec make $goal-native"
}

if [ "$engine" = none ] || { [ -z "$engine" ] && can_build_natively; }; then
    exec make --no-print-directory "$goal-native"
fi
engine=$(find_engine)
run_in_container
