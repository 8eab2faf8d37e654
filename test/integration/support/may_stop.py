"""Runs `phalanx ok-to-stop`, with a timeout that is long enough for a busy machine."""

from support import expect


def ok_to_stop(story, node, *words, **environment):
    return story.cli("ok-to-stop", *words, "-addr", node.address, "-timeout", "60s", **environment)


def expect_yes(story, node, *words, **environment):
    """The command waits until the members have run for an election timeout, and says so on stderr."""
    done = ok_to_stop(story, node, *words, "-wait", "2m", **environment)
    expect(done.status == 0 and "can stop" in done.out, done)
    return done.out
