"""Runs the stages of `make containers`, `kubelet` or `release-gate`, each in a process of its own. See run.sh."""

import importlib
import os
import random
import signal
import subprocess
import sys

import image
from support.story import run

SUITES = {
    "containers": {"image": "image", "classic": "image", "docker-run": "docker_stages", "compose": "docker_stages",
                   "etcd-image": "image", "etcd-compose": "etcd_stages", "etcd-bitnami": "etcd_stages",
                   "etcd-layouts": "etcd_stages", "etcd-proxies": "etcd_stages", "etcd-testcontainers": "etcd_fixtures",
                   "fly-one-region": "fly_stages", "fly-by-hand": "fly_stages", "fly-again": "fly_stages",
                   "fly-member-down": "fly_losses", "fly-restore": "fly_losses", "fly": "fly_stages"},
    "kubelet": {"image": "image", "statefulset": "kubelet_stages", "kubeadm": "kubelet_stages",
                "kubeadm-etcd": "kubelet_stages", "chart-templates": "chart_templates", "chart": "chart_stages",
                "chart-takeover": "chart_takeover", "chart-repairs": "chart_repairs", "chart-gitops": "chart_repairs",
                "chart-recipes": "chart_recipes", "chart-credentials": "chart_credentials"},
    "release": {"gate": "release_gate"},
}
WITHOUT_IMAGE = {"classic", "chart-templates", "gate"}


def run_here(suite, stage):
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # so that the story ends
    function = getattr(importlib.import_module(SUITES[suite][stage]), stage.replace("-", "_"))
    result = run(function, os.environ.get("PHALANX_SEED") or random.SystemRandom().randrange(10**9))
    print(result, flush=True)
    return result.startswith("ok")


def main(suite, *stages):
    if unknown := set(stages) - set(SUITES[suite]):
        sys.exit(f"{suite}: no stage {', '.join(unknown)}; there are {', '.join(SUITES[suite])}")
    stages = list(stages or SUITES[suite])
    if not image.ARCHIVE.exists() and "image" not in stages and not set(stages) <= WITHOUT_IMAGE:
        stages.insert(0, "image")
    if not image.ETCD_ARCHIVE.exists() and "etcd-image" not in stages and any(it.startswith("etcd-") for it in stages):
        stages.insert(0, "etcd-image")
    if len(stages) == 1:
        return run_here(suite, stages[0])
    return all(subprocess.run([sys.executable, __file__, suite, stage], check=False).returncode == 0
               for stage in stages)


if __name__ == "__main__":
    sys.exit(not main(*sys.argv[1:]))
