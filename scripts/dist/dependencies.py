#!/usr/bin/python3
"""The prebuilt libraries of the release build: packages of conda-forge, pinned by checksum.

Run this file to resolve WANTED again and rewrite the lock file of this architecture.
"""

import json
import platform
import re
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
LOCK = ROOT / f"third_party/release-{platform.machine()}.lock"
PIN = "{name}={version}={build} {sha256}"

GLIBC = "2.34"  # the first that resolves names without loading modules
WANTED = [
    "expat", "isa-l", "json-c", "libcurl", "libgrpc=1.83", "libnghttp2", "libsodium",
    "libxcrypt", "lmdb=0.9", "yaml", "zlib", "zstd",
]

# What conda-forge lacks comes from Debian 12 or 13, by upstream version. apt verifies the checksums,
# which change with each security update.
DEBIAN_PINS = {
    "libbsd": {"libbsd-dev": ["0.11.7", "0.12.2"]},
    "llhttp": {"node-llhttp": ["8.1.0"], "libllhttp-dev": ["9.2.1"]},
    "wslay": {"libwslay-dev": ["1.1.1"]},
}

# Libraries look for configuration below their prefix. It must not be the build directory, which
# any user of another machine might be able to create.
RUNTIME_PREFIX = "/usr/lib/phalanx"


@dataclass(frozen=True, order=True)
class Package:
    name: str
    version: str
    build: str
    sha256: str
    license: str
    files: tuple[Path, ...]
    info: Path  # holds its license texts and its build recipe

    def pin(self) -> str:
        return PIN.format_map(vars(self))


def installed(prefix: Path) -> list[Package]:
    records = (json.loads(path.read_text()) for path in prefix.glob("conda-meta/*.json"))
    return sorted(
        Package(record["name"], record["version"], record["build"], record["sha256"],
                record["license"], tuple(prefix / file for file in record["files"]),
                Path(record["extracted_package_dir"]) / "info")
        for record in records)


def debian_package(library: str) -> tuple[str, str]:
    """The name and version of the installed package with a pinned version of `library`."""
    for name, pins in DEBIAN_PINS[library].items():
        version = subprocess.run(["dpkg-query", "-Wf", "${Version}", name],
                                 capture_output=True, text=True, check=False).stdout
        if re.split("[-~+]", version)[0] in pins:
            return name, version
    sys.exit(f"dist: {library} is not installed in a pinned version: {DEBIAN_PINS[library]}")


def micromamba_create(*arguments: str | Path) -> bytes:
    if not shutil.which("micromamba"):
        sys.exit("dist: install micromamba, which downloads the prebuilt libraries")
    return subprocess.check_output(["micromamba", "create", "--yes", "--quiet", "--override-channels",
                                    "--channel", "conda-forge", *arguments])


def install(prefix: Path) -> list[Package]:
    """Leaves exactly the locked packages in `prefix`. micromamba checks each download against the
    checksum that it records, and this compares those records with the lock file."""
    if not LOCK.exists():
        print(f"dist: warning: this architecture is untested; creating {LOCK.name}", file=sys.stderr)
        write_lock()
    pins = set(LOCK.read_text().splitlines())
    packages = installed(prefix)
    if {package.pin() for package in packages if package.info.exists()} != pins:
        shutil.rmtree(prefix, ignore_errors=True)
        micromamba_create("--prefix", prefix, "--relocate-prefix", RUNTIME_PREFIX,
                          *(pin.split()[0] for pin in pins))
        packages = installed(prefix)
    if different := {package.pin() for package in packages} ^ pins:
        sys.exit("\n  ".join([f"dist: these packages differ from {LOCK.name}:", *sorted(different)]))
    return packages


def write_lock() -> None:
    sysroot = f"sysroot_linux-{platform.machine().removeprefix('x86_')}={GLIBC}"
    plan = json.loads(micromamba_create("--name=lock", "--dry-run", "--json", sysroot, *WANTED))
    pins = sorted(PIN.format_map(record) for record in plan["actions"]["LINK"])
    LOCK.write_text("\n".join(pins) + "\n")


if __name__ == "__main__":
    write_lock()
