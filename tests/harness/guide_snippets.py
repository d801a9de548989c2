"""The code blocks of the pages in docs/guides."""

import re
from pathlib import Path

GUIDES = Path(__file__).resolve().parents[2] / "docs" / "guides"


def snippets(page: str, language: str) -> list[str]:
    """Returns the page's blocks in this language. There must be at least one."""
    text = (GUIDES / f"{page}.md").read_text(encoding="utf-8")
    blocks = re.findall(rf"^```{language}\n(.*?)^```", text, re.MULTILINE | re.DOTALL)
    assert blocks, f"{page}.md has no block of {language}"
    return blocks


def statement(page: str, beginning: str) -> str:
    """Returns the page's only block of SQL that begins with this text."""
    (found,) = (block for block in snippets(page, "sql") if block.startswith(beginning))
    return found
