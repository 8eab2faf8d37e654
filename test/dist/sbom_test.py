"""The release archive's bill of materials and license notices. Run by run.sh.

Grype scans without a network, so its database has made-up advisories for real product names."""

import contextlib
import json
import os
import pathlib
import re
import sqlite3
import subprocess

from support import expect, main, test
from support.network import enter
from support.story import SERVER

DOC = pathlib.Path(SERVER).parents[1] / "share/doc/phalanx"
COMPONENTS = {entry["name"]: entry for entry in json.loads((DOC / "sbom.cdx.json").read_text())["components"]}

# The component, and the vendor, product and target software as advisories spell them.
PRODUCTS = [("glibc", "gnu", "glibc", ""), ("libgrpc", "grpc", "grpc", ""), ("openssl", "openssl", "openssl", ""),
            ("libcurl", "haxx", "curl", ""), ("libcurl", "haxx", "libcurl", ""), ("krb5", "mit", "kerberos_5", ""),
            ("civetweb", "civetweb_project", "civetweb", ""), ("llhttp", "llhttp", "llhttp", "node.js")]

# `grype db import` adds the other tables and columns.
SCHEMA = """
CREATE TABLE db_metadata (build_timestamp datetime NOT NULL, model integer NOT NULL, revision integer NOT NULL,
                          addition integer NOT NULL);
INSERT INTO db_metadata VALUES (datetime(), 6, 1, 4);
"""


def grype(story, *words):
    settings = {"HOME": story.directory, "GRYPE_DB_CACHE_DIR": story.directory, "GRYPE_DB_AUTO_UPDATE": "false",
                "GRYPE_CHECK_FOR_APP_UPDATE": "false", "GRYPE_DB_VALIDATE_BY_HASH_ON_START": "false"}
    done = subprocess.run([os.environ["GRYPE"], *words], env=settings, capture_output=True, text=True, check=False)
    expect(done.returncode == 0, done)
    return done.stdout


class Database:
    def __init__(self, story):
        with contextlib.closing(sqlite3.connect(story.directory / "empty.db")) as empty:
            empty.executescript(SCHEMA)
        grype(story, "db", "import", story.directory / "empty.db")
        self.connection = sqlite3.connect(story.directory / "6/vulnerability.db", isolation_level=None)
        story.at_end(self.connection.close)
        self.insert("providers", id="nvd")

    def insert(self, table, **row):
        statement = f"INSERT INTO {table} ({','.join(row)}) VALUES ({','.join('?' * len(row))})"
        return self.connection.execute(statement, list(row.values())).lastrowid

    def add_advisory(self, name, versions, table, **subject):
        advisory = self.insert("vulnerability_handles", name=name, status="active", provider_id="nvd",
                               blob_id=self.insert("blobs", value=json.dumps({"id": name})))
        ranges = json.dumps({"ranges": [{"version": {"constraint": versions}}]})
        self.insert(table, vulnerability_id=advisory, blob_id=self.insert("blobs", value=ranges), **subject)


@test
def grype_reports_open_advisories_and_no_fixed_ones(story):
    database, wanted = Database(story), {("uplot", "open-uplot")}
    for name, vendor, product, target in PRODUCTS:
        cpe = database.insert("cpes", part="a", vendor=vendor, product=product, target_software=target)
        version = COMPONENTS[name]["version"]
        database.add_advisory(f"open-{product}", f"<= {version}", "affected_cpe_handles", cpe_id=cpe)
        database.add_advisory(f"fixed-{product}", f"< {version}", "affected_cpe_handles", cpe_id=cpe)
        wanted.add((name, f"open-{product}"))
    database.add_advisory("open-uplot", "> 1", "affected_package_handles",
                          package_id=database.insert("packages", ecosystem="npm", name="uplot"))
    matches = json.loads(grype(story, f"sbom:{DOC}/sbom.cdx.json", "--output=json"))["matches"]
    found = {(match["artifact"]["name"], match["vulnerability"]["id"]) for match in matches}
    expect(found == wanted, "missed:", wanted - found, "wrongly reported:", found - wanted)


@test
def the_advisories_name_each_component_that_no_scanner_matches(_):
    advisories = (DOC / "ADVISORIES.md").read_text()
    for name, entry in COMPONENTS.items():
        expect("cpe" in entry or entry.get("purl", "").startswith("pkg:npm/") or f"`{name}`" in advisories, name)


@test
def the_notices_have_copyrights_and_sources(_):
    licenses = DOC / "licenses"
    expect(re.search(r"(?s)Symas Corp.*Permission to use.*OF THIS SOFTWARE", (licenses / "lmdb/COPYRIGHT").read_text()))
    expect("WIDE Project" in (licenses / "libgrpc/third_party/address_sorting/LICENSE").read_text())
    sources = dict(re.findall(r"(?m)^  (\S+): (https://\S+)$", (licenses / "NOTICE").read_text()))
    for name, entry in COMPONENTS.items():
        if "GPL" in json.dumps(entry["licenses"]):
            expect(re.search(rf"-{entry['version']}.*\.(src\.rpm|tar\.\w+)$", sources[name]), sources)


if __name__ == "__main__":
    enter()
    main()
