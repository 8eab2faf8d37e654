"""A compaction that really removes origins, which go only in whole pages."""

from support.contents import call, revision_of
from support.pipeline import Pipeline, put
from support.story import expect

# A busy client fills a page with about 4000 revisions.
PAGE_REVISIONS = 4500


def fill_history(client, **metadata):
    """Writes so many revisions of one key that the origins of all earlier ones lie in full pages."""
    stream = Pipeline(client, **metadata)
    for first in range(0, PAGE_REVISIONS, 500):
        stream.send(*(put(first + number, "heartbeat", b"") for number in range(500)))
        expect(all(response.code == 0 for response in stream.take(500).values()))
    stream.end()


def compact_all(client, **metadata):
    """Returns when the history up to a new revision is removed."""
    call(client, 'KV/Put key:"heartbeat"', **metadata)
    call(client, f"KV/Compact revision:{revision_of(client, **metadata)} physical:true", **metadata)
