"""Tables for people: text to the left, figures to the right."""

import os
import pathlib
import re


def amount(value):
    """With a precision that suits its size."""
    return f"{value:,.{0 if value >= 20 else 1 if value >= 2 else 2}f}"


def spread(values, how):
    return f"[{min(values):{how}}-{max(values):{how}}]"


def _is_figure(text):
    return text[:1].isdigit() or text[:1] == "["


class Table:
    def __init__(self, *titles):
        self._rows = [titles]

    def add(self, *cells):
        self._rows.append([str(cell) for cell in cells])

    def publish(self):
        """Prints it as Markdown. In the file BENCH_PAGE, it replaces the table with its first title."""
        head, *body = ("| " + " | ".join(row) + " |\n" for row in self._rows)
        text = head + "|---" * len(self._rows[0]) + "|\n" + "".join(body)
        print("\n" + text, flush=True)
        if "BENCH_PAGE" not in os.environ:
            return
        page = pathlib.Path(os.environ["BENCH_PAGE"])
        old = rf"^\| {re.escape(self._rows[0][0])} \|.*\n(\|.*\n)*"
        updated, count = re.subn(old, lambda _: text, page.read_text(), flags=re.M)
        if count != 1:
            raise RuntimeError(f"{page} has {count} tables with the title {self._rows[0][0]}")
        page.write_text(updated)

    def print(self):
        widths = [max(map(len, column)) for column in zip(*self._rows)]
        for row in self._rows:
            cells = (cell.rjust(width) if _is_figure(cell) or row is self._rows[0] and at > 0
                     else cell.ljust(width) for at, (cell, width) in enumerate(zip(row, widths)))
            print("  ".join(cells).rstrip())
