"""A node repairs corruption only. For a problem of LMDB it stops, names it, and keeps its data."""

import subprocess

from support import expect, main, test

PAGE = 4096
PASSING, VERSION = 1, 15  # exit statuses

# Libraries that replace one function of LMDB, the exit status, and what the log has to name.
LIBRARIES = [
    ("int mdb_env_open(void) { return -30793; }", VERSION, "MDB_INVALID"),
    ("int mdb_put(void) { return -30786; }", PASSING, "MDB_PAGE_FULL"),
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


def preloading(story, source):
    """The environment of a server in which this C code replaces functions of its libraries."""
    library = story.directory / "preloaded.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-", "-o", library],
                   input=source, text=True, check=True)
    return {"LD_PRELOAD": library, "ASAN_OPTIONS": "verify_asan_link_order=0"}


def given_a_stopped_member(story):
    cluster = story.cluster(3).start()
    node = cluster.wait_until_all_follow()
    node.put("key", b"value")
    node.terminate()
    return node


def expect_refusal(node, status, text, **environment):
    folders = sorted(node.data_dir.iterdir())
    meta = (node.data_dir / "log/data.mdb").read_bytes().rstrip(b"\0")
    node.settings.update(environment)
    result = node.launch().exit_status()
    expect(result == status and text in node.log(), result, text, node.log())
    expect(sorted(node.data_dir.iterdir()) == folders, "data was moved")
    expect((node.data_dir / "log/data.mdb").read_bytes().rstrip(b"\0") == meta, "log changed")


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


if __name__ == "__main__":
    main()
