"""Breaks each pod of the Helm chart in each way, and repairs it: with Helm, and by rendering and applying."""

import itertools

from kube_node import eventually
from release import Release, RenderedRelease, documented, start_node
from support import expect

serial_numbers = itertools.count()


def move_to_a_new_pool(release):
    """Relabels the node, so that no pod fits it. Returns the values that do."""
    label, pool = f"pool-of-{release.node.namespace}", str(next(serial_numbers))
    release.node.kubectl(f"label node node {label}={pool} --overwrite")
    return {"nodeSelector": {label: pool}}


def take_a_setting_from_a_new_map(release):
    name = f"setting-{next(serial_numbers)}"
    release.node.kubectl(f"create configmap {name} --from-literal value=on")
    return {"extraEnv": [{"name": "LEASE_READS", "valueFrom": {"configMapKeyRef": {"name": name, "key": "value"}}}]}


# Each of the next three breaks a pod, and returns the values and the commands that repair it.

def unschedulable(release, ordinal):
    values = move_to_a_new_pool(release)
    release.node.kubectl(f"delete pod phalanx-{ordinal}")
    eventually(lambda: "Unschedulable" in release.attempt(f"kubectl get pod phalanx-{ordinal} -o json").stdout,
               "that the pod fits no node")
    return values, documented("Repair a pod")


def crashing(release, ordinal):
    name = release.values["extraEnv"][0]["valueFrom"]["configMapKeyRef"]["name"]
    release.node.kubectl(f"patch configmap {name} --patch 'data: {{value: wrong}}'")
    release.node.kubectl(f"delete pod phalanx-{ordinal}")
    release.wait_for_log(ordinal, "LEASE_READS")
    return take_a_setting_from_a_new_map(release), documented("Repair a pod")


def without_its_volume(release, ordinal):
    release.lose_volume(ordinal)
    return {"podAnnotations": {"change": str(next(serial_numbers))}}, documented("Repair a pod", 1)


def install(release):
    release.run(documented("Manage the key yourself"))
    release.install(clusterKey={"existingSecret": "phalanx-key"},
                    **move_to_a_new_pool(release), **take_a_setting_from_a_new_map(release))
    release.issue_certificate()


def break_and_repair(release, ordinal, fault):
    with release.writing(f"phalanx-{ordinal} {fault.__name__.replace('_', ' ')}") as errors:
        values, commands = fault(release, ordinal)
        release.deploy(**values)
        if ordinal != 2:
            release.wait_for_log(2, "cannot spare phalanx-2")
        release.run(commands.replace("phalanx-0", f"phalanx-{ordinal}"))
        release.expect_voters(3)
    expect(not errors, errors)


def repair_each_pod(release):
    for ordinal, fault in itertools.product(range(3), (unschedulable, crashing, without_its_volume)):
        break_and_repair(release, ordinal, fault)


def scale(release):
    with release.writing("3 to 5 and back") as errors:
        for replicas in (5, 3):
            release.deploy(replicas=replicas)
            release.expect_voters(replicas)
    expect(not errors, errors)


def delete_the_namespace(release):
    release.lose_volume(0)
    release.node.kubectl(f"delete namespace {release.node.namespace} --timeout 10m")
    release.node.story.say("the namespace was deleted while a member was down")


def chart_repairs(story):
    release = Release(start_node(story).in_new_namespace("helm"), "phalanx")
    for step in (install, repair_each_pod, delete_the_namespace):
        step(release)


def chart_gitops(story):
    release = RenderedRelease(start_node(story).in_new_namespace("gitops"), "phalanx")
    for step in (install, scale, repair_each_pod):
        step(release)
