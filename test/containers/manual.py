"""The manual's commands, which the tests run as printed."""

import re

from support.story import ROOT


def blocks(heading, page="deployment", language="sh"):
    """The code blocks between this heading and the next."""
    text = (ROOT / f"docs/{page}.md").read_text()
    section = re.search(rf"(?ms)^#+ {re.escape(heading)}\n(.*?)(?=^##+ |\Z)", text)[1]
    return re.findall(rf"(?ms)^```{language}\n(.*?)^```", section)


def commands(heading, index=0, **placeholders):
    """The lines of one block, without comments or a final `&&`, and with the placeholders filled in."""
    block = blocks(heading)[index].replace("\\\n", " ")
    for name, value in placeholders.items():
        block = re.sub(rf"\b{name}\b", str(value), block)
    return [re.sub(r"\s+# .*", "", line).removesuffix(" &&") for line in block.splitlines()]
