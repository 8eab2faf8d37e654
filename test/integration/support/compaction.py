"""A compaction that really removes origins, which go only in whole pages."""

from support.contents import call, revision_of
from support.pipeline import Pipeline, put
from support.story import expect

# A busy client fills a page with about 4000 revisions.
PAGE_REVISIONS = 4500


def fill_history(client, count=PAGE_REVISIONS, key_count=1, value=b""):
    """By default, writes so many revisions that the origins of all earlier ones lie in full pages."""
    stream = Pipeline(client)
    for first in range(0, count, 500):
        stream.send(*(put(number, f"heartbeat/{number % key_count}", value) for number in range(first, first + 500)))
        expect(all(response.code == 0 for response in stream.take(500).values()))
    stream.end()


def compact_all(client):
    """Returns when the history up to a new revision is removed."""
    call(client, 'KV/Put key:"heartbeat/0"')
    call(client, f"KV/Compact revision:{revision_of(client)} physical:true")
