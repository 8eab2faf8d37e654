"""One of each command that keeps running, as an ordinary user of a cluster with authentication."""

import signal

from support.background import Background
from support.mirrors import wait_for_files
from support.story import expect, wait_until

PASSWORD = "secret"
RIGHTS = "app", "readwrite", "", "-prefix", "-all"
JOB = "--", "sh", "-c", "echo running; sleep 1000"
REPORT = ".phalanx-mirrors/c/host"

# Each command, and what it prints once it works.
COMMANDS = {
    "holder": ("running", "lock", "job", "-ttl", "{lock_ttl}", *JOB),
    "waiter": ("waiting", "lock", "job", "-ttl", "{lock_ttl}", "-wait", "1h", *JOB),
    "observer": ("before", "elect", "e"),
    "register": ("running", "register", "web", "a", "-ttl", "30s", *JOB),
    "mirror": ("has revision", "mirror", "c/", "out", "-report", "-hostname", "host"),
    "watch": ("before", "watch", "c/a", "-from", "1"),
    "keep-alive": ("renewed", "lease", "keep-alive", "{lease}"),
    "push": ("waiting for hosts", "push", "site", "p/", "-wait", "1h", "-hosts", "late"),
    "import": (" keys", "import", "-follow", "-replace", "-addr", "{target}", "-source", "{addresses}",
               "-source-user", "{user}"),
}


class Admin:
    """The CLI as root. `environment` may have TLS settings."""

    def __init__(self, story, address, **environment):
        self.story, self.address, self.environment = story, address, environment

    def __call__(self, *words, **options):
        done = self.story.cli(*words, "-addr", self.address, "-timeout", "60s", **options, **self.environment)
        expect(done.status == 0, words, done)
        return done.out

    def has(self, key):
        return self("scan", key) != ""

    def enable_authentication(self, *users):
        self("user", "add", "root:root")
        self("user", "grant", "root", "root")
        for user in users:
            self("user", "add", f"{user}:{PASSWORD}")
            self("role", "add", user)
            self("role", "grant", user, *RIGHTS[1:])
            self("user", "grant", user, user)
        self("auth", "enable")
        self.environment["PHALANX_USER"] = "root:root"
        return self


class Unattended(dict):
    """The running commands, by name. They log in by a context, or present the certificate of `tls`."""

    def __init__(self, story, root, addresses, lock_ttl="30s", tls=None, target=None):
        super().__init__()
        self.story, self.root, self.addresses = story, root, addresses
        self.target = target or Admin(story, story.server().start().address)
        self.environment = tls or {"XDG_CONFIG_HOME": str(story.directory), "PHALANX_CONTEXT": "app"}
        if not tls:
            self.save_password(PASSWORD)
        for key in "c/a", "e/1":
            root("put", key, "before")
        (story.directory / "site").mkdir()
        (story.directory / "site/file").write_text("pushed")
        values = {"lock_ttl": lock_ttl, "addresses": addresses, "target": self.target.address,
                  "user": f"app:{PASSWORD}", "lease": root("lease", "grant", "45s").split()[1]}
        for name, (sign, *words) in COMMANDS.items():
            words = words[:-2] if tls and name == "import" else words
            self[name] = self.start(*(word.format(**values) for word in words)).wait_for(sign)
        wait_until(lambda: root.has("web") and root.has(REPORT), 60, "the registration and the report")

    def start(self, *words):
        return Background(self.story, self.addresses, *words, **self.environment)

    def save_password(self, password):
        saved = self.story.cli("context", "save", "app", "-addr", self.addresses, "-user", f"app:{password}",
                               XDG_CONFIG_HOME=str(self.story.directory))
        expect(saved.status == 0, saved)

    def outputs(self):
        return {name: (command.poll(), command.output()) for name, command in self.items()}

    def expect_exits(self, *names):
        """These commands fail with a message, and are no longer checked."""
        for name in names:
            command = self.pop(name)
            expect(command.wait(60) == 1 and "phalanx: " in command.output(), name, command.output())

    def expect_all_work(self):
        """Each command reacts to a change. That ends some of them."""
        expect(all(command.poll() is None for command in self.values()), self.outputs())
        for key in "c/a", "e/1":
            self.root("put", key, "after")
        for name in self:
            try:
                getattr(self, f"_check_{name.replace('-', '_')}")(self[name])
            except BaseException:
                print(name, "does not work:", self.outputs())
                raise

    def _check_holder(self, holder):
        expect("waiter" not in self or "running" not in self["waiter"].output(), "the lock is held twice")
        self.root("delete", self.root("locks", "job", "-o", "json").split('"key":"')[1].split('"')[0])
        expect(holder.wait(60) != 0 and "another client may hold the lock" in holder.output())

    def _check_waiter(self, waiter):
        waiter.wait_for("running")

    def _check_observer(self, observer):
        observer.wait_for("\nafter\n")

    def _check_register(self, _):
        wait_until(lambda: self.root.has("web"), 60, "the registration")
        self.root("delete", "web")
        wait_until(lambda: self.root.has("web"), 30, "that the key is put again")

    def _check_mirror(self, mirror):
        wait_for_files(self.story.directory / "out", {"a": "after"})
        wait_until(lambda: self.root.has(REPORT), 60, "the report")
        expect("is not the one" not in mirror.output())

    def _check_watch(self, watch):
        output = watch.wait_for("\tafter\n").output()
        expect(output.count("\tbefore\n") == output.count("\tafter\n") == 1)

    def _check_keep_alive(self, keep_alive):
        count = keep_alive.output().count("renewed")
        wait_until(lambda: keep_alive.output().count("renewed") > count, 60, "a renewal")

    def _check_push(self, push):
        self.start("mirror", "p/", "late", "-report", "-hostname", "late", "-addr", self.root.address)
        expect(push.wait(60) == 0)

    def _check_import(self, follower):
        wait_until(lambda: self.target("get", "c/a") == "after", 60, "the copy")
        follower.send_signal(signal.SIGINT)
        expect(follower.wait(60) == 0 and "level with the source" in follower.output())
