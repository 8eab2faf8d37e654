"""A secure cluster, and the people who use it through the command line."""

from support import keyed
from support.client import Client
from support.shell import Shell, run
from support.story import expect

import grpc


class Person(Shell):
    """Commands with one person's variables and saved contexts."""

    def __init__(self, home, **variables):
        super().__init__(variables.get("PHALANX_ADDR"))
        self.variables = {"XDG_CONFIG_HOME": str(home), **variables}

    def __call__(self, *arguments, stdin=b""):
        return run(*arguments, stdin=stdin, **self.variables)


class Team:
    """`root` holds the cluster key. Authentication is enabled unless `has_auth` is false."""

    def __init__(self, story, size=1, has_auth=True, **settings):
        self.story = story
        settings = {"CLUSTER_KEY": keyed.OLD, "BCRYPT_COST": 4, **settings}
        if size > 1:
            self.nodes = keyed.Nodes(story, size, **settings).start()
        else:
            self.nodes = [keyed.launch(story.server(**settings))]
            keyed.wait_until_ready(self.nodes[0])
        self.root = Person(story.directory / "root", PHALANX_CLUSTER_KEY=keyed.OLD,
                           PHALANX_ADDR=",".join(node.address for node in self.nodes))
        if has_auth:
            for step in "user add root -no-password", "user grant root root", "auth enable":
                done = self.root(*step.split(), "-timeout", "60s")
                expect(done[0] == 0, step, done)

    def invite(self, name, *flags):
        """The invited person, who has saved the invitation as a context."""
        guest = Person(self.story.directory / f"home-{name}")
        guest.ok("context", "save", "work", stdin=self.root.ok("invite", name, *flags, "-timeout", "60s"))
        guest.ok("context", "use", "work")
        return guest

    def issue_files(self, name):
        """The paths of the CA, of a new certificate for this user, and of its key."""
        folder = self.story.directory / "certs"
        expect(self.root("cert", name, "-dir", folder)[0] == 0)
        return [folder / file for file in ("ca.pem", f"{name}.pem", f"{name}.key")]

    def connect(self, name, node):
        ca, cert, key = (file.read_bytes() for file in self.issue_files(name))
        client = Client(node.address, grpc.ssl_channel_credentials(ca, key, cert), "phalanx.internal")
        self.story.at_end(client.close)
        return client
