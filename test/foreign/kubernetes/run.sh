#!/usr/bin/env bash
# Kubernetes' API machinery on three Phalanx nodes: builds it from its published Go modules, and runs
# kubernetes_test.py. Everything that is built or fetched goes to build/kubernetes and Go's own caches.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cd "$here/../../.."
programs=$PWD/build/kubernetes
PATH=$(test/foreign/tools.sh go):$PATH

echo "kubernetes: building the API server; the first time this takes ten minutes on two cores"
mkdir -p "$programs"
(cd "$here" && nice go build -p 2 -o "$programs/" . k8s.io/apiextensions-apiserver)
PHALANX_KUBERNETES=$programs PYTHONDONTWRITEBYTECODE=1 python3 "$here/kubernetes_test.py" "$@"
