"""The pages of docs/sdk have one form, and show code that tests run. tests/package compiles the C++."""

import re
import subprocess
from pathlib import Path

import pytest

SOURCE = Path(__file__).resolve().parents[2]
LIBRARIES = sorted(path.parent.name for path in SOURCE.glob("tests/languages/*/language.json"))
FIRST_STEPS = ["Install", "A participant", "A transaction"]
FEATURES = ["Frameworks", "Sagas", "Reservations", "Events", "Locks"]
FEATURES += ["Consistent snapshots", "MySQL", "Options", "Tests"]


def page_of(language: str) -> str:
    return (SOURCE / f"docs/sdk/{language}.md").read_text(encoding="utf-8")


def blocks_of(language: str, kind: str) -> list[str]:
    pages = page_of(language) + page_of(f"joining-{language}")
    blocks = re.findall(rf"^```{kind}\n(.*?)^```", pages, re.DOTALL | re.MULTILINE)
    assert blocks
    return blocks


@pytest.mark.parametrize("language", [*LIBRARIES, "cpp"])
def test_a_page_has_the_common_headings_and_a_short_beginning(language: str) -> None:
    page, common = page_of(language), FIRST_STEPS + FEATURES
    assert re.findall(r"^## (.*)", page, re.MULTILINE)[: len(common)] == common
    assert len(page[: page.index(f"## {FEATURES[0]}")].split()) <= 900


@pytest.mark.parametrize("language", LIBRARIES)
def test_each_code_block_stands_in_an_example_or_a_test(language: str) -> None:
    library = SOURCE / "participant-sdk" / language
    folders = library / "examples", library / "tests", SOURCE / "tests/languages" / language
    texts = [b" ".join(path.read_bytes().split()) for folder in folders for path in folder.rglob("*") if path.is_file()]
    for block in blocks_of(language, r"(?!sh\n)\w+"):
        assert any(b" ".join(block.encode().split()) in text for text in texts), block


@pytest.mark.parametrize("language", [*LIBRARIES, "cpp"])
def test_commands_parse_and_name_files_that_exist(language: str) -> None:
    script = "".join(blocks_of(language, "sh"))
    subprocess.run(["bash", "-n"], input=script, text=True, check=True)
    for path in re.findall(r"(?:participant-sdk|scripts)/[\w./]+", script):
        assert (SOURCE / path.partition("/target/")[0]).exists(), path
