#!/usr/bin/env python3
"""Runs each language's linter, and mypy on Python outside test/.

    scripts/lint.py           every file added after release 2.1.0; the format and the banned calls of all C files
    scripts/lint.py FILE...   these files
    scripts/lint.py --format  formats all C files

The files of 2.1.0 are listed in scripts/lint/exempt.txt; when you move one, change its line there.
clang-tidy needs the generated headers in build/. It skips a C file that has passed, here or in the
recorded run of .ci/run, until that file, one that it includes or the configuration changes.
Linters that Debian lacks are installed into build/lint on first use.
"""

import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from lint_selection import due_files

ROOT = Path(__file__).resolve().parents[1]
CONFIG = ROOT / "scripts/lint"
TOOLS = ROOT / "build/lint"
PASSED = TOOLS / "passed"
EXEMPT = CONFIG / "exempt.txt"
CLANG_TIDY = "clang-tidy-22"
GO_EXAMPLE = Path("docs/examples/go")
EXAMPLE_PROTO = "phalanx/v1/kv.proto"
FOLDERS = [".ci", "cmake", "cmd", "deploy", "docs", "proto", "scripts", "src", "test", "third_party"]
LIBRARIES = ["jsdiff", "node_modules"]  # folders with the code of others

Command = list[str | Path]


def output_of(*command: str | Path) -> list[str]:
    """The lines that a command prints. Its failure ends the run."""
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"{done.stdout}lint: {' '.join(map(str, command))} failed")
    return done.stdout.splitlines()


def new_files() -> list[str]:
    """Needs no Git history, so a shallow clone or a source archive gets the same checks."""
    exempt = set(EXEMPT.read_text().splitlines())
    files = []
    for top in FOLDERS:
        for folder, folders, names in os.walk(top):
            folders[:] = [name for name in folders if not name.startswith(".") and name not in LIBRARIES]
            files += [f"{folder}/{name}" for name in names]
    return sorted(file for file in files if file not in exempt and Path(file).is_file())


def language_of(file: str) -> str:
    suffix = Path(file).suffix
    if not suffix:
        with open(file, "rb") as source:
            if interpreter := re.match(rb"#!.*(sh|python)", source.readline()):
                return ".sh" if interpreter[1] == b"sh" else ".py"
    return {".h": ".c", ".mjs": ".js"}.get(suffix, suffix)


def install_once(folder: Path, pins: Path, steps: list[Command]) -> None:
    """Runs `steps` unless `folder` already holds exactly the packages that the file `pins` lists."""
    stamp = folder / pins.with_suffix(".installed").name
    if stamp.exists() and stamp.read_text() == pins.read_text():
        return
    print("lint: installing the packages of", pins.relative_to(ROOT), flush=True)
    folder.mkdir(parents=True, exist_ok=True)
    for step in steps:
        output_of(*step)
    stamp.write_text(pins.read_text())


def python_tools() -> Path:
    venv, pins = TOOLS / "python", CONFIG / "requirements.txt"
    install_once(venv, pins, [
        [sys.executable, "-m", "venv", venv],
        [venv / "bin/pip", "install", "--quiet", "--requirement", pins],
    ])
    return venv


def node_tools() -> Path:
    prefix, pins = (TOOLS / "node").resolve(), CONFIG / "package-lock.json"
    if not shutil.which("npm"):
        output_of("scripts/setup.sh", "node")
    install_once(prefix, pins, [
        ["cp", CONFIG / "package.json", pins, prefix],
        ["npm", "ci", "--no-audit", "--no-fund", "--ignore-scripts", "--prefix", prefix],
    ])
    return prefix


def format_command() -> Command:
    """clang-format is pinned, because another version formats the same style differently."""
    return ["env", f"PATH={python_tools()}/bin:{os.environ['PATH']}", ROOT / "test/format_test.sh"]


def banned_calls_command(named: list[str]) -> Command:
    """No file is exempt, because a second copy of some plumbing may be in any of them."""
    files = named or [str(path) for top in ("cmd", "src") for path in sorted(Path(top).rglob("*.[ch]"))]
    return [sys.executable, ROOT / "scripts/banned_calls.py", *files]


def c_commands(files: list[str]) -> list[Command]:
    """A header is checked by itself, so that exempt ones which it includes stay exempt."""
    # Fuzz targets and headers borrow the flags of a neighbour, which may lack these folders.
    includes = [f"--extra-arg=-iquote{ROOT / folder}" for folder in ("src", "cmd", "test")]
    PASSED.mkdir(parents=True, exist_ok=True)
    stamps = {file: PASSED / fingerprint for file, fingerprint in due_files(files).items()}
    return [["sh", "-c", '"$@" && touch "$0"', stamp, CLANG_TIDY, "--quiet", "-p=build", *includes, file]
            for file, stamp in stamps.items() if not stamp.exists()]


def python_stubs() -> Path:
    """The types of the messages that the Python example imports."""
    stubs = TOOLS / "stubs"
    stubs.mkdir(parents=True, exist_ok=True)
    output_of("protoc", "-Iproto", f"--pyi_out={stubs}", EXAMPLE_PROTO)
    stub = stubs / EXAMPLE_PROTO.replace(".proto", "_pb2.pyi")
    stub.write_text("# mypy: ignore-errors\n" + stub.read_text())  # protoc's output fails --strict
    return stubs


def python_commands(files: list[str]) -> list[Command]:
    venv = python_tools()
    commands: list[Command] = [
        [venv / "bin/ruff", "check", "--no-cache", "--config", CONFIG / "ruff.toml", *files],
    ]
    if sources := [file for file in files if not file.startswith("test/")]:
        commands.append(["env", f"MYPYPATH={python_stubs()}", venv / "bin/mypy", "--strict", "--follow-imports=silent",
                         "--python-version=3.15",
                         "--scripts-are-modules", f"--cache-dir={TOOLS}/mypy", *sources])
    return commands


def shell_commands(files: list[str]) -> list[Command]:
    return [["shellcheck", "--external-sources", "--source-path=SCRIPTDIR", *files]]


def with_generated_code(go: Path, example: Path) -> Path:
    """A copy of the Go example, with the code that its users generate."""
    copy = shutil.copytree(example, TOOLS / "go-example", dirs_exist_ok=True)
    plugins = [f"--plugin={name}={output_of(go, '-C', copy, 'tool', '-n', name)[-1]}"
               for name in ("protoc-gen-go", "protoc-gen-go-grpc")]
    output_of("protoc", "-Iproto", *plugins, f"--go_out={copy}", f"--go-grpc_out={copy}", EXAMPLE_PROTO)
    return copy


def go_commands(files: list[str]) -> list[Command]:
    go = Path(output_of("test/foreign/tools.sh", "go")[-1]) / "go"
    packages = {Path(file).parent for file in files}
    return [[go, "-C", with_generated_code(go, package) if package == GO_EXAMPLE else package, "vet", "."]
            for package in packages]


def proto_commands(_files: list[str]) -> list[Command]:
    """Some rules span files, so buf checks the whole folder."""
    return [[node_tools() / "node_modules/.bin/buf", "lint", "proto"]]


def javascript_commands(files: list[str]) -> list[Command]:
    prefix = node_tools()
    # Node resolves the imports of the configuration from the folder that it is in.
    config = shutil.copy(CONFIG / "eslint.config.mjs", prefix)
    return [[prefix / "node_modules/.bin/eslint", "--max-warnings=0", "--config", config, *files]]


LINTERS: dict[str, Callable[[list[str]], list[Command]]] = {
    ".go": go_commands,
    ".py": python_commands,
    ".sh": shell_commands,
    ".js": javascript_commands,
    ".proto": proto_commands,
    ".c": c_commands,
}


def passes(command: Command) -> bool:
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        print(done.stdout + done.stderr, end="", flush=True)
    return done.returncode == 0


def main() -> int:
    if sys.argv[1:] == ["--format"]:
        return 0 if passes([*format_command(), "--write"]) else 1
    named = [os.path.relpath(file, ROOT) for file in sys.argv[1:]]
    os.chdir(ROOT)
    files = named or new_files()
    commands: list[Command] = [] if named else [format_command()]
    commands.append(banned_calls_command(named))
    count = 0
    for language, commands_for in LINTERS.items():
        if matching := [file for file in files if language_of(file) == language]:
            commands += commands_for(matching)
            count += len(matching)
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        failures = list(pool.map(passes, commands)).count(False)
    print(f"lint: {count} files, {failures} of {len(commands)} checks failed")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
