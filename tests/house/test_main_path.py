"""The pages that every reader needs stay short, lead from one to the next, and quote code that tests run."""

import os
import re
from itertools import pairwise

import manual
import pytest

MAIN_PATH = (
    "README.md",
    "docs/start.md",
    "docs/concepts.md",
    "docs/guides/order-and-inventory.md",
    "docs/guides/two-or-three-phases.md",
    "docs/guides/outbox.md",
    "docs/operating/production.md",
    "docs/operating/kubernetes.md",
    "docs/guarantees.md",
)
MOST_WORDS = 11_000  # the aim is about 10,000
EXAMPLES = ("order/main.cpp", "inventory/main.cpp", "shipping/consumer.cpp")


def read(path: str) -> str:
    return (manual.SOURCE / path).read_text(encoding="utf-8")


def prose_words(markdown: str) -> int:
    """Counts headings, paragraphs and tables, but no fenced blocks, comments or markup."""
    prose = re.sub(r"<!--.*?-->", "", manual.FENCE.sub("", markdown))
    return sum(any(map(str.isalnum, word)) for word in prose.split())


def test_the_main_path_is_short() -> None:
    counts = {page: prose_words(read(page)) for page in MAIN_PATH}
    assert sum(counts.values()) <= MOST_WORDS, f"Move details to other pages, and keep the explanations: {counts}"


def test_only_prose_is_counted() -> None:
    assert prose_words("# One\n```sh\nrun it\n```\n<!-- end -->\n| two | [three four](a.md) |\n|---|---|\n- five") == 5


@pytest.mark.parametrize(("page", "following"), list(pairwise(MAIN_PATH)))
def test_a_page_ends_with_a_link_to_the_next(page: str, following: str) -> None:
    link = os.path.relpath(manual.SOURCE / following, (manual.SOURCE / page).parent)
    assert f"]({link})" in read(page).rpartition("\n\n")[2]


@pytest.mark.parametrize("page", ["README.md", "docs/guides/order-and-inventory.md", "docs/guides/outbox.md"])
def test_the_cpp_code_is_that_of_the_shop(page: str) -> None:
    shop = " ".join(word for path in EXAMPLES for word in read(f"participant-sdk/examples/{path}").split())
    assert [block for block in manual.blocks(page, "cpp") if " ".join(block.split()) not in shop] == []


def test_the_outbox_guide_starts_the_relay_as_the_tutorial_does() -> None:
    [command] = manual.blocks("docs/guides/outbox.md", "sh")
    assert command.strip() in manual.block("docs/start.md", "kcat")


@pytest.mark.parametrize("page", ["README.md", "docs/concepts.md"])
def test_every_box_of_the_diagram_has_a_label(page: str) -> None:
    """Mermaid would draw a misspelt name as a further box."""
    [diagram] = manual.blocks(page, "mermaid")
    arrows = re.sub(r"^flowchart (LR|TB)\n|\[.*?\]|\|.*?\|", "", diagram)
    assert set(re.findall(r"\w+", arrows)) == set(re.findall(r"(\w+)\[", diagram))
