"""Every fenced block of README.md and the pages for users has a test. snippets.txt says which."""

from collections.abc import Iterator
from fnmatch import fnmatch
from typing import NamedTuple

import manual
import pytest

TABLE = "tests/house/snippets.txt"
ALL = "*"
NO_LANGUAGE = "-"
FORMULA = "formula"

Pages = dict[str, list[manual.Block]]


class Claim(NamedTuple):
    page: str
    languages: str
    words: str
    test: str

    def covers(self, page: str, block: manual.Block) -> bool:
        has_language = (block.language or NO_LANGUAGE) in self.languages.split()
        return fnmatch(page, self.page) and has_language and (self.words == ALL or self.words in block.text)


def claims_of(table: str) -> list[Claim]:
    rows = [line for line in table.splitlines() if line.strip() and not line.startswith("#")]
    for row in rows:
        assert row.count(" | ") == 3, f"A row of {TABLE} needs four cells with ' | ' between them: {row}"
    return [Claim(*map(str.strip, row.split(" | "))) for row in rows]


def faults(pages: Pages, claims: list[Claim]) -> Iterator[str]:
    blocks = [(page, block) for page, found in pages.items() for block in found]
    for page, block in blocks:
        if not any(claim.covers(page, block) for claim in claims):
            row = f"{page} | {block.language or NO_LANGUAGE} | {block.text.splitlines()[0][:40]} | tests/…"
            yield f"No test runs a block of {page}. Let one read it with manual.block(), and add to {TABLE}: {row}"
    for claim in claims:
        if not any(claim.covers(page, block) for page, block in blocks):
            yield f"{claim.page} has no block of {claim.languages} with '{claim.words}'. Correct {TABLE}."
        if claim.test == FORMULA:
            if claim.languages != NO_LANGUAGE or claim.words == ALL:
                yield f"A formula of {claim.page} must be one block without a language."
        elif not (manual.SOURCE / claim.test).is_file():
            yield f"{claim.test} does not exist. Correct {TABLE}."


def test_every_block_has_a_test() -> None:
    pages = {page: manual.parse((manual.SOURCE / page).read_text(encoding="utf-8")) for page in manual.pages()}
    found = list(faults(pages, claims_of((manual.SOURCE / TABLE).read_text(encoding="utf-8"))))
    assert not found, "\n".join(found)


@pytest.mark.parametrize(
    ("markdown", "row", "fault"),
    [
        ("```sh\nrun\n```\n1. Then:\n\n   ```sh\n   stop\n   ```\n", f"sh | run | {TABLE}", "a.md | sh | stop |"),
        ("```sh\nrun\n```\n```\nrun\n```\n", f"sh | * | {TABLE}", "a.md | - | run |"),
        ("No blocks.\n", f"sh | run | {TABLE}", "has no block of sh with 'run'"),
        ("```sh\nrun\n```\n", "sh | run | tests/gone.py", "tests/gone.py does not exist"),
        ("```sh\nrun\n```\n", "sh | run | formula", "must be one block without a language"),
    ],
)
def test_a_gap_is_found(markdown: str, row: str, fault: str) -> None:
    [found] = faults({"a.md": manual.parse(markdown)}, claims_of(f"a.md | {row}"))
    assert fault in found
