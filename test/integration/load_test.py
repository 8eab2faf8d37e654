#!/usr/bin/env python3
"""What a node shows of its clients: why calls fail, which keys they ask for, who asks; and its log."""

import json

from support import expect, main, test
from support.client import CallFailed
from support.scene import ask
from support.story import wait_until
from support.watch import Watch

PUT = "phalanx.v1.KVService/Put"
REASON = "prev_revision: the key's modification revision does not match"


def status_of(node):
    return json.loads(node.http("/debug/status")[1])


def wait_load(node, condition, what, writer=None):
    """What the node says of its clients, once condition(load) holds. A node looks at some calls only,
    so the writer goes on until then."""
    def looked():
        for number in range(50 if writer else 0):
            writer.put(f"/jobs/mail/{number}", b"v")
        load = status_of(node)["load"]
        return load if condition(load) else None
    return wait_until(looked, 60, what)


@test
def says_why_calls_fail(story):
    node = story.server().start()
    client = node.client()
    client.put("key", b"v")
    for _ in range(5):
        try:
            client.put("key", b"v", prev_revision=1000)
            expect(False, "it took effect")
        except CallFailed:
            pass
    load = wait_load(node, lambda load: any(error["recent"] == 5 for error in load["errors"]),
                     "five errors")
    [error] = [error for error in load["errors"] if error["recent"] == 5]
    expect((error["method"], error["code"], error["total"]) == (PUT, "FAILED_PRECONDITION", 5), error)
    expect(error["reason"] == REASON, error)
    expect(f'phalanx_grpc_server_failures_total{{method="{PUT}",code="FAILED_PRECONDITION",'
           f'reason="{REASON}"}} 5\n' in node.http("/metrics")[1])


@test
def counts_what_it_cannot_serve(story):
    """A node that waits for two others has no leader."""
    node = story.server(PEERS="a,b,c", NODE_ID="a").launch()
    wait_until(node.is_serving, 60, "that it serves")
    client = node.client()

    def is_counted():
        try:
            client.put("key", b"v", timeout=0.5)
            expect(False, "it took effect")
        except CallFailed:
            pass
        status = status_of(node)
        return status["rates"]["errors_per_s"] > 0 and (PUT, "UNAVAILABLE") in [
            (error["method"], error["code"]) for error in status["load"]["errors"]]
    wait_until(is_counted, 60, "errors a second, and what they are")


@test
def shows_who_asks_for_what(story):
    node = story.server(DEBUG_KEYS="on").start()
    load = wait_load(node, lambda load: load["writes"] and load["clients"], "the load", node.client())
    expect(load["writes"][0]["prefix"] == "/jobs/mail/" and load["writes"][0]["per_s"] > 0, load)
    expect([row["address"] for row in load["clients"]] == ["127.0.0.1"], load)
    expect(load["clients"][0]["per_s"] > 0 and load["clients"][0]["bytes_per_s"] > 0, load)
    wait_load(node, lambda load: PUT in [call["method"] for call in load["calls"]],
              "how often puts come", node.client())


@test
def counts_the_streams_of_a_client(story):
    node = story.server().start()
    client = node.client()
    wait_load(node, lambda load: load["clients"], "the client", client)
    watches = [Watch(client, "key") for _ in range(3)]
    wait_load(node, lambda load: load["clients"][0]["streams"] == 3, "three streams")
    for watch in watches:
        watch.cancel()
    wait_load(node, lambda load: load["clients"][0]["streams"] == 0, "that they are over")


@test
def names_no_keys_unless_they_may_be_seen(story):
    """The load shows, and the names do not."""
    for settings in ({}, {"DEBUG_KEYS": "on"}):
        node = story.server(**settings).start()
        client = node.client()
        wait_load(node, lambda load: load["writes"], "the load", client)
        if settings:
            for step in ('Auth/UserAdd name:"root" password:"r"', 'Auth/RoleAdd name:"root"',
                         'Auth/UserGrantRole user:"root" role:"root"', "Auth/AuthEnable"):
                expect(ask(client, step).startswith("header"), step)
        load = status_of(node)["load"]
        expect({row["prefix"] for row in load["writes"]} == {None}, load)
        expect("jobs" not in node.http("/debug/status")[1])


@test
def shows_the_last_lines_of_its_log(story):
    node = story.server().start()
    lines = json.loads(node.http("/debug/log")[1])["lines"]
    texts = [line["text"] for line in lines]
    expect(any(text.startswith("serving") for text in texts), texts)
    expect([line["id"] for line in lines] == sorted({line["id"] for line in lines}), lines)
    for text in texts:
        expect(text.split()[0] in node.log(), text)
    after = json.loads(node.http(f"/debug/log?after={lines[0]['id']}")[1])["lines"]
    expect(after[:len(lines) - 1] == lines[1:], after)
    errors = json.loads(node.http("/debug/log?level=error")[1])["lines"]
    expect(all(line["level"] == "error" for line in errors), errors)
    for wrong in ("level=loud", "after=-1", "after=x", "after=99999999999999999999999"):
        expect(node.http(f"/debug/log?{wrong}")[0] == 400, wrong)


if __name__ == "__main__":
    main()
