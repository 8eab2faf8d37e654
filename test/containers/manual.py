"""The manual's commands, which the tests run as printed."""

import re

from support.story import ROOT

PAGES = [*ROOT.glob("docs/*.md"), ROOT / "docs/reference/chart.md", ROOT / "docs/reference/platforms.md"]


def blocks(heading, language="sh"):
    """The code blocks between this heading and the next. Exactly one page must have the heading."""
    pattern = rf"(?ms)^##+ {re.escape(heading)}\n(.*?)(?=^##+ |\Z)"
    [section] = [section for page in PAGES for section in re.findall(pattern, page.read_text())]
    return re.findall(rf"(?ms)^```{language}\n(.*?)^```", section)


def commands(heading, index=0, **placeholders):
    """The lines of one block, without comments or a final `&&`, and with the placeholders filled in."""
    block = blocks(heading)[index].replace("\\\n", " ")
    for name, value in placeholders.items():
        block = re.sub(rf"\b{name}\b", str(value), block)
    return [re.sub(r"\s+# .*", "", line).removesuffix(" &&") for line in block.splitlines()]
