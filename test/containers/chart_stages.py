"""The Helm chart under a real kubelet: the manual's commands, and an operator's accidents."""

import json

from kube_node import eventually
from release import CHART, SMALL, Release, documented, start_node
from support import expect

LONG_NAME = "a-release-with-the-longest-name-that-helm-will-accept"


def key_of(release):
    return release.node.kubectl(f"get secret {release.service}-cluster-key -o jsonpath={{.data.CLUSTER_KEY}}")


def install(release):
    release.run(documented("Kubernetes"))
    release.issue_certificate()
    release.resolve()
    release.expect_voters(3)
    for suffix in ("", ".default", ".default.svc", ".default.svc.cluster.local"):
        expect(release.etcdctl("get hello --print-value-only", suffix) == "world\n")
    for flags in ("http://phalanx:2379", f"https://phalanx:2379 --cacert {release.certificates}/ca.pem"):
        expect(release.attempt(f"etcdctl get hello --endpoints {flags}").returncode != 0, "no certificate needed")
    release.node.story.say("installed; etcdctl needs its certificate")


def keep_the_key(release):
    before = key_of(release), release.pods()
    release.run(f"helm upgrade phalanx {CHART} --wait")
    applied = release.attempt(f"helm template phalanx {CHART} -s templates/secret.yaml | kubectl apply -f -")
    expect("immutable" in applied.stderr, applied)
    release.node.kubectl("create secret generic other --from-literal CLUSTER_KEY=$(phalanx keygen)")
    for flags in ("--set plaintext=true", "--set clusterKey.existingSecret=other"):
        release.expect_refusal(flags, "the key in the Secret phalanx-cluster-key")
    release.expect_refusal("--set fullnameOverride=other", "with an empty one", "fullnameOverride=phalanx")
    expect((key_of(release), release.pods()) == before)
    release.node.story.say("an upgrade without values, and helm template, change neither the key nor a pod")


def report_a_missing_member(release):
    """The member cannot start, because its volume looks like that of another layout."""
    node = release.node
    volume = node.kubectl("get pvc data-phalanx-0 -o jsonpath={.spec.volumeName}")
    node.run(f"touch /opt/{volume}/log")
    node.kubectl("delete pod phalanx-0")
    release.wait_for_log(0, "data in its root")
    expect(release.attempt("helm test phalanx").returncode != 0)
    node.run(f"rm /opt/{volume}/log")
    node.kubectl("delete pod phalanx-0")
    release.expect_voters(3)
    node.kubectl("exec phalanx-0 -- phalanx member remove phalanx-2 -timeout 60s")
    expect(release.attempt("helm test phalanx").returncode != 0)
    node.kubectl("delete pod phalanx-2")
    release.expect_voters(3)
    node.story.say("helm test fails while a member is down or removed")


def upgrade_and_roll_back(release):
    node = release.node
    with release.writing("an upgrade, and two broken ones that are undone") as errors:
        release.upgrade(f"--set image.tag=next {SMALL} --set extraEnv[0].name=TLS_NAME,extraEnv[0].value=example.com")
        expect(release.etcdctl("get hello --print-value-only", "") == "world\n")
        images = node.kubectl("get pods -l app.kubernetes.io/component=member -o jsonpath={..spec..image}")
        expect(images.count(":next") == 3, images)
        release.run("helm get values phalanx -o yaml >/opt/good.yaml")
        # Without --wait, which Helm 4 fails while the crashing pod exists.
        for undo in ("helm rollback phalanx", f"helm upgrade phalanx {CHART} -f /opt/good.yaml"):
            release.run(f"helm upgrade phalanx {CHART} --reuse-values "
                        "--set extraEnv[0].name=ETCD_TLS_MIN_VERSION,extraEnv[0].value=wrong")
            release.wait_for_log(2, "tls-min-version=wrong")
            release.run(undo)
            release.expect_voters(3)
    expect(not errors, errors)


def scale(release):
    with release.writing("3, 5, 3 by a rollback, and 5 on the removed members' volumes") as errors:
        release.run(documented("Upgrade and scale"))
        release.expect_voters(5)
        release.run("helm rollback phalanx --wait --timeout 15m")
        release.expect_voters(3)
        release.upgrade("--set replicas=5")
        release.expect_voters(5)
    expect(not errors, errors)


def scale_with_kubectl_and_to_zero(release):
    node = release.node
    with release.writing("3, 5 and 3 with kubectl scale") as errors:
        for count in (5, 3):
            node.kubectl(f"scale statefulset phalanx --replicas {count}")
            release.expect_voters(count)
    expect(not errors, errors)
    release.upgrade("--set replicas=0 --force-conflicts")  # kubectl now owns the field
    eventually(lambda: not release.pods(), "that the pods end")
    release.upgrade("--set replicas=3")
    release.expect_voters(3)
    expect(release.etcdctl("get hello --print-value-only") == "world\n")


def reinstall(release):
    """With two members down, so that the others cannot be spared; and with fewer replicas than before."""
    node, key = release.node, key_of(release)
    release.lose_volume(3)
    release.lose_volume(4)
    release.run("helm uninstall phalanx")
    eventually(lambda: not release.pods(), "that the pods end")
    release.run(f"helm install phalanx {CHART} --wait --timeout 15m")
    release.resolve()
    expect(key_of(release) == key)
    release.expect_voters(3, is_removing=True)
    node.story.say("a new installation without values has the key and the data, and three voters")


def shrink_to_one(release):
    with release.writing("3 to 1"):
        release.upgrade("--set replicas=1")
        release.expect_voters(1)
    release.run("helm test phalanx")


def install_a_second(first):
    """In plaintext, with a backup, and growing from one member."""
    node = first.node
    first.run(f"helm install {LONG_NAME} {CHART} {SMALL} --wait --timeout 15m --set replicas=1,plaintext=true "
              "--set backup.url=file:///tmp/backup")
    found = json.loads(node.kubectl(f"get statefulset -l app.kubernetes.io/instance={LONG_NAME} -o json"))
    second = Release(node, LONG_NAME, found["items"][0]["metadata"]["name"])
    second.resolve()
    expect(second.etcdctl("get hello") == "")
    second.etcdctl("put hello world")
    node.kubectl(f"exec {second.service}-0 -- phalanx backup now -timeout 60s")
    second.expect_refusal("--set replicas=3", "plaintext=true")
    second.expect_refusal("--set plaintext=true", "turn the backup off")
    second.upgrade("--set replicas=3,backup.url=none")
    second.expect_voters(3)
    second.run(f"helm test {LONG_NAME}")
    first.expect_voters(1)
    node.story.say("a second release with a long name grew from 1 to 3")
    return second


def replace_a_volume(release):
    pod = f"{release.service}-1"
    before = release.etcdctl("member list")
    release.node.kubectl(f"delete pvc data-{pod} --wait=false")
    release.node.kubectl(f"delete pod {pod}")
    eventually(lambda: (now := release.etcdctl("member list")) != before and now.count("\n") == 3, "the replacement")
    release.expect_voters(3)
    release.node.story.say("a member with a new volume took its old place")


def chart(story):
    release = Release(start_node(story), "phalanx")
    for step in (install, keep_the_key, report_a_missing_member, upgrade_and_roll_back, scale_with_kubectl_and_to_zero,
                 scale, reinstall, shrink_to_one):
        step(release)
    replace_a_volume(install_a_second(release))
