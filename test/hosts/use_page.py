"""What the tests of the units in docs/use.md share."""

import shutil

from support.pages import blocks
from support.story import CLI, ROOT, SERVER
from systemd_host import start_hosts

GUIDE = blocks(ROOT / "docs/use.md")
# The administrator's contexts are on no other machine.
AS_ROOT = "export HOME=/tmp PHALANX_ADDR=10.0.0.1:9000 PHALANX_CLUSTER_KEY_FILE=/srv/cluster.key\n"
START_CLUSTER = """(umask 077 && phalanx keygen >cluster.key)
systemd-run -u phalanx -E NODE_ID=a -E DATA_DIR=/srv/data -E GRPC_ADDR=10.0.0.1:9000 \
  -E CLUSTER_KEY_FILE=/srv/cluster.key phalanx-server
"""


def hosts_with_a_cluster(story, count, shared):
    """All have the programs. The first also runs a server, with authentication."""
    shared.mkdir()
    for program in CLI, SERVER:
        shutil.copy(program, shared)
    hosts = start_hosts(story, count, shared)
    for host in hosts:
        host.run("ln -sf /srv/phalanx /srv/phalanx-server /usr/bin")
    hosts[0].run(START_CLUSTER + AS_ROOT + next(text for _, _, text in GUIDE if "phalanx user add" in text))
    return hosts
