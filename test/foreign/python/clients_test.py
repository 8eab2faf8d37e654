#!/usr/bin/env python3
"""etcd's clients for Python pass their own tests on Phalanx: etcd3 and aetcd by gRPC, etcd3gw by JSON.

run.sh fetches them, and names the folder with them: PHALANX_PYTHON_CLIENTS."""

import os
import pathlib
import shutil
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "integration"))

from support import Skip, expect, main, network, test  # noqa: E402

CLIENTS = pathlib.Path(os.environ.get("PHALANX_PYTHON_CLIENTS", "build/python-clients")).resolve()

# The first is where clients look for etcd.
PORTS = (2379, 2479, 2579)

# The test itself names a module that does not exist.
IS_BROKEN = "test_user_pwd_auth"


def start_nodes(story):
    """As their tests want them: by names, which they also look for among the processes."""
    names = [f"pifpaf{number}" for number in range(len(PORTS))]
    peers = ",".join(f"{name}=127.0.0.1:{port}" for name, port in zip(names, PORTS))
    nodes = [story.server(NODE_ID=name, PEERS=peers, GRPC_ADDR=f"127.0.0.1:{port}", TICK_MS=100,
                          ELECTION=10, HEARTBEAT=3) for name, port in zip(names, PORTS)]
    for name, node in zip(names, nodes):
        # The release's launcher replaces argv[0], so the name is part of an argument.
        node.launch(under=["bash", "-c", f'exec "$0" "$@" --data-dir "$DATA_DIR --name {name}"'])
    for node in nodes:
        node.wait_until_ready()


def run_tests(story, client, *arguments, without=()):
    if not shutil.which("etcdctl"):
        raise Skip("there is no etcdctl; scripts/setup.sh python-clients installs it")
    network.enter()
    start_nodes(story)
    chosen = " and ".join(f"not {name}" for name in without)
    done = subprocess.run(
        [CLIENTS / client / "bin/python", "-m", "pytest", "-q", "-W", "ignore", "-p",
         "no:cacheprovider", "-o", "addopts=", "-k", chosen, *arguments],
        cwd=CLIENTS / client / "source", env={**os.environ, "TEST_ETCD_VERSION": "v3.6.14"},
        capture_output=True, text=True, check=False)
    expect(done.returncode == 0, done.stdout[-20000:])
    story.say(client, done.stdout.splitlines()[-1])


@test
def etcd3_passes_its_tests(story):
    run_tests(story, "etcd3", "tests", without=[IS_BROKEN])


@test
def aetcd_passes_its_tests(story):
    run_tests(story, "aetcd", "tests", "--with-cluster", )


@test
def etcd3gw_passes_its_tests(story):
    run_tests(story, "etcd3gw", "etcd3gw/tests")


if __name__ == "__main__":
    main()
