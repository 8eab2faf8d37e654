"""Reports that a test writes in place of hosts, for states that real hosts reach only slowly or by chance."""

import json
import time

from support.shell import Shell


class Reports:
    """Those of one folder. `fields` go into each report."""

    def __init__(self, sh: Shell, folder: str, **fields: object) -> None:
        self.sh, self.folder, self.fields = sh, folder, fields
        self.cluster_id = sh.json("status")["cluster_id"]

    def set(self, host: str, state: str, age_s: int = 0, **fields: object) -> None:
        """The report is about the folder's present keys."""
        _, keys, _ = self.sh("scan", "-prefix", self.folder, "-o", "json")
        revisions = [item["mod_revision"] for item in json.loads(keys)["items"]]
        revision = max(revisions, default=0)
        report = {"state": state, "revision": revision, "target_revision": revision, "keys": len(revisions),
                  "cluster_id": self.cluster_id, "output": "", "verdict_at_ms": int((time.time() - age_s) * 1000),
                  **self.fields, **fields}
        self.sh.ok("put", f".phalanx-mirrors/{self.folder}{host}", json.dumps(report), "-ttl", "1h")

    def delete(self, host: str) -> None:
        self.sh.ok("delete", f".phalanx-mirrors/{self.folder}{host}")
