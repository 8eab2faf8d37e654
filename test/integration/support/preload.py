"""Replaces library functions in a server."""

import subprocess


def preloading(story, source):
    """The environment of a server in which this C code replaces functions of its libraries."""
    library = story.directory / "preloaded.so"
    subprocess.run(["gcc", "-shared", "-fPIC", "-xc", "-", "-o", library],
                   input=source, text=True, check=True)
    return {"LD_PRELOAD": library, "ASAN_OPTIONS": "verify_asan_link_order=0"}
