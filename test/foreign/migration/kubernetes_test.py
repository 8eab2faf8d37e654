#!/usr/bin/env python3
"""A real API server and real controllers keep running while their store is replaced."""

import os
import pathlib
import secrets
import shutil
import subprocess
import time

from member import PHALANX, cluster, run, start_all
from support import expect, main, network, test
from support.server import DIE_WITH_THE_TEST
from support.story import CLI, wait_until

BIN = pathlib.Path(os.environ["KUBERNETES_BIN"])


class ControlPlane:
    """In the test's own network namespace."""

    def __init__(self, story, members):
        self.story = story
        self.processes = []
        self.data_dir = folder = story.directory
        self.config = f"--kubeconfig={folder}/kubeconfig"
        story.servers.append(self)
        token, key = secrets.token_hex(16), folder / "accounts.key"
        (folder / "tokens").write_text(f"{token},admin,admin,system:masters\n")
        run("openssl", "genrsa", "-out", key, "2048")
        for step in ("set-cluster c --server=https://127.0.0.1:6443 --insecure-skip-tls-verify",
                     f"set-credentials u --token={token}", "set-context c --cluster=c --user=u",
                     "use-context c"):
            self.kubectl(f"config {step}")
        self.launch("kube-apiserver", "--etcd-servers=" + ",".join(f"http://{m.address}" for m in members),
                    f"--cert-dir={folder}", f"--token-auth-file={folder}/tokens",
                    "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
                    "--endpoint-reconciler-type=none", "--service-account-issuer=test",
                    f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}")
        self.wait_for("get namespace default")
        # With leader election, it would exit by design after ten seconds without any store.
        self.launch("kube-controller-manager", self.config, "--secure-port=0", "--leader-elect=false",
                    "--controllers=deployment,replicaset,serviceaccount")

    def log(self, **_):
        return "\n".join(path.read_text()[-3000:] for path in self.data_dir.glob("kube*.out"))

    def launch(self, program, *flags):
        output = self.data_dir / f"{program}.out"
        with open(output, "wb") as file:
            process = subprocess.Popen([*DIE_WITH_THE_TEST, BIN / program, *flags], stdout=file,
                                       stderr=file, env={"HOME": str(self.data_dir), "PATH": os.defpath})
        self.story.at_end(process.wait)
        self.story.at_end(process.kill)
        self.processes.append(process)
        return output

    def kubectl(self, words):
        return subprocess.run([BIN / "kubectl", self.config, *words.split()], capture_output=True,
                              text=True, check=False, env={"HOME": str(self.data_dir)})

    def wait_for(self, words, lines=None):
        def is_done():
            done = self.kubectl(words)
            return (done.returncode == 0 and lines in (None, done.stdout.count("\n"))) or time.sleep(1)
        wait_until(is_done, 120, words)

    def scale(self, replicas):
        self.wait_for(f"scale deployment web --replicas={replicas}")
        self.wait_for("get pods -o name", replicas)
        expect(all(process.poll() is None for process in self.processes), "a process has exited")


def restore(members, *arguments):
    for member in members:
        member.kill()
    for member in members:
        member.data_dir = member.data_dir.with_name(member.data_dir.name + "-next")
        run(CLI, "snapshot", "restore", *arguments, "-data-dir", member.data_dir)
    start_all(members, PHALANX)


@test
def a_control_plane_moves_and_is_restored_without_a_restart(story):
    network.enter()
    members = start_all(cluster(story))
    plane = ControlPlane(story, members)
    seen = plane.launch("kubectl", plane.config, "get", "pods", "-w", "-o", "name")
    plane.wait_for("create deployment web --image=web")
    plane.scale(3)

    restore(members, *(member.data_dir for member in members))
    plane.scale(6)
    pods = sorted(plane.kubectl("get pods -o name").stdout.split())
    wait_until(lambda: sorted(seen.read_text().split()) == pods, 60, "each pod once in the watch")
    story.say("moved from etcd; kubectl get -w saw every pod once")
    plane.processes.pop().kill()  # a bump ends a watch

    backup = members[0].save()
    plane.scale(9)
    restore(members, backup, "-bump-revision", "1000000000", "-mark-compacted")
    plane.wait_for("get pods -o name", 6)
    plane.scale(8)
    story.say("restored with a bump; the controllers recovered")

    backup = members[0].save()
    for member in members:
        member.kill()
        shutil.rmtree(member.data_dir)
    run(CLI, "import", backup, "-replace", "-timeout", "60s", "-addr", start_all(members, PHALANX)[0].address)
    plane.scale(11)
    story.say("imported into an empty cluster; the controllers recovered")


if __name__ == "__main__":
    main()
