#!/usr/bin/env python3
"""Writes the table of all commands in docs/reference/cli.md from `phalanx help all`."""

import argparse
import pathlib
import re
import subprocess
import sys

PAGE = pathlib.Path(__file__).resolve().parents[1] / "docs/reference/cli.md"
TABLE_HEAD = "| group | command | purpose |\n|---|---|---|\n"


def rows_of(help_text: str) -> str:
    """A group is named only in its first row."""
    rows = ""
    for group, lines in re.findall(r"(?m)^([A-Z].*):\n((?:  .*\n)+)", help_text):
        for number, (usage, purpose) in enumerate(re.findall(r"(?m)^  (.+?)  +(.*)$", lines)):
            cells = (group if number == 0 else "", f"`{usage}`", purpose)
            rows += "| " + " | ".join(cell.replace("|", "\\|") for cell in cells) + " |\n"
    return rows


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cli", help="the path of phalanx")
    parser.add_argument("--check", action="store_true", help="write nothing, and fail if the page is stale")
    arguments = parser.parse_args()
    before, _, after = PAGE.read_text().partition(TABLE_HEAD)
    rows = rows_of(subprocess.check_output([arguments.cli, "help", "all"], text=True))
    page = before + TABLE_HEAD + rows + re.sub(r"\A(\|.*\n)+", "", after)
    if not arguments.check:
        PAGE.write_text(page)
    elif page != PAGE.read_text():
        sys.exit("docs/reference/cli.md does not list the commands of `phalanx help all`: run `make commands-page`")


if __name__ == "__main__":
    main()
