"""Builds the Go programs of the tests."""

import functools
import os
import subprocess

from support.story import ROOT, Skip, require


@functools.cache
def go_environment():
    """The programs make only a few calls, so they are compiled without optimization, which is quicker."""
    require("go")
    found = subprocess.run([ROOT / "test/foreign/tools.sh", "go"], capture_output=True, text=True, check=False)
    if found.returncode != 0:
        raise Skip(f"there is no current Go: {found.stderr[-300:]}")
    return {**os.environ, "PATH": f"{found.stdout.strip()}:{os.environ['PATH']}", "CGO_ENABLED": "0", "GOGC": "400",
            "GOFLAGS": "-ldflags=-s '-gcflags=all=-N -l -dwarf=false'"}


@functools.cache
def etcd_burst():
    """The path of the load generator on etcd's Go client. It is optimized, as it must outrun a server."""
    path = ROOT / "build/etcd_burst"
    subprocess.run(["go", "-C", ROOT / "test/bench/kubernetes", "build", "-buildvcs=false", "-o", path, "./etcd_burst"],
                   env={**os.environ, "PATH": go_environment()["PATH"]}, check=True)
    return path
