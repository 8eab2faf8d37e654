#!/usr/bin/env python3
"""The CLI warns before its client certificate expires."""
import os
import shutil
import time

from support import expect, main, test
from support.background import Background
from support.issuer import Issuer
from support.keyed import launch
from support.preload import preloading

DAY_S = 24 * 60 * 60
WARNING = "phalanx: warning: the client certificate app.pem expires at "

# The wall clock is ahead by as many days as the file `days` has bytes.
SHIFTED_CLOCK = """
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t clock, struct timespec *time) {
    struct stat days;
    int result = syscall(SYS_clock_gettime, clock, time);
    if (clock == CLOCK_REALTIME && stat("days", &days) == 0)
        time->tv_sec += days.st_size * 86400;
    return result;
}
"""


class Client:
    def __init__(self, story):
        self.story, self.issuer = story, Issuer(story.directory, "ca")
        node = self.issuer.issue("node")
        self.address = launch(story.server(TLS_CERT=node.cert, TLS_KEY=node.key, TLS_CA=self.issuer.ca)).address
        self.environment = {"PHALANX_TLS_CA": str(self.issuer.ca), "PHALANX_TLS_CERT": "app.pem",
                            "PHALANX_TLS_KEY": "app.key"}

    def install(self, lifetime_days, days_left):
        dates = [time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + days * DAY_S))
                 for days in (days_left - lifetime_days, days_left)]
        for source, name in zip(self.issuer.issue("app", dates=dates), ("app.pem", "app.key"), strict=True):
            os.replace(shutil.copy(source, self.story.directory / "new"), self.story.directory / name)

    def start(self, *words, **environment):
        return Background(self.story, self.address, *words, "-timeout", "60s", **self.environment, **environment)

    def run(self, *words):
        files = {name: str(self.story.directory / path) for name, path in self.environment.items()}
        return self.story.cli(*words, PHALANX_ADDR=self.address, **files)


@test
def warns_in_the_last_month_or_tenth_whichever_is_shorter(story):
    client = Client(story)
    for lifetime_days, days_left, warns in (365, 31, False), (365, 29, True), (20, 2.1, False), (20, 1.9, True):
        client.install(lifetime_days, days_left)
        done = client.run("put", "k", "v", "-timeout", "60s")
        expect(done.status == 0 and done.out.startswith("revision") and done.out.count("\n") == 1, done)
        expect(done.err.count("\n") == done.err.count("app.pem expires at") == warns, lifetime_days, days_left, done)
    (story.directory / "site").mkdir()
    (story.directory / "site/a").write_text("1")
    for words in (("health", "-strict", "-timeout", "60s"), ("push", story.directory / "site", "c/"),
                  ("mirror", "c/", story.directory / "out", "-once"), ("lock", "job", "--", "true")):
        done = client.run(*words)
        expect(done.status == 0 and done.err.count("expires at") == 1 and "expires" not in done.out, words, done)


@test
def a_running_command_warns_daily_until_the_file_is_renewed(story):
    client = Client(story)
    client.install(365, 31.5)
    clock = {name: str(value) for name, value in preloading(story, SHIFTED_CLOCK).items()}
    mirror = client.start("mirror", "c/", "out", **clock).wait_for("has revision")

    def warnings_on_day(number):
        (story.directory / "days").write_text("." * number)
        time.sleep(4)  # the command looks every second
        return mirror.output().count(WARNING)

    expect([warnings_on_day(day) for day in (1, 2, 2, 3)] == [0, 1, 1, 2], mirror.output())
    client.install(365, 364)
    time.sleep(4)
    expect(warnings_on_day(5) == 2 and mirror.poll() is None, mirror.output())


if __name__ == "__main__":
    main()
