"""The images that kubeadm expects, made from local programs, because there may be no registry."""

import hashlib
import json
import os
import re
import shutil
import tarfile

from engine import attempt, run

PAUSE = """
#include <signal.h>
#include <unistd.h>
static void end(int number) { _exit(0); }
int main(int argc, char **argv) {
    signal(SIGTERM, end);
    while (argc == 1)
        pause();
}
"""


def write_image(folder, name, program):
    """Returns a file in the format of `docker save`, with the program and its libraries."""
    folder.mkdir()
    with tarfile.open(folder / "layer.tar", "w", dereference=True) as layer:
        layer.add(program, f"bin/{program.name}")
        loader = re.findall(r"interpreter: (\S+)\]", run("readelf", "--program-headers", program))
        for library in {*loader, *re.findall(r"/\S+", attempt("ldd", program).stdout)}:
            layer.add(library)
    with open(folder / "layer.tar", "rb") as layer:
        digest = hashlib.file_digest(layer, "sha256").hexdigest()
    (folder / "config.json").write_text(json.dumps({
        "os": "linux", "architecture": run("dpkg", "--print-architecture").strip(),
        "config": {"Entrypoint": [program.name], "Env": ["PATH=/bin"]},
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{digest}"]}}))
    (folder / "manifest.json").write_text(json.dumps([
        {"Config": "config.json", "RepoTags": [name], "Layers": ["layer.tar"]}]))
    run("tar", "--create", "--file", folder.with_suffix(".tar"), "-C", folder, *os.listdir(folder))
    shutil.rmtree(folder)
    return folder.with_suffix(".tar")


def make_pause(folder):
    run("gcc", "-static", "-x", "c", "-o", folder / "pause", "-", stdin=PAUSE)
    return folder / "pause"
