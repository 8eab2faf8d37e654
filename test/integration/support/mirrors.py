"""What the tests of `phalanx mirror` share."""

from support.cluster import reserve_port
from support.shell import OK, Shell
from support.story import expect, wait_until

# With this many keys, a mirror applies single changes and does not read the whole prefix.
FILLER = {f"filler/{number}": "x" for number in range(110)}


def files_in(folder):
    try:
        return {str(path.relative_to(folder)): path.read_text() for path in folder.rglob("[!.]*") if path.is_file()}
    except (FileNotFoundError, NotADirectoryError, IsADirectoryError):  # the mirror is at work
        return None


def wait_for_files(folder, files):
    wait_until(lambda: files_in(folder) == files, 30, f"the files {sorted(files.items() - FILLER.items())}")


def write(sh, *operations):
    return sh.json("txn", "then", *operations, "-timeout", "60s")["revision"]


class Site(Shell):
    """One address, whose cluster can be lost and restored."""

    def __init__(self, story):
        super().__init__(f"127.0.0.1:{reserve_port(story)}")
        self.story = story
        self.server = story.server(GRPC_ADDR=self.address).start()

    def save(self, name):
        self.ok("snapshot", "save", str(self.story.directory / name), "-timeout", "60s")

    def replace(self, snapshot=None, *flags):
        self.server.kill()
        self.server = self.story.server(GRPC_ADDR=self.address)
        if snapshot:
            done = self("snapshot", "restore", str(self.story.directory / snapshot), *(flags or ["-no-bump"]),
                        "-data-dir", str(self.server.data_dir))
            expect(done[0] == OK, done)
        self.server.start()
