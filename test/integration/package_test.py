#!/usr/bin/env python3
"""What `make install` and `make dist` make: it is complete, names its own paths, and runs."""

import os
import pathlib
import re
import shutil
import subprocess

from support import NotApplicable, Skip, expect, main, test
from support.story import CLI, ROOT, SERVER, require

BUILD = pathlib.Path(SERVER).resolve().parents[1]

# Below the prefix.
INSTALLED = ("bin/phalanx", "bin/phalanx-server", "bin/phalanx-etcd", "share/man/man1/phalanx.1",
             "share/man/man8/phalanx-server.8", "share/man/man8/phalanx-etcd.8",
             "share/bash-completion/completions/phalanx",
             "share/fish/vendor_completions.d/phalanx.fish", "share/phalanx/proto/phalanx/v1/kv.proto",
             "share/phalanx/proto/etcd/lease.proto", "share/phalanx/proto/etcd/header.proto",
             "share/doc/phalanx/README.md", "share/doc/phalanx/LICENSE",
             "share/phalanx/confirm-reload", "share/doc/phalanx/docs/examples/jobs.js")

PAGES = ("phalanx.1", "phalanx-server.8", "phalanx-etcd.8")


def run(*command, **options):
    done = subprocess.run([str(word) for word in command], capture_output=True, text=True,
                          timeout=600, check=False, **options)
    expect(done.returncode == 0, command, "ended with", done.returncode, done.stdout, done.stderr)
    return done.stdout


def require_build():
    """The binaries may have been built by other means, or elsewhere."""
    if not (BUILD / "cmake_install.cmake").exists() or not shutil.which("cmake"):
        raise NotApplicable(f"{BUILD} is no build folder of CMake")
    if not (BUILD / "manual/phalanx.1").exists():
        raise Skip("the manual was not built")
    if not os.access(BUILD, os.W_OK):  # CMake notes there what it installs
        raise Skip(f"{BUILD} belongs to somebody else")


def version():
    """The one in CMakeLists.txt, from which all others are made."""
    return re.search(r"project\(phalanx VERSION ([0-9.]+)", (ROOT / "CMakeLists.txt").read_text())[1]


@test
def one_number_is_the_version_of_everything(story):
    require_build()
    for program in (SERVER, CLI):
        told = run(program, "--version" if program == SERVER else "version").split()[1]
        expect(told == version(), program, told)
    for page in PAGES:
        expect(f"Phalanx {version()}" in (BUILD / "manual" / page).read_text(), page)


def expect_unit_of(prefix, unit):
    text = unit.read_text()
    expect(f"ExecStart={prefix}/bin/phalanx-server $START_FLAGS\n" in text, text)
    expect(prefix == "/usr/local" or "/usr/local" not in text, text)


@test
def installs_below_any_prefix(story):
    require_build()
    for prefix in ("/usr/local", "/opt/phalanx"):
        root = story.directory / prefix.replace("/", "-")
        run("cmake", "--install", BUILD, "--prefix", prefix, env={**os.environ, "DESTDIR": str(root)})
        there = root / prefix[1:]
        for name in INSTALLED:
            expect((there / name).stat().st_size > 0, name)
        expect_unit_of(prefix, there / "lib/systemd/system/phalanx.service")
        expect(run(there / "bin/phalanx", "version") == run(CLI, "version"))
        for page in (there / "share/doc/phalanx").rglob("*.md"):
            for target in re.findall(r"\]\(([^)#:]+)[#)]", page.read_text()):
                expect((page.parent / target).exists(), page, "links to the missing", target)


@test
def manual_pages_tell_every_command_and_setting(story):
    require_build()
    page = (BUILD / "manual/phalanx.1").read_text().replace("\\-", "-")
    commands = re.findall(r"^  ([a-z-]+(?: [a-z-]+)?)", run(CLI, "help", "all"), re.MULTILINE)
    expect(len(commands) > 10, commands)
    for command in commands:
        expect(f'.SS "phalanx {command}' in page, command)
    page = (BUILD / "manual/phalanx-server.8").read_text().replace("\\-", "-")
    flags = re.findall(r" (--[a-z-]+) ", run(SERVER, "--help"))
    expect(len(flags) > 30, flags)
    for flag in flags:
        expect(re.search(rf"^\.B .*{flag}$", page, re.MULTILINE), flag)
    page = (BUILD / "manual/phalanx-etcd.8").read_text().replace("\\-", "-")
    flags = re.findall(r"^  (--[a-z0-9-]+) ", run(SERVER, "--etcd", "--help"), re.MULTILINE)
    expect(len(flags) > 100, flags)
    for flag in flags:
        expect(re.search(rf"^\.B .*{flag}\b", page, re.MULTILINE), flag)
    for name in PAGES:
        done = subprocess.run([require("man"), "--warnings", "-l", BUILD / "manual" / name], text=True,
                              capture_output=True, env={**os.environ, "MANWIDTH": "120"})
        expect(done.returncode == 0 and done.stderr == "", name, done.stderr)


@test
def manual_pages_name_the_guides_and_only_common_flags_as_common(story):
    require_build()
    for name in PAGES:
        page = (BUILD / "manual" / name).read_text().replace("\\-", "-")
        guides = set(re.findall(r"(?m)^\.I (\S+\.md)$", page))
        expect(guides == {guide.name for guide in ROOT.glob("docs/*.md")}, name, guides)
    page = (BUILD / "manual/phalanx.1").read_text().replace("\\-", "-")
    commands, common = page.split(".SH FLAGS OF MOST COMMANDS")
    flags = re.findall(r"(?m)^  (-[a-z-]+)", common)
    expect("-addr" in flags and "-wait" not in flags and "-m" not in flags, flags)
    of_cp = commands.split('.SS "phalanx cp ')[1].split(".SS ")[0]
    expect("\n  -wait " in of_cp and "\n  -m " in of_cp and "\n  -addr " not in of_cp, of_cp)


@test
def the_example_settings_are_settings(story):
    example = (ROOT / "deploy/phalanx.env").read_text().replace("...", story.cli("keygen").out.strip())
    given = dict(re.findall(r"^#?([A-Z_]+)=(.*)$", example, re.MULTILINE))
    expect("GRPC_ADDR" in given, given)
    run(SERVER, "--check-config", env={"PATH": os.environ["PATH"], **given})


def dpkg(root, *words):
    (root / "var/lib/dpkg").mkdir(parents=True, exist_ok=True)
    run("dpkg", f"--root={root}", f"--log={root}/log", "--force-depends,not-root,script-chrootless,bad-path",
        "--refuse-confold,confnew,confdef", *words, stdin=subprocess.DEVNULL)


def expect_settings_to_belong_to_the_operator(root, package):
    settings = root / "etc/phalanx/phalanx.env"
    settings.with_name("phalanx.env~").write_text("CLUSTER_KEY=in an editor's backup\n")
    dpkg(root, "--purge", "phalanx")
    expect(not settings.parent.exists(), "a purge left the keys")
    settings.parent.mkdir(parents=True, exist_ok=True)
    settings.write_text("NODE_ID=mine\n")
    dpkg(root, "--install", package)
    expect(settings.read_text() == "NODE_ID=mine\n")
    settings.unlink()
    dpkg(root, "--install", package)
    expect(not settings.exists(), "an upgrade moved the node to loopback")


@test
def the_debian_package_installs_and_runs(story):
    require_build()
    require("dpkg-deb")
    staged = story.directory / "staged"  # test/dist has the package with the release's libraries
    run("cmake", "--install", BUILD, "--prefix=/usr/local", "--strip", env=os.environ | {"DESTDIR": staged})
    told = run(ROOT / "scripts/package.sh",
               env=os.environ | {"PACKAGE_TREE": staged / "usr/local", "PACKAGE_DIR": story.directory})
    package = re.search(r"^package: (.*)$", told, re.MULTILINE)[1]
    fields = run("dpkg-deb", "--field", package, "Package", "Version")
    expect(f"Package: phalanx\nVersion: {version()}\n" == fields, fields)
    root = story.directory / "root"
    dpkg(root, "--install", package)
    expect_unit_of("/usr", root / "usr/lib/systemd/system/phalanx.service")
    expect((root / "etc/phalanx/phalanx.env").stat().st_mode & 0o777 == 0o600, "it gets keys")
    node = story.server()
    node.program = str(root / "usr/bin/phalanx-server")
    node.start()
    put = run(root / "usr/bin/phalanx", "put", "installed", "yes", "-addr", node.address)
    expect(put == "revision 2\n", put)
    expect_settings_to_belong_to_the_operator(root, package)
    require("lintian")
    found = run("lintian", "--fail-on", "none", "--tag-display-limit", "0",
                "--suppress-tags", "undeclared-elf-prerequisites,missing-dependency-on-libc", package)
    expect("\nE: " not in "\n" + found, found)


def release_folder():
    folder = ROOT / "build/dist"
    if not (folder / "root/bin/phalanx").exists():
        raise NotApplicable("`make archive` has not run")
    return folder


@test
def all_that_we_link_for_the_release_is_hardened(_):
    root = release_folder() / "root"
    launchers = list((root / "bin").iterdir())
    expect(len(launchers) == 3, launchers)
    for file in (*launchers, *(root / "lib/phalanx" / name for name in ("phalanx", "phalanx-server", "libpsl.so.5"))):
        headers = run("readelf", "--wide", "--file-header", "--segments", "--dynamic", file)
        for wanted in (r"Type: +DYN", "GNU_RELRO", r"Flags:.* NOW\b", r"GNU_STACK.* RW "):
            expect(re.search(wanted, headers), file, "lacks", wanted)
        expect(not re.search("RPATH|RUNPATH|TEXTREL", headers), file, headers)


@test
def all_that_we_compile_for_the_release_is_hardened(_):
    """The debug information has the options of each source file."""
    for name in ("phalanx", "phalanx-server"):
        units = run("readelf", "--debug-dump=info", "--dwarf-depth=1", release_folder() / f"symbols/{name}.debug")
        options = {source: producer for producer, source in
                   re.findall(r"(?s)DW_AT_producer +:([^\n]*).*?DW_AT_name +:[^\n]*?(\S+)\n", units)
                   if re.match("(src|cmd|proto|third_party|build)/", source)}
        expect(any("/upb/" in source for source in options), name, list(options)[:20])
        expect(name == "phalanx" or any("civetweb" in source for source in options), name)
        soft = [source for source, producer in options.items()
                if "-fhardened" not in producer or re.search("-fPIC|-fno-stack-protector", producer)]
        expect(not soft, name, soft)


if __name__ == "__main__":
    main()
