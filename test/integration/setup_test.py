#!/usr/bin/env python3
"""What `make run` chooses on systems other than this one. Their package tools are mocks."""

import itertools
import re
import shutil
import subprocess

from support import expect, main, test
from support.story import ROOT

REAL = ["awk", "bash", "cat", "cksum", "comm", "cut", "dirname", "env", "grep", "ln", "mkdir", "rm", "sed",
        "sha256sum", "sort", "tr", "xargs"]
NO_ROOT = {"id": "echo 1000"}

# By command: its name in messages, its output, the oldest version that serves, and the one before.
TOOLS = {"gcc": ("GCC 16", "{}", "16", "15"),
         "g++": ("G++ 16", "{}", "16.1.0", "9"),
         "cmake": ("CMake 4.4", "cmake version {}", "4.4.0", "4.3.12"),
         "python3": ("Python 3.15", "Python {}", "3.15.0rc1", "3.9.25"),
         "go": ("Go 1.27", "go version go{} linux/amd64", "1.27", "1.26.9"),
         "node": ("Node.js 26", "v{}", "26.0.0", "24.30.1"),
         "javac": ("Java 25", "javac {}", "25", "21.0.9"),
         "mvn": ("Maven 3.10", "Apache Maven {} (0123)", "3.10.0", "3.9.16")}
CURRENT = {command: f"echo '{output.format(version)}'" for command, (_, output, version, _) in TOOLS.items()}

# Records each requested package with its checksum from the lock files.
MICROMAMBA = r"""[ $1 != info ] || { echo __glibc=2.28=0; exit; }
    while [ $1 != --prefix ]; do shift; done
    mkdir -p $2/conda-meta
    case $2 in */languages)
        mkdir $2/bin $2/go; echo GOTOOLCHAIN=auto >$2/go/go.env
        printf '#!/bin/sh\nsed -n s/GOTOOLCHAIN=//p %s\n' $2/go/go.env >$2/bin/go; /bin/chmod +x $2/bin/go ;;
    esac
    printf '%s\n' "$@" | grep = | grep -hFf - third_party/*.lock | awk -v to=$2/conda-meta/ '{
        gsub("=", "-", $1); file = to $1 ".json"; print "    \"sha256\": \"" $2 "\"," >file; close(file) }'"""


def checkout(story):
    """A copy of the scripts, as they remember their choice in build/."""
    copy = story.directory / "checkout"
    if not copy.exists():
        for folder in ("scripts", "third_party"):
            (copy / folder).mkdir(parents=True)
            for file in filter(lambda path: path.is_file(), (ROOT / folder).iterdir()):
                shutil.copy(file, copy / folder)
    return copy


def run_on(story, *command, **mocks):
    """Runs a script where only current tools and these mocks are installed; None uninstalls a tool. Returns its
    result and the calls of the mocks."""
    folder = story.directory / str(story.random.random())
    folder.mkdir()
    calls = folder / "calls"
    calls.touch()
    for name in REAL:
        (folder / name).symlink_to(shutil.which(name))
    for name, body in {"id": "echo 0", "make": "", "uname": "echo x86_64", **CURRENT, **mocks}.items():
        if body is None:
            continue
        mock = folder / name.replace("_", "-")
        mock.write_text(f'#!/bin/sh\necho {mock.name} "$@" >>$CALLS\n{body}\n')
        mock.chmod(0o755)
    done = subprocess.run(command, cwd=checkout(story), env={"PATH": str(folder), "CALLS": str(calls)},
                          capture_output=True, text=True, check=False)
    return done, calls.read_text()


def make_run(story, **mocks):
    return run_on(story, "scripts/native_or_container.sh", "run", **mocks)


def apt(version="1.51.1-4", lacks="nothing"):
    policy = f'for name; do [ $name = {lacks} ] || printf "%s:\\n  Candidate: {version}\\n" $name; done'
    return {"dpkg_query": "", "apt_get": "", "apt_cache": policy}


@test
def installs_the_package_that_apt_offers(story):
    for lacks, offers in (("libllhttp-dev", "node-llhttp"), ("node-llhttp", "libllhttp-dev")):
        done, calls = make_run(story, **apt(lacks=lacks), micromamba=MICROMAMBA)
        (install,) = [line.split() for line in calls.splitlines() if " install " in line]
        expect(done.returncode == 0 and offers in install and lacks not in install, done, install)
        expect(calls.endswith(" run-native\n") and "docker" not in calls and "micromamba" not in calls, calls)


def older(command):
    _, output, _, version = TOOLS[command]
    return {command: f"echo '{output.format(version)}'"}


@test
def an_older_or_missing_tool_gets_one_line_before_anything_is_installed(story):
    for command, (name, _, _, version) in TOOLS.items():
        goal = "java" if command in ("javac", "mvn") else "suite"
        for tool, fault in ((older(command), f"has version {version}"), ({command: None}, "prints no version")):
            done, calls = run_on(story, "scripts/setup.sh", goal, **apt(), **tool)
            expect(done.returncode == 3 and "apt-get" not in calls and not done.stdout, done, calls)
            line = rf"setup: Phalanx needs {re.escape(name)} or later, but .*{fault}\n"
            expect(re.fullmatch(line, done.stderr), done)
    done, calls = run_on(story, "scripts/native_or_container.sh", "test", **apt(), **older("python3"))
    expect(done.returncode == 1 and "Python 3.15" in done.stderr and "apt-get" not in calls, done, calls)


@test
def current_tools_serve_with_the_libraries_of_apt(story):
    later = {"gcc": "echo 17", "cmake": "echo cmake version 4.10.1", "python3": "echo Python 4.0.0"}
    for tools, goal in itertools.product(({}, later), ("build", "quick", "package", "suite", "lint", "model")):
        done, calls = run_on(story, "scripts/setup.sh", goal, **apt(), **tools, micromamba=MICROMAMBA)
        expect(done.returncode == 0 and not done.stderr and "micromamba" not in calls, done, calls)
        installed = set(re.search("--force-confold (.*)", calls)[1].split())
        expect(not installed & {"gcc", "g++", "cmake", "python3", "python3-venv", "golang-go", "npm"}, installed)
    done, calls = run_on(story, "scripts/setup.sh", "java", **apt())
    expect(done.returncode == 0 and "apt-get" not in calls, done, calls)


@test
def only_the_tools_that_would_run_count(story):
    done, calls = make_run(story, **apt(), **older("python3"), **older("go"), cc="echo 12")
    expect(done.returncode == 0 and calls.endswith(" run-native\n"), done, calls)
    done, calls = run_on(story, "env", "CC=gcc-16", "scripts/setup.sh", "build", **apt(), **older("gcc"),
                         gcc_16="echo 16")
    expect(done.returncode == 0, done, calls)
    stale = checkout(story) / "build/python/bin/python3"
    stale.parent.mkdir(parents=True)
    stale.write_text("#!/bin/sh\necho Python 3.11.2\n")
    stale.chmod(0o755)
    done, _ = run_on(story, "bash", "-c", f"PATH={stale.parent}:$PATH scripts/setup.sh quick", **apt())
    expect(done.returncode == 0, "the virtual environment of an older Python counted:", done)


@test
def the_pinned_tools_or_a_container_replace_older_ones(story):
    for command, goal in (("gcc", "build"), ("cmake", "package"), ("python3", "quick")):
        done, calls = run_on(story, "scripts/setup.sh", goal, **apt(), **older(command), micromamba=MICROMAMBA)
        expect(done.returncode == 0 and TOOLS[command][0] in done.stdout and "apt-get" not in calls, done, calls)
        expect(all(pin in calls for pin in (" gcc=16.", " cmake=4.4.", " python=3.15.")), calls)
        shutil.rmtree(checkout(story) / "build")
    done, calls = run_on(story, "env", "PINNED=0", "scripts/setup.sh", "build", **apt(), **older("gcc"),
                         micromamba=MICROMAMBA)
    expect(done.returncode == 3 and "micromamba create" not in calls, done, calls)
    done, calls = make_run(story, **apt(), **older("gcc"), docker="")
    expect(done.returncode == 0 and "\ndocker run " in calls and "apt-get" not in calls, done, calls)


@test
def the_pinned_go_serves_beside_the_libraries_of_apt(story):
    done, calls = run_on(story, "scripts/setup.sh", "suite", **apt(), **older("go"), micromamba=MICROMAMBA)
    expect(done.returncode == 0 and " go-nocgo=" in calls and " libgrpc-dev " in calls, done, calls)
    expect(not (checkout(story) / "build/pinned/tools").exists())
    expect("\nmvn " not in calls, calls)


@test
def an_older_maven_downloads_the_current_one(story):
    maven = r"""case $* in *apache-maven:3.10.3:*)
        for word; do case $word in -DoutputDirectory=*) bin=${word#*=}/apache-maven-3.10.3/bin ;; esac; done
        mkdir -p $bin; printf '#!/bin/sh\necho Apache Maven 3.10.3\n' >$bin/mvn; /bin/chmod +x $bin/mvn ;;
        *) echo Apache Maven 3.9.16 ;;
    esac"""
    for downloads in 1, 0:
        done, calls = run_on(story, "scripts/setup.sh", "java", **apt(), mvn=maven, micromamba=MICROMAMBA)
        expect(done.returncode == 0 and calls.count("dependency:unpack") == downloads, done, calls)


@test
def every_debian_downloads_the_sources_of_a_release(story):
    sources = story.directory / "sources.list.d"
    sources.mkdir()
    apt_get = 'for word; do case $word in *sourceparts=*) cat ${word#*=}/* >>$CALLS ;; esac; done'
    tools = {name: f'exec {shutil.which(name)} "$@"' for name in ("basename", "mktemp")}
    for suite in ("bookworm", "trixie"):
        (sources / "a.list").write_text(f"deb file:/mirror {suite} main\n")
        (sources / "b.sources").write_text(f"Types: deb\nSuites: {suite} {suite}-updates\n")
        _, calls = run_on(story, "third_party/fetch.sh", **tools, apt_get=apt_get, curl="exit 6",
                          apt_config=f"echo list=/none parts={sources}")
        expect("deb-src file:/mirror trixie main\nTypes: deb-src\nSuites: trixie trixie-updates\n" in calls, calls)
    versions = set(re.findall(r"(?m)^(\w+) (\d\S+) \S+\.tar\.", (ROOT / "third_party/fetch.sh").read_text()))
    expect(len(versions) == len(dict(versions)) == 5, "a source has two versions:", versions)


@test
def node_llhttp_counts_only_if_it_has_the_c_files(story):
    for file, is_enough in (("/usr/share/llhttp/llhttp.c", True), ("/usr/share/nodejs/llhttp/package.json", False)):
        dpkg = f'if [ "$1" = -L ]; then echo {file}; else echo installed node-llhttp; fi'
        done, calls = make_run(story, **apt() | {"dpkg_query": dpkg})
        expect(done.returncode == 0 and ("libllhttp-dev" not in calls) == is_enough, done, calls)


@test
def uses_a_container_where_a_native_build_cannot_work(story):
    macos = {"micromamba": "echo __osx=15.0=0"}
    for system in ({}, macos, apt(version="1.30.2-3"), apt(lacks="libwslay-dev"), apt() | NO_ROOT):
        done, calls = make_run(story, **system, docker="exit 1", podman="")
        expect(done.returncode == 0 and "\npodman run " in calls and " install " not in calls, done, calls)
        expect(calls.count("--publish ") == calls.count("--publish 127.0.0.1:") == 2, calls)


@test
def uses_the_pinned_packages_without_apt_or_root(story):
    for system in ({}, apt() | NO_ROOT, apt() | NO_ROOT | {"sudo": "exit 1"}, apt(version="1.30.2-3")):
        shutil.rmtree(checkout(story) / "build", ignore_errors=True)
        done, calls = make_run(story, **system, micromamba=MICROMAMBA, docker="")
        expect(done.returncode == 0 and calls.endswith(" run-native\n") and " install " not in calls, done, calls)
        expect(" libgrpc=1.83" in calls and " gcc=" in calls and "docker" not in calls, calls)


@test
def keeps_the_pinned_packages_until_their_lock_changes(story):
    make_run(story, micromamba=MICROMAMBA)
    done, calls = make_run(story, **apt())
    expect(done.returncode == 0 and calls.endswith(" run-native\n") and "apt-get" not in calls, done, calls)
    with (checkout(story) / "third_party/tools-x86_64.lock").open("a") as lock:
        lock.write("zzz=1=0 abc\n")
    done, calls = make_run(story, micromamba=MICROMAMBA)
    expect(done.returncode == 0 and calls.count("micromamba create") == 1 and " zzz=1=0" in calls, done, calls)
    done, _ = run_on(story, "env", "PINNED=0", "scripts/setup.sh", "build", **apt())
    expect(done.returncode == 3 and "make clean" in done.stderr, done)


@test
def switches_to_the_pinned_packages_if_only_those_of_the_tests_need_root(story):
    _, calls = make_run(story, **apt())
    installed = re.search("--force-confold (.*)", calls)[1]
    dpkg = f'if [ "$3" = libgrpc-dev ]; then echo 1.51.1; else echo installed {installed}; fi'
    system = apt() | NO_ROOT | {"dpkg_query": dpkg, "micromamba": MICROMAMBA}
    done, calls = make_run(story, **system)
    expect(done.returncode == 0 and "micromamba" not in calls, done, calls)
    cache = checkout(story) / "build/CMakeCache.txt"
    cache.parent.mkdir()
    cache.touch()
    done, calls = run_on(story, "scripts/native_or_container.sh", "test", **system)
    expect(calls.endswith(" test-native\n") and " python=" in calls and not cache.exists(), done, calls)


@test
def installs_the_python_modules_of_the_tests_until_they_change(story):
    venv = 'mkdir -p $3/bin; cp $0 $3/bin/python3'
    system = apt() | {"python3": f'{CURRENT["python3"]}; [ "$2" != venv ] || {{ PATH=/bin; {venv}; }}'}
    requirements = checkout(story) / "test/requirements.txt"
    requirements.parent.mkdir()
    shutil.copy(ROOT / ".python-version", checkout(story))
    steps = ("build", "a", False), ("quick", "a", True), ("test", "a", False), ("test", "b", True)
    for goal, text, installs in steps:
        requirements.write_text(text)
        done, calls = run_on(story, "scripts/setup.sh", goal, **system)
        expect(done.returncode == 0 and ("pip install" in calls) == installs, done, calls)
    system["python3"] = system["python3"].replace("3.15", "3.16")
    done, calls = run_on(story, "scripts/setup.sh", "test", **system)
    expect(done.returncode == 0 and "pip install" in calls, done, calls)


@test
def keeps_nothing_of_a_failed_or_altered_installation(story):
    for fault, error in (("exit 1", "could not install"), ("""sed -i 's/: "/: "0/' $2/conda-meta/lmdb*""", "lmdb=")):
        done, calls = make_run(story, micromamba=f"{MICROMAMBA}\n{fault}", docker="")
        expect(done.returncode == 1 and error in done.stderr and "run-native" not in calls, done, calls)
        expect(not any(checkout(story).glob("build/pinned/*")))


@test
def refuses_a_source_from_its_makers_with_another_checksum(story):
    altered = "while [ $1 != --output ]; do shift; done; echo altered >$2"
    for curl, error in ((altered, "wrong checksum"), ("exit 6", "could not be downloaded")):
        done, calls = run_on(story, "third_party/fetch.sh", "--all", curl=curl)
        expect(done.returncode == 1 and error in done.stderr and "/grpc/grpc/archive/" in calls, done, calls)
        expect(not (checkout(story) / "third_party/.build").exists())


@test
def the_container_has_the_packages_of_its_tier(story):
    for goal, packages in (("run", "build"), ("test", "quick"), ("test-rest", "suite")):
        done, calls = run_on(story, "scripts/native_or_container.sh", goal, docker="")
        expect(f" PACKAGES={packages} " in calls and calls.endswith(f" make {goal}-native\n"), done, calls)


@test
def without_a_network_it_does_not_blame_the_system(story):
    done, calls = make_run(story, **apt() | {"apt_get": "exit 100", "apt_cache": ""}, docker="")
    expect(done.returncode == 1 and "check the network" in done.stderr and "docker" not in calls, done, calls)


@test
def without_an_engine_it_says_what_to_do(story):
    for mocks, advice in (({}, "Install Docker or Podman"), ({"docker": "exit 1"}, "Start it")):
        done, calls = make_run(story, **mocks)
        expect(done.returncode == 1 and advice in done.stderr and "\nmake " not in calls, done, calls)


@test
def disables_only_the_services_that_it_has_installed(story):
    dpkg = """if [ "$1" = -L ]; then shift; printf '/lib/systemd/system/%s.service\\n' "$@"; exit; fi
        echo installed haproxy; ! grep -q ' install ' $CALLS || echo installed prometheus"""
    done, calls = run_on(story, "scripts/setup.sh", "suite", **apt() | {"dpkg_query": dpkg}, systemctl="echo enabled")
    expect(done.returncode == 0 and "disable prometheus.service" in calls and "haproxy.service" not in calls,
           done, calls)


if __name__ == "__main__":
    main()
