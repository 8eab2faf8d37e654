#!/usr/bin/env python3
"""phalanx-etcd compacts as rarely as etcd. The unit tests of the replica cover the intervals themselves."""

import time

from support import expect, main, test
from support.as_etcd import Node, b64
from support.story import wait_until

NATIVE_INTERVAL_S = 10


@test
def old_revisions_stay_until_the_state_nears_its_quota(story):
    node = Node(story, "--auto-compaction-mode=revision", "--auto-compaction-retention=10",
                f"--quota-backend-bytes={16 << 20}")

    def is_readable(revision):
        response = node.call("kv/range", {"key": b64("k"), "revision": revision})
        expect("kvs" in response or "compacted" in response["message"], response)
        return "kvs" in response

    first = min(node.put("k", "v") for _ in range(30))
    time.sleep(NATIVE_INTERVAL_S + 2)
    expect(is_readable(first), "a paged list would have lost its revision")
    last = max(node.put("k", "v" * 100_000) for _ in range(130))
    wait_until(lambda: not is_readable(first), 30, "a compaction")
    expect(is_readable(last - 10))


if __name__ == "__main__":
    main()
