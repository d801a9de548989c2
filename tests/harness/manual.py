"""The fenced blocks of README.md and the pages for users. tests/house/snippets.txt names the test of each."""

import re
import textwrap
from pathlib import Path
from typing import NamedTuple

SOURCE = Path(__file__).resolve().parents[2]
FENCE = re.compile(r"^ *```(\S*)\n(.*?)^ *```", re.MULTILINE | re.DOTALL)


class Block(NamedTuple):
    language: str  # empty if the fence names none
    text: str


def pages() -> list[str]:
    """Returns their paths from the root. tests/house/test_manual.py holds the Chinese pages to the English code."""
    paths = (path.relative_to(SOURCE).as_posix() for path in (SOURCE / "docs").rglob("*.md"))
    return ["README.md", *sorted(path for path in paths if not path.startswith(("docs/internals/", "docs/zh/")))]


def parse(markdown: str) -> list[Block]:
    return [Block(language, textwrap.dedent(text)) for language, text in FENCE.findall(markdown)]


def blocks(page: str, language: str | None = None, section: str | None = None) -> list[str]:
    """Returns the blocks of a page, or of its section with this heading of the second level."""
    markdown = (SOURCE / page).read_text(encoding="utf-8")
    if section:
        markdown = markdown.split(f"\n## {section}\n")[1].partition("\n## ")[0]
    return [found.text for found in parse(markdown) if language in (None, found.language)]


def block(page: str, words: str) -> str:
    """Returns the only block of the page that has these words."""
    found = [text for text in blocks(page) if words in text]
    assert len(found) == 1, f"{page} has {len(found)} blocks with {words!r}"
    return found[0]
