#!/usr/bin/env bash
# The Kubernetes workload beside etcd 3.7, which it installs.
#
#   run.sh BUILD [FLAG...]         the flags are those of main.go
#   BENCH_OBJECTS="15000 150000"   the larger needs 8 GB of memory and of disk
#   BENCH_ROUNDS=3                 runs of each; the summary has their medians
#   BENCH_TLS="off on"             mutual TLS for clients and peers
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
build=$(realpath "${1:?usage: run.sh BUILD [FLAG...]}")
go=$("$here/../../foreign/tools.sh" go)/go
PATH=$("$here/../../foreign/tools.sh" etcd):$PATH
work=$(mktemp -d "$build/kubernetes-XXXXXX")
trap 'rm -rf "$work"' EXIT

certificate() { # name key [option...]
    openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj "/CN=$1" -out "$work/$1.pem" \
        -keyout "$work/$2.pem" "${@:3}" 2>/dev/null
}

certificate ca ca-key
certificate cert key -CA "$work/ca.pem" -CAkey "$work/ca-key.pem" \
    -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1 \
    -addext extendedKeyUsage=serverAuth,clientAuth
"$go" -C "$here" build -buildvcs=false -o "$build/kubernetes-workload" .

status=0
for objects in ${BENCH_OBJECTS:-15000 150000}; do
    for tls in ${BENCH_TLS:-off on}; do
        flags=(-bin "$build/bin" -dir "$work" -keys "$objects" -rounds "${BENCH_ROUNDS:-3}")
        [[ $tls == off ]] || flags+=(-tls "$work")
        echo "bench: Kubernetes workload, mutual TLS $tls"
        "$build/kubernetes-workload" "${flags[@]}" "${@:2}" || status=1
    done
done
exit "$status"
