"""Servers for the cases of `phalanx dashboard -edit`."""

from support.browser import find_browser
from support.cluster import STEADY
from support.data_tab import DataTab, start_dashboard
from support.keyed import OLD, Nodes
from support.shell import OK, run
from support.story import expect

MARKUP = '<img src="x" class="evil">'
COLLEAGUE = "<i class=evil>ops"

# The next write is applied, and its response is lost.
LOSE_A_RESPONSE = """((real) => {
    window.fetch = async (url, options) => {
        const response = await real(url, options);
        if (!/^edit.(commit|rollback)/.test(url)) return response;
        window.fetch = real;
        throw new TypeError('lost');
    };
})(fetch)"""


class SecureCluster:
    """Three nodes with a cluster key and users. `deploy` may write shop/ and read shared/."""

    def __init__(self, story):
        find_browser()
        self.story = story
        self.nodes = Nodes(story, 3, CLUSTER_KEY=OLD, BCRYPT_COST=4, **STEADY).start()
        for words in ("user add root -no-password", "user grant root root", "role add shop",
                      "role grant shop readwrite shop/ -prefix", "role grant shop read shared/ -prefix",
                      "user add deploy:d", "user grant deploy shop", f"user|add|{COLLEAGUE}:o",
                      f"user|grant|{COLLEAGUE}|shop", "put shared/motd hello", "put secret/token 1", "auth enable"):
            self.ok(*words.split("|" if "|" in words else " "))

    def run(self, *words):
        return run(*words, "-timeout", "60s", PHALANX_ADDR=self.nodes[0].address, PHALANX_CLUSTER_KEY=OLD)

    def ok(self, *words):
        status, out, err = self.run(*words)
        expect(status == OK, words, err)
        return out.decode()

    def as_colleague(self, *words):
        self.ok(*words, "-user", f"{COLLEAGUE}:o")

    def start_dashboard(self):
        return start_dashboard(self.story, self.nodes[1].address, "-edit", "-user", "deploy:d", PHALANX_CLUSTER_KEY=OLD)

    def open_tab(self, **options):
        return DataTab(self.story, self.start_dashboard().url, **options)


def open_alone(story, **options):
    find_browser()
    server = story.server().start()
    return server, DataTab(story, start_dashboard(story, server.address, "-edit").url, **options)
