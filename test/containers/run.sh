#!/usr/bin/env bash
# Tests the real image under Docker or under a kubelet. Needs root.
#
#   run.sh containers [STAGE...]   image classic docker-run compose etcd-image etcd-compose etcd-bitnami
#                                  etcd-layouts etcd-proxies etcd-testcontainers
#                                  fly-one-region fly-by-hand fly-again fly-member-down fly-restore fly
#   run.sh kubelet [STAGE...]      image statefulset kubeadm kubeadm-etcd chart-templates chart
#                                  chart-takeover chart-repairs chart-gitops chart-recipes chart-credentials
#   run.sh release                 the release workflow's build and tests, in build/release-gate
#
# Without stages, all run. The others use what `image` and `etcd-image` last left in build/containers.
#
#   PHALANX_DOCKER=private   start private engines although Docker runs here
#   PHALANX_PAUSE_S          the pause between the steps of deploy/fly.sh; default 60
#   PHALANX_STEADY_S         how long the StatefulSet must run without a restart; default 600
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

if [[ ! ${1:-} =~ ^(containers|kubelet|release)$ ]]; then
    echo "usage: $0 containers|kubelet|release [STAGE...]" >&2
    exit 2
fi
if [ "$(id -u)" -ne 0 ]; then
    echo "$1: needs root, for namespaces and mounts" >&2
    exit 1
fi
scripts/setup.sh containers
PYTHONPATH=test/integration PYTHONDONTWRITEBYTECODE=1 exec python3 test/containers/stages.py "$@"
