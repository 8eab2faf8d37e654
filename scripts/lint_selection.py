"""Which C files clang-tidy has to read again. Paths are relative to the checkout, which is the working directory."""

import hashlib
import re
import subprocess
from collections import defaultdict
from pathlib import Path

RESULTS = Path("scripts/verify_results.txt")
FOLDERS = ["cmd", "proto", "src", "test", "third_party/civetweb_hooks", "third_party/cmocka_compat"]

# These choose the checks, the compiler's flags and the headers of others, so they affect every file.
SETTINGS = [".clang-tidy", "CMakeLists.txt", "cmake/flags.cmake", "cmake/room.cmake", "scripts/lint.py",
            "scripts/lint/exempt.txt", "scripts/lint_selection.py", "third_party/CMakeLists.txt",
            "third_party/fetch.sh", "third_party/libraries.cmake"]


class Sources:
    """The #include lines of the checkout. A name stands for every file whose path ends with it."""

    def __init__(self) -> None:
        paths = [path for top in FOLDERS for path in Path(top).rglob("*") if path.is_file()]
        self.protos = [str(path) for path in paths if path.suffix == ".proto"]
        # A macro that one folder defines can also apply to the sources of others.
        self.macros = sorted(str(path) for path in paths if path.name.endswith(("CMakeLists.txt", ".cmake"))
                             and "compile_definitions" in path.read_text())
        self.by_name: dict[str, list[str]] = defaultdict(list)
        for path in paths:
            for start in range(len(path.parts)):
                self.by_name["/".join(path.parts[start:])].append(str(path))
        self.includes: dict[str, set[str]] = {}

    def included_by(self, file: str) -> set[str]:
        if file not in self.includes:
            names = re.findall(r'(?m)^#\s*include\s*["<](.+?)[">]', Path(file).read_text())
            self.includes[file] = {found for name in names
                                   for found in (self.protos if name.endswith(".upb.h") else self.by_name[name])}
        return self.includes[file]

    def inputs_of(self, file: str) -> list[str]:
        """The file comes first. All that it includes, directly or not, and the settings follow."""
        found, pending = {file}, [file]
        while pending:
            new = self.included_by(pending.pop()) - found
            found |= new
            pending += new
        return [file, *sorted(found - {file}), *SETTINGS, *self.macros]


def fingerprint(files: list[str]) -> str:
    return hashlib.sha256(b"".join(file.encode() + Path(file).read_bytes() for file in files)).hexdigest()


def git(*arguments: str) -> set[str]:
    return set(subprocess.check_output(["git", *arguments], text=True, stderr=subprocess.DEVNULL).split("\0"))


def unchanged_since_recorded_run() -> set[str]:
    """The files that are as they were when .ci/run last passed. A source archive or a shallow clone has none."""
    recorded = re.search(r"(?m)^ci +passed +(\w+) ", RESULTS.read_text())
    if not recorded:
        return set()
    try:
        return git("ls-tree", "-rz", "--name-only", recorded[1]) - git("diff", "-z", "--name-only", recorded[1], "--")
    except OSError, subprocess.CalledProcessError:
        return set()


def due_files(files: list[str]) -> dict[str, str]:
    """Those of `files` that the recorded run does not vouch for, each with a fingerprint of its inputs."""
    sources, unchanged = Sources(), unchanged_since_recorded_run()
    inputs = {file: sources.inputs_of(file) for file in files}
    return {file: fingerprint(inputs[file]) for file in files if not unchanged.issuperset(inputs[file])}
