#!/usr/bin/env python3
"""deploy.sh of docs/use.md, with mirrors that serve nothing. test/hosts runs it with nginx and HAProxy."""
import os
import subprocess

from support import expect, main, test
from support.background import Background
from support.mirrors import Site
from support.pages import DIE_WITH_US, blocks
from support.shell import ERROR, OK
from support.story import CLI, ROOT, wait_until

SCRIPT = next(text for _, name, text in blocks(ROOT / "docs/use.md") if name == "deploy.sh")
HOSTS = "web-1", "web-2", "web-3"


class Pipeline:
    def __init__(self, story):
        self.story, self.folder = story, story.directory
        site = Site(story)
        self.environment = {"HOME": str(self.folder), "PATH": f"{self.folder}:{os.environ['PATH']}"}
        (self.folder / "phalanx").symlink_to(os.path.abspath(CLI))
        (self.folder / "deploy.sh").write_text(SCRIPT)
        self.run(f"phalanx context save ci -addr {site.address}; mkdir nginx\n"
                 "git init -q; git config user.name ci; git config user.email ci@example.com")
        for host in HOSTS:
            Background(story, site.address, "mirror", "nginx/", host, "-report", "-rolling", "-hostname", host,
                       "-check", f"! grep -qs red {host}/site")
        wait_until(lambda: site.ok("mirrors", "-timeout", "60s").count(b"loaded") == len(HOSTS), 60, "the reports")
        self.commit("blue")

    def start(self, text):
        with open(self.folder / "job.log", "w") as log:
            job = subprocess.Popen([*DIE_WITH_US, "bash", "-ec", text], cwd=self.folder, env=self.environment,
                                   stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.story.at_end(lambda: (job.kill(), job.wait()))
        return job

    def output(self):
        return (self.folder / "job.log").read_text()

    def run(self, text, status=OK):
        expect(self.start(text).wait(120) == status, self.output())

    def commit(self, color):
        self.run(f"printf {color} >nginx/site; git add nginx; git commit -qm {color}")

    def colors(self):
        return {(self.folder / host / "site").read_text() for host in HOSTS}


@test
def a_folder_that_git_archives_without_files_deletes_nothing(story):
    pipeline = Pipeline(story)
    for _ in "the first deployment", "a rerun":
        pipeline.run("bash deploy.sh")
    pipeline.run("git rm -qr nginx; git update-index --add --cacheinfo 160000,$(git rev-parse HEAD),nginx\n"
                 "git commit -qm 'Use a submodule'")
    pipeline.run("bash deploy.sh", ERROR)
    expect("has no files" in pipeline.output() and pipeline.colors() == {"blue"}, pipeline.output())


@test
def a_bad_commit_stops_at_one_host_when_the_script_is_pasted_into_a_ci_step(story):
    pipeline = Pipeline(story)
    pipeline.run(SCRIPT)
    pipeline.commit("red")
    pipeline.run(SCRIPT, ERROR)
    expect(pipeline.output().count("not tried") == 2 and pipeline.colors() == {"blue"}, pipeline.output())
    pipeline.run("git revert --no-edit HEAD")
    pipeline.run(SCRIPT)


if __name__ == "__main__":
    main()
