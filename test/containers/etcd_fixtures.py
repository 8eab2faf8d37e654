"""Testcontainers for Go and Node.js start the image for etcd's users, and real etcd as the control."""

import os
import shutil

from engine import run
from etcd_stages import HERE, STAND_IN, Host
from image import ETCD_IMAGE
from support.story import ROOT, Story


def etcd_testcontainers(story: Story) -> None:
    folder = shutil.copytree(HERE / "testcontainers", story.directory / "fixtures")
    run(ROOT / "scripts/setup.sh", "node")
    run("npm", "ci", "--no-audit", "--no-fund", "--ignore-scripts", cwd=folder)
    run(run(ROOT / "test/foreign/tools.sh", "go").strip() + "/go", "build", "-o", "fixture", cwd=folder, timeout=3600)
    host = Host(story, "3.7.5")
    # Ryuk, which removes leftover containers, would need a registry.
    environment = {**os.environ, "TESTCONTAINERS_RYUK_DISABLED": "true"}
    for flag in host.docker.client[1:]:
        environment.update(DOCKER_HOST=flag.removeprefix("--host="), TESTCONTAINERS_HOST_OVERRIDE="127.0.0.1")
    for image in (f"{STAND_IN}:etcd", ETCD_IMAGE):
        story.say(image)
        run("node", folder / "fixture.mjs", image, env=environment)
        run(folder / "fixture", image, env=environment)
