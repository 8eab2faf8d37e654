#!/usr/bin/env bash
# Install the Debian packages that building and testing need.
#
#   scripts/setup.sh build    what `make build` needs
#   scripts/setup.sh test     what the tests need on top
#   scripts/setup.sh lint     what `make lint` needs on top; `go` and `node` add those toolchains
#   scripts/setup.sh suite    all that `make test` needs on top: test, lint, browser, model, package,
#                             and Go and npm unless they are in PATH
#   scripts/setup.sh fuzz     what the fuzz preset needs on top
#   scripts/setup.sh browser  what the dashboard's test needs on top; it skips without
#   scripts/setup.sh model    what `make model` needs; a test skips without
#   scripts/setup.sh runtime  what the image needs beside the release archive
#   scripts/setup.sh package  what `make package` needs on top
#   scripts/setup.sh          build and test
#   scripts/setup.sh libraries  installs nothing: lists the build's libraries, for cross-compiling
#
# Asks dpkg first and calls apt only for what is missing, so it is quick on a
# machine that is ready and needs neither root nor a network there.
set -euo pipefail

build_packages=(
    ca-certificates
    cmake
    curl
    esbuild
    g++
    gcc
    libabsl-dev
    libbsd-dev
    libc-ares-dev
    libc6-dev
    libcmocka-dev
    libcrypt-dev
    libcurl4-openssl-dev
    libexpat1-dev
    libgrpc-dev
    libisal-dev
    libjson-c-dev
    liblmdb-dev
    libnghttp2-dev
    libprotobuf-dev
    libprotoc-dev
    libsodium-dev
    libssl-dev
    libwslay-dev
    libyaml-dev
    libzstd-dev
    make
    ninja-build
    protobuf-compiler
    xz-utils
)

# prometheus brings promtool; its own server need not run.
test_packages=(
    busybox
    dnsmasq-base
    e2fsprogs
    haproxy
    iproute2
    openssl
    original-awk
    procps
    prometheus
    python3
    python3-grpcio
    python3-protobuf
    python3-websocket
    python3-yaml
    strace
)

# clang-format is pinned: another version formats the same style differently. Debian 13 lacks it,
# and skips the format test.
if grep -qsx VERSION_CODENAME=bookworm /etc/os-release; then
    test_packages+=(clang-format-14)
    build_packages+=(node-llhttp) # llhttp's C files; it needs no Node.js
else
    build_packages+=(libllhttp-dev)
fi

lint_packages=(
    clang-tidy
    git
    python3-venv
    shellcheck
)

fuzz_packages=(
    clang
    libclang-rt-dev
)

browser_packages=(
    chromium-headless-shell
)

model_packages=(
    gcc
    libc6-dev
    spin
)

runtime_packages=(
    ca-certificates
    tini
)

# PostgreSQL starts a server of its own on port 5432, where services are started.
patroni_packages=(
    postgresql
    python3-venv
)

python_clients_packages=(
    etcd-client
    python3-venv
)

package_packages=(
    dpkg-dev
    python3
)

usage() {
    echo "usage: scripts/setup.sh [build|test|suite|lint|debootstrap|containers|docker|go|node|fuzz|browser|model|runtime|package|patroni|proxies|python-clients|arm64|libraries]" >&2
    exit 2
}

[ $# -le 1 ] || usage
case "${1:-all}" in
    build) wanted=("${build_packages[@]}") ;;
    test) wanted=("${test_packages[@]}") ;;
    lint) wanted=("${lint_packages[@]}") ;;
    suite)
        wanted=("${test_packages[@]}" "${lint_packages[@]}" "${browser_packages[@]}" spin dpkg-dev
            fish lintian man-db zsh)
        command -v go >/dev/null || wanted+=(golang-go)
        command -v npm >/dev/null || wanted+=(npm)
        ;;
    debootstrap) wanted=(debootstrap) ;;
    containers) wanted=(binutils debootstrap iptables) ;;
    docker) wanted=(docker.io) ;;
    go) wanted=(golang-go) ;;
    node) wanted=(npm) ;;
    fuzz) wanted=("${fuzz_packages[@]}") ;;
    browser) wanted=("${browser_packages[@]}") ;;
    model) wanted=("${model_packages[@]}") ;;
    runtime) wanted=("${runtime_packages[@]}") ;;
    package) wanted=("${package_packages[@]}") ;;
    proxies) wanted=(haproxy python3-venv) ;;
    patroni) wanted=("${patroni_packages[@]}") ;;
    python-clients) wanted=("${python_clients_packages[@]}") ;;
    arm64) wanted=(g++-aarch64-linux-gnu mmdebstrap qemu-user) ;;
    libraries) printf '%s\n' "${build_packages[@]}" | grep '^lib' && exit ;;
    all) wanted=("${build_packages[@]}" "${test_packages[@]}") ;;
    *) usage ;;
esac

if ! command -v dpkg-query >/dev/null; then
    echo "setup: this is not a Debian system, so nothing is installed; CMake names what is missing" >&2
    exit 0
fi

# Prints the wanted packages that are not installed. A virtual package counts
# as installed when something provides it.
missing_packages() {
    local installed package
    installed=$(dpkg-query -W -f='${db:Status-Status} ${Package}, ${Provides}\n' |
        sed -n 's/^installed //p' | sed 's/([^)]*)//g' | tr -s ', ' '\n')
    for package in "$@"; do
        grep -qxF -- "$package" <<<"$installed" || echo "$package"
    done
}

mapfile -t missing < <(missing_packages "${wanted[@]}")
[ ${#missing[@]} -gt 0 ] || exit 0

as_root=()
if [ "$(id -u)" -ne 0 ]; then
    command -v sudo >/dev/null || {
        echo "setup: need root or sudo to install: ${missing[*]}" >&2
        exit 1
    }
    as_root=(sudo)
fi

apt() {
    "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get -q "$@"
}

echo "setup: installing ${missing[*]}"
# A third-party source that does not answer makes the update fail although the
# packages are there; whether they install is what counts.
apt update || echo "setup: apt-get update reported errors; going on" >&2
apt install -y --no-install-recommends "${missing[@]}"
