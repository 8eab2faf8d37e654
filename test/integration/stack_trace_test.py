#!/usr/bin/env python3
"""A fatal signal logs a stack trace that addr2line resolves."""

import json
import signal
import subprocess

from support import expect, main, test
from support.story import IS_INSTRUMENTED, SERVER, NotApplicable


def output_of(*command):
    return subprocess.run(command, capture_output=True, text=True, check=False).stdout


@test
def each_fatal_signal_logs_the_stack_and_ends_the_process(story):
    if IS_INSTRUMENTED:
        raise NotApplicable("the sanitizer reports fatal signals")
    story.plans_crash = True
    for number in (signal.SIGSEGV, signal.SIGABRT, signal.SIGILL, signal.SIGFPE):
        server = story.server(LOG_FORMAT="json").launch(under=["prlimit", "--core=0"])
        server.wait_for_log('"msg":"serving"')
        expect(server.terminate(number) == -number, server.log())
        lines = [json.loads(line) for line in server.log().splitlines()]
        frames = [line for line in lines if line.get("module") == "phalanx-server"]
        expect(frames and all(frame["build_id"] for frame in frames), server.log())
    if frames[0]["build_id"] in output_of("readelf", "--notes", SERVER):  # else it is a launcher
        names = output_of("addr2line", "-fie", SERVER, *(frame["offset"] for frame in frames))
        expect("on_fault" in names.split(), names)


if __name__ == "__main__":
    main()
