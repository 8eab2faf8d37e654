"""The Helm chart's recipes for disasters, as the manual prints them."""

import contextlib
import re
import time

from kube_node import eventually
from release import Release, documented, start_node
from support import expect


@contextlib.contextmanager
def stopped_servers(release, ordinals=range(3)):
    release.run(documented("Stop the servers"))
    for ordinal in ordinals:
        release.wait_for_log(ordinal, "maintenance=true")
    yield
    release.run(documented("Stop the servers", 1))
    release.expect_voters(3)


def install(release):
    """With an encrypted backup and automatic restore, which must not get in the way."""
    folder = f"/opt/backup-{release.node.namespace}"
    release.run(f"install -d -o 1001 {folder}; "
                "kubectl create secret generic backup --from-literal BACKUP_KEY=$(phalanx keygen)")
    release.install(backup={"url": "file:///backup", "existingSecret": "backup", "autoRestore": True},
                    extraVolumes=[{"name": "backup", "hostPath": {"path": folder}}],
                    extraVolumeMounts=[{"name": "backup", "mountPath": "/backup"}])
    release.issue_certificate()


def restore_to_a_point_in_time(release):
    back_up = "exec phalanx-0 -- phalanx backup now -timeout 60s"
    release.node.kubectl(back_up)
    time.sleep(3)
    moment = time.strftime("%FT%TZ", time.gmtime())
    time.sleep(3)
    release.etcdctl("put hello garbage")
    release.node.kubectl(back_up)
    with stopped_servers(release):
        release.run(re.sub(r"-time \S+", f"-time {moment}", documented("Restore to a point in time")))
        release.run(documented("Restore to a point in time", 1))
    release.node.story.say("restored to the time before a bad write")


def recover_a_lost_quorum(release):
    release.lose_volume(0)
    release.etcdctl("put last acknowledged")
    release.lose_volume(2)
    eventually(lambda: "maintenance=true" in release.attempt("kubectl exec phalanx-1 -- phalanx doctor").stdout,
               "that the doctor advises this recipe")
    with stopped_servers(release, [1]):
        release.run(documented("Recover a lost quorum"))
    expect(release.etcdctl("get last --print-value-only") == "acknowledged\n")
    release.node.story.say("recovered from one survivor")


def enlarge_the_volumes(release):
    """Local volumes have no driver that would grow them, so this checks what Kubernetes asks of one."""
    pods = release.pods()
    release.expect_refusal("--reset-then-reuse-values --set storage.size=16Gi", "Enlarge the volumes")
    with release.writing("larger volumes") as errors:
        release.run(documented("Enlarge the volumes"))
        release.expect_voters(3)
    sizes = release.node.kubectl("get pvc,statefulset -o jsonpath={..requests.storage}").split()
    expect(sizes == ["16Gi"] * 4 and release.pods() == pods and not errors, sizes, errors)


def chart_recipes(story):
    release = Release(start_node(story), "phalanx")
    for step in (install, restore_to_a_point_in_time, recover_a_lost_quorum, enlarge_the_volumes):
        step(release)
