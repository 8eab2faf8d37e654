"""The stored files of each release, which stored/record.py writes and stored_releases_test.py opens."""

import json
import shutil

from support.contents import contents
from support.proto import kv
from support.story import ROOT

FOLDER = ROOT / "test/integration/stored/releases"

# The last write of each recording. Repeating it must return the stored response.
LAST_PUT = {"key": "last", "value": "put", "request_id": (7, 1)}


def keys(client):
    return [f"{item.key.hex()} {item.value.hex()} {item.create_revision} {item.mod_revision} {item.version}"
            for item in client.scan_all()]


def _origins(client):
    changes = [kv.KeyChange(key=item.key, revision=item.mod_revision) for item in client.scan_all()]
    found = client.call("phalanx.v1.KVService/GetOrigins", kv.GetOriginsRequest(changes=changes), kv.GetOriginsResponse)
    return found.origins


def origins(client):
    return [f"{origin.time_ms} {origin.user.hex()} {origin.address} {origin.cause}" for origin in _origins(client)]


def messages(client):
    return [origin.message.hex() for origin in _origins(client)]


def retry(client):
    return [str(client.put(**LAST_PUT).revision)]


# What a server shows of its store, as lines. A recording has the views that its release could serve.
VIEWS = {"keys": keys, "history": contents, "origins": origins, "messages": messages, "retry": retry}


def version_of(name):
    return tuple(map(int, name.split(".")[:2]))


def names():
    return sorted((path.name.removesuffix(".tar.xz") for path in FOLDER.glob("*.tar.xz")), key=version_of)


def unpack(story, release):
    """Returns the folder with the release's files."""
    folder = story.directory / release
    shutil.unpack_archive(FOLDER / f"{release}.tar.xz", folder)
    return folder


def recorded(path):
    """The views of the store that `path` holds."""
    return json.loads(path.read_text())
