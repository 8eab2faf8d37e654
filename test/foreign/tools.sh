#!/usr/bin/env bash
# Installs other projects' programs for tests, and prints the directory that holds them.
#
#   tools.sh etcd [VERSION]     etcd, etcdctl and, from 3.5 on, etcdutl
#   tools.sh kubernetes         kubeadm, kubectl and the control plane
#   tools.sh coredns            CoreDNS, with only the plugins of the manual's recipe
#   tools.sh conda PACKAGE...   packages of conda-forge, each as NAME=VERSION; needs micromamba
#   tools.sh npm                the Node.js clients of pins/package.json; prints their NODE_PATH
#   tools.sh go                 Go
#
# They are kept in PHALANX_TOOLS, by default ~/.cache/phalanx.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
PATH=$root/build/pinned/languages/bin:$PATH
tools=${PHALANX_TOOLS:-${XDG_CACHE_HOME:-$HOME/.cache}/phalanx}
etcd_version=$(<"$root/test/foreign/etcd_version.txt")

fail() {
    echo "tools: $*" >&2
    exit 1
}

from_conda() { # folder package...
    command -v micromamba >/dev/null || fail "install micromamba, which is needed to get ${*:2}"
    micromamba create --yes --quiet --prefix "$1" --channel conda-forge "${@:2}"
}

from_npm() { # folder
    "$root/scripts/setup.sh" node
    mkdir -p "$1/bin"
    cp "$root"/test/foreign/pins/package{,-lock}.json "$1"
    npm ci --silent --no-audit --no-fund --ignore-scripts --prefix "$1"
}

node_modules() {
    local bin
    bin=$(provide "npm-$(sha256sum <"$root/test/foreign/pins/package-lock.json" | cut -c1-12)" from_npm)
    echo "${bin%/bin}/node_modules"
}

go_directory() {
    "$root/scripts/setup.sh" go >&2
    dirname "$(command -v go)"
}

# It uses the Go of etcd's own release, because Go decides which certificates etcd accepts.
etcd_from_modules() { # folder version
    local go module source toolchain
    go=$(go_directory)/go
    mkdir -p "$1/bin"
    "$go" -C "$1" mod init tools
    "$go" -C "$1" mod edit -go=1.21 # `get` raises it to what etcd needs
    "$go" -C "$1" get go.etcd.io/etcd/{server,etcdctl,etcdutl}/v3@"v$2"
    source=$("$go" -C "$1" list -m -f '{{.GoMod}}' go.etcd.io/etcd/server/v3)
    toolchain=$(sed -n 's/^toolchain //p' "$source")
    for module in server etcdctl etcdutl; do
        GOTOOLCHAIN=$toolchain "$go" -C "$1" build -mod=mod -o "bin/${module/server/etcd}" "go.etcd.io/etcd/$module/v3"
    done
}

coredns_from_module() { # folder version
    local go
    go=$(go_directory)/go
    mkdir -p "$1/bin"
    {
        echo 'package main'
        printf 'import _ "github.com/coredns/coredns/plugin/%s"\n' bind cache etcd
        echo 'import "github.com/coredns/coredns/coremain"'
        echo 'func main() { coremain.Run() }'
    } >"$1/main.go"
    "$go" -C "$1" mod init tools
    "$go" -C "$1" get "github.com/coredns/coredns@v$2"
    "$go" -C "$1" build -mod=mod -o bin/coredns .
}

provide() { # name installer argument...
    local folder=$tools/$1 lock
    mkdir -p "$tools"
    exec {lock}>"$folder.lock"
    flock "$lock"
    if [ ! -e "$folder/installed" ]; then
        echo "tools: installing $1" >&2
        rm -rf "$folder"
        "$2" "$folder" "${@:3}" >&2
        touch "$folder/installed"
    fi
    echo "$folder/bin"
}

shopt -s inherit_errexit
case "${1:-} ${2:-}" in
    "etcd 3.4"*) provide "etcd-$2" from_conda "etcd=$2" ;;
    "etcd "*) provide "etcd-${2:-$etcd_version}" etcd_from_modules "${2:-$etcd_version}" ;;
    "kubernetes ") provide kubernetes-1.34 from_conda kubernetes-{server,client}=1.34.3 ;;
    "coredns ") provide coredns-1.15.0 coredns_from_module 1.15.0 ;;
    "conda "?*) provide "conda-$(printf %s "${*:2}" | tr -c 'a-zA-Z0-9.' -)" from_conda "${@:2}" ;;
    "npm ") node_modules ;;
    "go ") go_directory ;;
    *) fail "usage: tools.sh etcd [VERSION] | kubernetes | coredns | conda PACKAGE... | npm | go" ;;
esac
