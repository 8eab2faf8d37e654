#!/usr/bin/env python3
"""Kernels that lack features, as gVisor does, and file systems on which a clean-up fails, as on NFS."""

import secrets

from support import expect, keyed, main, test
from support.preload import preloading
from support.scene import ask
from support.server import with_fault

SHORT_LOG = {"LOG_KEEP_ENTRIES": 100, "LOG_KEEP_MB": 1, "STATE_FLUSH_MS": 50}

SMALL_KERNEL = """
#include <errno.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/syscall.h>
long syscall(long number, ...);
#define LACKS(name) int name(void) { errno = ENOSYS; return -1; }
LACKS(memfd_create) LACKS(fallocate) LACKS(fallocate64) LACKS(sync_file_range) LACKS(madvise) LACKS(close_range)
LACKS(sched_setscheduler) LACKS(setpriority) LACKS(getifaddrs)
int getsockopt(int fd, int level, int name, void *value, socklen_t *len) {
    enum { TCP_INFO = 11, TCP_CONGESTION = 13 };
    if (level == SOL_SOCKET ? name != SO_COOKIE : level != IPPROTO_TCP || (name != TCP_INFO && name != TCP_CONGESTION))
        return syscall(SYS_getsockopt, fd, level, name, value, len);
    errno = ENOPROTOOPT;
    return -1;
}
"""


@test
def a_secure_cluster_needs_no_optional_kernel_feature(story):
    key = secrets.token_hex(32)
    nodes = keyed.Nodes(story, 2, CLUSTER_KEY=key, **preloading(story, SMALL_KERNEL)).start()
    for node in nodes:
        done = keyed.ask(story, node, key, "put", "key", "1", "-timeout", "60s")
        expect(done.status == 0, done)
    expect(keyed.ask(story, nodes[0], secrets.token_hex(32), "get", "key", "-timeout", "1s").status != 0)


def install_snapshot(cluster, node, under=()):
    index = node.status().last_index
    node.kill()
    leader = cluster.leader()
    for number in range(300):
        leader.put("key", f"{index + number}")
    for other in cluster.others(node):
        other.wait_for_status(lambda status: status.first_index > index + 1, 60, "a truncated log")
    node.start(under=under)
    cluster.wait_level()


def folders(node):
    return sorted(path.name for path in node.data_dir.glob("*state*"))


@test
def a_state_that_cannot_be_removed_stops_no_node(story):
    """NFS keeps a deleted file under a hidden name for as long as it is open."""
    cluster = story.cluster(3, **SHORT_LOG).start()
    node = cluster.others(cluster.leader())[0]
    (node.data_dir / "state/.nfs0001").touch()
    install_snapshot(cluster, node)
    expect(folders(node) == ["leftover-state", "state.1"] and "cannot remove" in node.log(), folders(node))
    expect(node.terminate() == 0)
    node.start()
    (node.data_dir / "leftover-state/.nfs0001").unlink()
    install_snapshot(cluster, node)
    expect(folders(node) == ["state.2"] and "cannot remove" not in node.log(), folders(node))


@test
def other_leftovers_stop_no_start_and_no_defragmentation(story):
    """Not even root can unlink a folder."""
    server = story.server().start()
    server.put("key", "1")
    server.kill()
    segment = next(server.data_dir.glob("log/*.seg"))
    segment.with_stem("99".zfill(len(segment.stem))).mkdir()
    for folder in ("state.1/data.mdb", "defragment/.nfs0001"):
        (server.data_dir / folder).mkdir(parents=True)
    expect(server.start().get("key").value == b"1")
    said = ask(server.client(), "Maintenance/Defragment")
    expect(said.startswith("header") or not said, said)


@test
def a_failed_write_still_stops_the_node(story):
    expect(story.server().launch(under=with_fault("fdatasync,fsync", "error=EIO")).exit_status() != 0)


if __name__ == "__main__":
    main()
