"""An application keeps running while its etcd is replaced by Phalanx, restarted member by member, and loses
its leader. In the control, etcd is replaced by etcd. The network namespace has nothing but loopback.

An application is a script in this folder, `NAME_workload.py ADDRESSES`; see workload.py and run.sh."""

import pathlib
import shutil
import subprocess

from support import expect, main, network, test
from support.etcd_member import PROGRAM
from support.restarts import Cluster, start
from support.story import ROOT, slowness, wait_until

HERE = pathlib.Path(__file__).resolve().parent


class Application:
    def __init__(self, story, name, addresses):
        self.story, self.name = story, name
        self.data_dir = story.directory / name
        self.data_dir.mkdir()
        self._failures = 0
        story.servers.append(self)
        # In a PID namespace, so that its own servers end with it.
        command = ["unshare", "--pid", "--mount-proc", "--kill-child", ROOT / f"build/dependants/{name}/bin/python",
                   HERE / f"{name}_workload.py", addresses]
        with open(self.data_dir / "log", "wb") as log:
            self.process = start(story, command, cwd=self.data_dir, stdout=log, stderr=log, stdin=subprocess.DEVNULL,
                                 env={"PATH": "/usr/bin:/bin", "HOME": self.data_dir, "TMPDIR": self.data_dir,
                                      "PYTHONDONTWRITEBYTECODE": "1", "SLOWNESS": str(round(slowness()))})

    def log(self, **_):
        return (self.data_dir / "log").read_text(errors="replace")

    def _steps(self):
        expect(self.process.poll() is None, self.name, "has ended")
        return [line for line in self.log().splitlines() if line.startswith("step ")]

    def survives(self, what):
        """Two whole steps succeed in a row."""
        first = len(self._steps()) + 1
        wait_until(lambda: self._steps()[first:][-2:] == ["step ok"] * 2, 180, f"progress after {what}")
        failures = [step for step in self._steps() if step != "step ok"]
        self.story.say(f"{what}: {len(failures) - self._failures} failed steps", *failures[self._failures:][:1])
        self._failures = len(failures)

    def finish(self):
        (self.data_dir / "stop").touch()
        wait_until(lambda: self.process.poll() is not None, 180, f"the last checks of {self.name}")
        expect(self.process.returncode == 0, self.name, "failed its last checks")


def switch(cluster, program):
    for member in cluster.members:
        member.kill()
    for member in cluster.members:
        member.program = program
        member.run()
    for member in cluster.members:
        member.wait_for_writes()


def run(story, name, program):
    network.enter()
    cluster = Cluster(story, program=shutil.which("etcd"))
    # tooz takes one address, and Dynamo keeps calling a member that is down. A Service hides that from both.
    application = Application(story, name, cluster.addresses if name == "milvus" else cluster.behind_haproxy())
    application.survives("the start")

    switch(cluster, program)
    expect(all((member.data_dir / "log").exists() == (program == PROGRAM) for member in cluster.members))
    application.survives("the switch")

    for member in cluster.members:
        member.terminate(seconds=60)
        member.run().wait_for_writes()
    application.survives("a rolling restart")

    wait_until(lambda: next(filter(cluster.leads, cluster.members), None), 60, "a leader").kill()
    application.survives("a killed leader")
    application.finish()


def add_test(name, store, program):
    def case(story):
        run(story, name, program)
    case.__name__ = f"{name}_on_{store}"
    test(case)


for each in ("milvus", "dynamo", "tooz"):
    add_test(each, "etcd", shutil.which("etcd"))
    add_test(each, "phalanx", PROGRAM)
main()
