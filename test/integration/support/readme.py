"""The README's examples that need a scene: a running node, a past, or hosts."""

import re

from support.pages import COMMAND_S, PYTHON, Session, blocks, steps_of
from support.story import ROOT, Story, wait_until

# Times, addresses and revisions differ between runs, and so does the host that goes first.
VARYING = re.compile(r"\d{4}-\d\d-\d\dT[\d:.]+Z|(?<=@)[\d.]+|(?<=revision )\d+|^\d+(?=\t)|(?<=web-)\d", re.MULTILINE)

# It needs a number as its TIMEOUT. On a host, it serves PORT. Elsewhere, it only saves its variables.
PROGRAM = f"""#!/bin/sh
[ "$TIMEOUT" -ge 0 ] 2>/dev/null || exit 1
[ -z "$PORT" ] || exec '{PYTHON}' -m http.server -b 127.0.0.1 "$PORT" >/dev/null 2>&1
printf %s "$TIMEOUT $DB_PASSWORD" >variables
"""

KEYS = """phalanx put shop/staging/settings/TIMEOUT 30 && phalanx put shop/staging/secrets/DB_PASSWORD of-staging &&
phalanx put shop/prod/settings/TIMEOUT 30 && phalanx put shop/prod/secrets/DB_PASSWORD of-production
"""


def example(name: str) -> str:
    """The block that has this word after its language."""
    [text] = [text for _, word, text in blocks(ROOT / "README.md") if word == name]
    return text


class Shop:
    """A secure node with the folders of docs/use.md, and a root shell that has the program ./shop."""

    def __init__(self, story: Story, **settings: object) -> None:
        key = story.cli("keygen").out.strip()
        server = story.server(CLUSTER_KEY=key, **settings)
        server.launch()
        wait_until(server.is_serving, COMMAND_S, "that the server listens")
        self.session = Session(story, environment={"PHALANX_ADDR": server.address, "PHALANX_CLUSTER_KEY": key})
        self.session.run_block("phalanx user add root -no-password -timeout 60s && phalanx user grant root root\n")
        self.session.run_block("phalanx auth enable && " + KEYS)
        program = self.session.directory / "shop"
        program.write_text(PROGRAM)
        program.chmod(0o755)
        (self.session.directory / "health").touch()  # the page that the examples check

    @staticmethod
    def steps(name: str) -> list[tuple[str, str]]:
        return [(command, VARYING.sub("...", output)) for command, output in steps_of(example(name))]

    def run(self, *steps: tuple[str, str]) -> None:
        for command, output in steps:
            self.session.run_step(command, output)

    def start_host(self, name: str, command: str) -> None:
        """Runs a command of `run` as the host web-N, with a short soak, until its program works."""
        port = self.session.here(f":818{name[-1]}")[1:]
        command = command.split("#")[0].strip().replace(" -- ", f" -hostname {name} -soak 1s -- ")
        self.session.run_block(f"PORT={port} {command} >{name}.log 2>&1 &\n")
        self.session.run_block(f"until phalanx mirrors shop/prod/settings -hosts {name}; do sleep 0.2; done\n")

    def variables(self) -> str:
        """TIMEOUT and DB_PASSWORD, as ./shop got them outside of a host."""
        return (self.session.directory / "variables").read_text()
