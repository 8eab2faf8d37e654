#!/usr/bin/env python3
"""The pods of deploy/kubernetes, each in a network namespace, with this test as their kubelet."""

import http.client
import os
import pathlib
import re
import shutil
import signal

import yaml
from support import expect, main, test
from support.client import insist
from support.network import Network
from support.story import ROOT, SERVER, wait_until

OBJECTS = list(yaml.safe_load_all((ROOT / "deploy/kubernetes/phalanx.yaml").read_text()))
SET = next(item["spec"] for item in OBJECTS if item["kind"] == "StatefulSet")
POD = SET["template"]["spec"]
CONTAINER = POD["containers"][0]
NAMESPACE = "storage"


def environment(name):
    fields = {"metadata.name": name, "metadata.namespace": NAMESPACE}
    values = {}
    for variable in CONTAINER["env"]:
        value = variable.get("value") or fields[variable["valueFrom"]["fieldRef"]["fieldPath"]]
        values[variable["name"]] = re.sub(r"\$\((\w+)\)", lambda found: values[found[1]], value)
    expect(values.pop("DATA_DIR") == CONTAINER["volumeMounts"][0]["mountPath"])
    return values


def copy_image(story):
    """The pod's user may be unable to enter the checkout. Returns the container's program."""
    prefix, image = pathlib.Path(SERVER).parents[1], story.directory / "image"
    (image / "bin").mkdir(parents=True)
    shutil.copy(SERVER, image / "bin")
    if (prefix / "lib/phalanx").exists():
        shutil.copytree(prefix / "lib", image / "lib", symlinks=True)
    story.directory.chmod(0o755)
    return str(image / "bin" / CONTAINER["command"][0])


def start(pod):
    security = POD["securityContext"]
    (pod.data_dir / "lost+found").mkdir(parents=True, exist_ok=True)
    os.chown(pod.data_dir, 0, security["fsGroup"])
    pod.data_dir.chmod(0o2775)
    pod.launch(*CONTAINER["command"][1:], under=[
        "setpriv", f"--reuid={security['runAsUser']}", f"--regid={security['runAsGroup']}",
        "--clear-groups", "--no-new-privs", "--pdeathsig=KILL"])
    wait_until(lambda: passes(pod, "startupProbe"), 30, f"that {pod.name} has started")


def passes(pod, probe):
    request = CONTAINER[probe]["httpGet"]
    ports = {port["name"]: port["containerPort"] for port in CONTAINER["ports"]}
    connection = http.client.HTTPConnection(pod.ip, ports[request["port"]], timeout=30)
    try:
        connection.request("GET", request["path"])
        return connection.getresponse().status == 200
    except OSError:
        return False
    finally:
        connection.close()


def wait_until_ready(pods):
    wait_until(lambda: all(passes(pod, "readinessProbe") for pod in pods), 60, "that all are ready")


@test
def no_pod_starts_without_the_secret(_story):
    expect(CONTAINER["envFrom"] == [{"secretRef": {"name": "phalanx"}}], CONTAINER["envFrom"])


@test
def pods_form_a_cluster_and_survive_a_rolling_update_with_new_addresses(story):
    service = next(item["spec"] for item in OBJECTS if item["metadata"]["name"] == SET["serviceName"])
    expect(service["clusterIP"] == "None" and service["publishNotReadyAddresses"], service)
    dns_name = f"{SET['serviceName']}.{NAMESPACE}.svc.cluster.local"
    network = Network(story)
    pods = [network.machine(f"phalanx-{i}", f"fdaa::1{i}", **environment(f"phalanx-{i}"))
            for i in range(SET["replicas"])]
    network.tell(dns_name, pods)
    network.start_name_server()
    program = copy_image(story)
    for pod in pods:
        pod.program = program

    start(pods[0])
    expect(passes(pods[0], "livenessProbe") and not passes(pods[0], "readinessProbe"))
    for pod in pods[1:]:
        start(pod)
    wait_until_ready(pods)
    insist(lambda: pods[0].client().put("key", "kept"))

    for i, pod in enumerate(reversed(pods)):
        pod.send_signal(signal.SIGTERM)
        expect(pod.exit_status() == 0)
        pod.move_to(f"fdaa::2{i}")
        network.tell(dns_name, pods)
        start(pod)
        wait_until_ready(pods)
    for pod in pods:
        result = story.cli("get", "key", "-addr", pod.address)
        expect(result.out.strip() == "kept", result)


if __name__ == "__main__":
    main()
