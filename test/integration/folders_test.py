#!/usr/bin/env python3
"""Scan with a delimiter, over gRPC. test/unit/kv/scan_test.c has the rules."""

from support import expect, main, test


@test
def a_follower_lists_a_folder_page_by_page(story):
    cluster = story.cluster(3).start()
    leader = cluster.leader()
    client = next(node for node in cluster.nodes.values() if node is not leader).client()
    for key in ("app", "app/a/1", "app/a/2", "app/b", "app/c/1", "other"):
        client.put(key, b"12345")
    options = {"prefix": b"app/", "delimiter": b"/", "keys_only": True, "limit": 2}
    page = client.scan(**options)
    expect(page.folders == [b"app/a/"] and page.more, page)
    expect([(item.key, item.value, item.value_size) for item in page.items] == [(b"app/b", b"", 5)], page)
    page = client.scan(page.next, **options)
    expect(page.folders == [b"app/c/"] and not page.items and not page.more, page)


if __name__ == "__main__":
    main()
