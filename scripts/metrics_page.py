#!/usr/bin/env python3
"""Writes the tables of docs/reference/metrics.md from the HELP and TYPE lines that a server exports."""

import argparse
import http.client
import pathlib
import re
import subprocess
import sys
import tempfile

PAGE = pathlib.Path(__file__).resolve().parents[1] / "docs/reference/metrics.md"
TABLE_HEAD = "| metric | type | description |\n|---|---|---|\n"

# A metric goes under the first heading whose pattern matches the start of its name.
SECTIONS = {
    "Peers": "phalanx_(raft_peer|raft_messages|nodes|snapshots|gossip)_",
    "Raft": "phalanx_(raft|commit|apply|leader|write)_",
    "Clients": "phalanx_(grpc|reads|watch|sessions|store_sessions|connections|admission)",
    "Storage": "phalanx_(disk|snapshot|log|state|store|early_compactions)_",
    "Backup": "phalanx_(backup|restore)_",
    "Node and process": "(phalanx|process)_",
    "etcd-compatible metrics": "",
}


def debug_port(server: subprocess.Popen[str]) -> int:
    log = ""
    for line in server.stderr or ():
        if found := re.search(r" msg=serving .* debug_port=(\d+) ", line):
            return int(found[1])
        log += line
    sys.exit(f"{log}the server did not start")


def scrape(program: str) -> str:
    """The /metrics page of a temporary node."""
    with tempfile.TemporaryDirectory() as folder:
        settings = {"DATA_DIR": folder, "NODE_ID": "node-1", "GRPC_ADDR": "127.0.0.1:0", "DEBUG_ADDR": "127.0.0.1:0"}
        with subprocess.Popen([program], env=settings, stderr=subprocess.PIPE, text=True) as server:
            try:
                connection = http.client.HTTPConnection("127.0.0.1", debug_port(server), timeout=60)
                connection.request("GET", "/metrics")
                return connection.getresponse().read().decode()
            finally:
                server.kill()


def with_tables(page: str, metrics: str) -> str:
    """The page, with the rows of each section's table replaced."""
    rows = dict.fromkeys(SECTIONS, "")
    for name, description, kind in sorted(re.findall(r"(?m)^# HELP (\w+) (.*)\n# TYPE \1 (\w+)$", metrics)):
        heading = next(heading for heading, pattern in SECTIONS.items() if re.match(pattern, name))
        rows[heading] += f"| `{name}` | {kind} | {description} |\n"
    for heading, table in rows.items():
        start = page.index(TABLE_HEAD, page.index(f"\n## {heading}\n"))
        page = page[:start] + TABLE_HEAD + table + re.sub(r"\A(\|.*\n)+", "", page[start:])
    return page


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("server", help="the path of phalanx-server")
    parser.add_argument("--check", action="store_true", help="write nothing, and fail if the page is stale")
    arguments = parser.parse_args()
    page = with_tables(PAGE.read_text(), scrape(arguments.server))
    if not arguments.check:
        PAGE.write_text(page)
    elif page != PAGE.read_text():
        sys.exit("docs/reference/metrics.md does not match the server's HELP texts: run `make metrics-page`")


if __name__ == "__main__":
    main()
