"""A node repairs corruption only. For a problem of LMDB it stops, names it, and keeps its data."""

import shutil

from support import expect, main, test
from support.preload import preloading

PAGE = 4096
PASSING, DAMAGED, VERSION = 1, 12, 15  # exit statuses

ASSERTING = """
static void *env;
static void (*fail)(void *, const char *);
int mdb_env_set_assert(void *of, void (*handler)(void *, const char *)) {
    env = of, fail = handler;
    return 0;
}
int %s(void) { %s fail(env, "Assertion 'rc == 0' failed"); return 0; }
"""

# Libraries that replace one function of LMDB, the exit status, and what the log has to name.
LIBRARIES = [
    (ASSERTING % ("mdb_env_open", ""), PASSING, "Assertion 'rc == 0'"),
    (ASSERTING % ("mdb_cursor_put", ""), PASSING, "Assertion 'rc == 0'"),
    ("int mdb_cursor_put(void) { return -30796; }", PASSING, "pages are valid"),
    ("int mdb_env_open(void) { return -30793; }", VERSION, "MDB_INVALID"),
    ("int mdb_cursor_put(void) { return -30786; }", PASSING, "MDB_PAGE_FULL"),
    ("int mdb_get(void) { return -30782; }", PASSING, "MDB_BAD_TXN"),
    ("int mdb_get(void) { return -30796; }", PASSING, "checksums are valid"),
    ('char *mdb_version(int *major) { if (major) *major = 1; return "LMDB 1.0.0"; }',
     VERSION, "LMDB 1.0.0"),
]

LARGE_PAGES = """
#include <unistd.h>
long __sysconf(int name);
long sysconf(int name) { return name == _SC_PAGESIZE ? 16384 : __sysconf(name); }
char *mdb_version(int *major, int *minor, int *patch) {
    if (major) *major = 0, *minor = 9, *patch = 24;
    return "";
}
"""


def given_a_stopped_member(story):
    cluster = story.cluster(3).start()
    node = cluster.wait_until_all_follow()
    node.put("key", b"value")
    node.terminate()
    return node


def expect_refusal(node, status, text, kept="log/data.mdb", **environment):
    folders = sorted(node.data_dir.iterdir())
    meta = (node.data_dir / kept).read_bytes().rstrip(b"\0")
    node.settings.update(environment)
    result = node.launch().exit_status()
    expect(result == status and text in node.log(), result, text, node.log())
    expect(sorted(node.data_dir.iterdir()) == folders, "data was moved")
    expect((node.data_dir / kept).read_bytes().rstrip(b"\0") == meta, kept, "changed")


@test
def a_library_that_fails_is_not_corruption(story):
    node = given_a_stopped_member(story)
    for source, status, text in LIBRARIES:
        expect_refusal(node, status, text, **preloading(story, source))


@test
def an_old_library_is_refused_with_large_pages(story):
    server = story.server(**preloading(story, LARGE_PAGES)).launch()
    expect(server.exit_status() == VERSION, server.log())
    expect("LMDB 0.9.24 is unsafe with a page size of 16384" in server.log(), server.log())
    expect(not list(server.data_dir.rglob("data.mdb")), "it wrote a file")


@test
def another_file_format_is_not_corruption(story):
    node = given_a_stopped_member(story)
    path = node.data_dir / "log/data.mdb"
    data = bytearray(path.read_bytes())
    for page in (0, PAGE):  # LMDB 1.0 has a page head of 24 bytes
        data[page + 8:page + 208] = bytes(8) + data[page + 8:page + 200]
    path.write_bytes(data)
    expect_refusal(node, VERSION, "another file format")


@test
def an_assertion_on_a_corrupt_file_counts_as_corruption(story):
    story.plans_corruption = True
    server = story.server().start()
    server.put("key", b"value")
    server.terminate()
    head = "#include <stdlib.h>\n#include <unistd.h>\nint mdb_env_get_fd(void *, int *);"
    corrupt_once = f"""
        int fd;
        mdb_env_get_fd(env, &fd);
        ftruncate(fd, {2 * PAGE});
        unsetenv("LD_PRELOAD");"""
    server.settings.update(preloading(story, head + ASSERTING % ("mdb_cursor_put", corrupt_once)))
    expect(server.launch().exit_status() == DAMAGED, server.log())
    expect("restarts and checks its data" in server.log(), server.log())


def rebuild_state(server):
    """Each rebuilt state has the next generation."""
    next(server.data_dir.glob("state*/data.mdb")).write_bytes(b"corrupt")
    server.start()


@test
def an_older_log_does_not_delete_a_newer_state(story):
    server = story.server().start()
    log = server.data_dir / "log"
    copies = [story.directory / "of-state", story.directory / "of-state.1"]
    for copy in copies:
        server.terminate()
        shutil.copytree(log, copy)
        rebuild_state(server)
    server.put("key", b"newer")
    server.terminate()
    for copy in copies:
        shutil.rmtree(log)
        shutil.copytree(copy, log)
        expect_refusal(server, DAMAGED, "which state.2 has replaced", kept="state.2/data.mdb")
    result = story.cli("recover", server.data_dir, "-data-dir", server.data_dir)
    expect(server.start().get("key").value == b"newer", result)


if __name__ == "__main__":
    main()
