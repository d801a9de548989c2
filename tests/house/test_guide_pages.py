"""The guides quote programs that tests run, and have diagrams whose names agree."""

import re
import textwrap

import manual
import pytest

GUIDES = [page for page in manual.pages() if page.startswith("docs/guides/")]
PYTHON = "participant-sdk/python/examples"
QUOTED = {
    "events": f"{PYTHON}/shipping.py",
    "joining": f"{PYTHON}/transfers.py",
    "migrating": "participant-sdk/examples/purchase/order/src/main/java/purchase/OrderService.java",
    "mysql": f"{PYTHON}/stock_on_mysql.py",
    "participants": f"{PYTHON}/inventory.py",
    "reservations": f"{PYTHON}/payments.py",
}


@pytest.mark.parametrize(("guide", "path"), QUOTED.items())
def test_the_code_of_a_guide_stands_in_its_example(guide: str, path: str) -> None:
    source, is_java = (manual.SOURCE / path).read_text(encoding="utf-8"), path.endswith(".java")
    (block,) = manual.blocks(f"docs/guides/{guide}.md", "java" if is_java else "python")
    assert (textwrap.indent(block, "    ") if is_java else block) in source


def test_a_sequence_diagram_declares_its_participants() -> None:
    """Mermaid would draw a misspelt name as a further participant."""
    diagrams = [block for page in GUIDES for block in manual.blocks(page, "mermaid")]
    assert all(diagram.startswith(("sequenceDiagram\n", "flowchart ")) for diagram in diagrams)
    for diagram in diagrams:
        used = {name for arrow in re.findall(r"(\w+)--?>>(\w+):", diagram) for name in arrow}
        assert used == set(re.findall(r"participant (\w+)", diagram)), diagram
