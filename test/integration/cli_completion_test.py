#!/usr/bin/env python3
"""Tab in real shells, and what the program offers them."""

import socket
import subprocess
import time

from support import expect, folders, main, test
from support.keyed import OLD, launch
from support.links import Links
from support.shell import Shell
from support.story import CLI, is_soon, require, wait_until
from support.terminal import Terminal, environment_of

# Each shell's `phalanx` becomes a function that records its arguments. Completion asks the real program.
RECORD = 'phalanx() { printf "%s\\0" "$@" >words.new; mv words.new words; }'
SHELLS = {
    "bash": (["--norc"], f"source <(phalanx completion bash); {RECORD}"),
    "zsh": (["-f"], f"source <(phalanx completion zsh); {RECORD}"),
    "fish": (["--no-config"], "set fish_autosuggestion_enabled 0; phalanx completion fish | source; "
             "function phalanx; string join0 -- $argv >words.new; mv words.new words; end"),
}
AWKWARD = [b"a/$(touch x)", b"b/`touch x`;touch x", b"c/two  words ", b"d/it's \"so\"", b"e/line\nbreak",
           b"f/\xff\xfe", b"g/*?[a]{b,c}!!\\", b"h/host:80=@x", "i/größe".encode(), b"j/'$(touch x)'",
           b'k/"$(touch x)"', b"l/\x1b[31m", b"m/(touch x)|&<>#"]


class Prompt:
    def __init__(self, story, name, **variables):
        flags, setup = SHELLS[name]
        self.name, self.words = name, story.directory / "words"
        self.terminal = Terminal(story, require(name), *flags, **variables)
        self.run(f"{setup}; phalanx ready")

    def run(self, keys):
        """The arguments that `phalanx` gets after these keys and Enter."""
        self.words.unlink(missing_ok=True)
        self.terminal.type(keys + "\n")
        self.terminal.wait_until(self.words.exists, f"{self.name}: {keys!r}")
        return self.words.read_bytes().split(b"\0")[:-1]

    def completes(self, keys, word):
        """Completion gives up on a busy machine, and then leaves the line as it is."""
        for _ in range(5):
            got = self.run(f"phalanx {keys}")[-1]
            if got == word:
                return
        expect(False, self.name, keys, "became", got, "instead of", word)


def completes_in(story, name):
    sh = Shell(story.server().start().address)
    folders.fill(sh, [*AWKWARD, b"~root", b"two words/deep/er", b"n/x y", b"n/x$y", b"o:1/p=2", b"-prefix"])
    prompt = Prompt(story, name, PHALANX_ADDR=sh.address)
    for key in AWKWARD:
        is_printable = key.decode(errors="surrogateescape").isprintable()
        for quote in ("", "'", '"') if is_printable or name != "zsh" else ("",):
            prompt.completes(f"get {quote}{key[:2].decode()}\t", key)
    for keys, word in (("get tw\t\t\t", b"two words/deep/er"), ("get two\\ words/d\t\t", b"two words/deep/er"),
                       ("edit o:1/\t", b"o:1/p=2"), ("get o:1/p=\t", b"o:1/p=2"),
                       ("get \\~\t", b"~root"), ("scan -prefix=tw\t", b"-prefix=two words/"),
                       ("delete -- -p\t", b"-prefix"), ("member remove no\t", b"node-1"),
                       ("backup restore -tim\t", b"-time"), ("snapshot inspect hom\t.", b"home/."),
                       ("backup history o:1/\t", b"o:1/p=2")):
        prompt.completes(keys, word)
    if name != "zsh":  # which also leaves the backslash of the next escape, as it does for files
        prompt.completes("get n/\t", b"n/x")
    (story.directory / "redirected").touch()
    prompt.completes("put k - <redi\t", b"-")
    expect(not (story.directory / "x").exists())

    other = story.server().start()
    other.put("elsewhere", "1")
    subprocess.run([CLI, "context", "save", "staging", "-addr", other.address], env=environment_of(story), check=True)
    for keys in f"get -addr {other.address} el\t", f"--addr={other.address} get el\t", "get -context st\tel\t":
        prompt.completes(keys, b"elsewhere")


@test
def completes_in_bash(story):
    completes_in(story, "bash")


@test
def completes_in_zsh(story):
    completes_in(story, "zsh")


@test
def completes_in_fish(story):
    completes_in(story, "fish")


def offers(story, line, **variables):
    """On a terminal, where a prompt would show. `files` stands for the shell's own completion."""
    status, shown = Terminal(story, CLI, "__complete", "fish", "phalanx", *line.split(" "), **variables).finish()
    expect(status == 0 and shown.split("\0")[0] in ("", "files", "folders", "words"), line, status, shown)
    return ["files"] if shown == "files\0" else [field.split("\t")[0] for field in shown.split("\0")[1:-1]]


def expect_offers(story, line, wanted, **variables):
    """A busy machine may need more than one Tab."""
    expect(any(offers(story, line, **variables) == wanted for _ in range(5)), line, offers(story, line, **variables))


@test
def offers_what_fits_the_place(story):
    sh = Shell(story.server().start().address)
    folders.fill(sh, [b"a", b"a/b", b"-k", b"nul\0", *(b"many/%05d" % number for number in range(3000)), b"many/z"])
    keys = ["a", "a/", "many/"]
    for line, wanted in {
        "member remove ": ["node-1"], "member add ": [], "member promote ": [], "member replace node-1 ": [],
        "member re": ["remove", "replace"], "defrag node-1 ": ["node-1"], "help backup re": ["restore"],
        "backup restore -t": ["-tls-cert", "-tls-key", "-tls-ca", "-tls-name", "-timeout", "-time"],
        "backup st": ["status"], "get --con": ["--context", "--consistency"], "get -o=": ["-o=text", "-o=json"],
        "get ": keys, "del -prefix ": keys, "put a ": [], "get -hex ": [], "get -rev ": [], "push . ": keys,
        "role grant r ": ["read", "write", "readwrite"], "role grant r read ": keys, "get -addr $THERE ": keys,
        "cp ": keys, "cp a ": keys, "mv a ": keys, "diff -check ": keys, "diff a ": keys, "undo -prefix ": keys,
        "env ": keys, "env a ": keys, "env a -- ": ["files"],
        "push ": ["files"], "get -tls-ca ": ["files"], "lock name -- ./job ": ["files"],
    }.items():
        expect_offers(story, line, wanted, PHALANX_ADDR=sh.address, THERE=sh.address)
    many = next(filter(None, (offers(story, "get many/", PHALANX_ADDR=sh.address) for _ in range(5))))
    expect(len(many) < 1010 and many[-1] == "many/z", "a cut list must not seem to share more than all keys", many[-5:])


@test
def offers_keys_of_a_distant_server_with_tls(story):
    server = launch(story.server(CLUSTER_KEY=OLD))
    folders.fill(folders.User(server.address, PHALANX_CLUSTER_KEY=OLD), [b"far"])
    links = Links()
    story.at_end(links.end)
    address = f"127.0.0.1:{links.lead_to('server', server.address.split(':')[1], source='client')}"
    links.slow(["client"], ["server"], 270)  # the proxy does not delay the TCP handshake, so this stands for 200 ms
    wait_until(lambda: offers(story, "get ", PHALANX_ADDR=address, PHALANX_CLUSTER_KEY=OLD) == ["far"], 20, "the key")


@test
def never_prompts_and_gives_up_in_time(story):
    sh = Shell(story.server().start().address)
    folders.fill(sh, [b"teams/shop/a", b"teams/bank/a"])
    folders.enable_users(sh)
    expect_offers(story, f"get -addr {sh.address} -user shop:s teams/", ["teams/shop/"])
    contexts = story.directory / "home/.config/phalanx/contexts"
    contexts.mkdir(parents=True)
    (contexts / "asks").write_text(f"PHALANX_ADDR={sh.address}\nPHALANX_USER=shop\n")
    expect_offers(story, "context use ", ["asks"])
    with socket.create_server(("127.0.0.1", 0)) as silent:
        for flags in ("-context asks", f"-addr {sh.address} -user shop", f"-addr {sh.address}", "-context missing",
                      f"-addr 127.0.0.1:{silent.getsockname()[1]} -timeout 1m"):
            began = time.monotonic()
            expect(offers(story, f"get {flags} ") == [] and is_soon(time.monotonic() - began, 2), flags)


if __name__ == "__main__":
    main()
