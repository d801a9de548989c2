"""A newcomer has little to read, and the Chinese pages follow the English ones."""

import hashlib
import re
from pathlib import Path

import pytest

SOURCE = Path(__file__).resolve().parents[2]
NEWCOMER_WORDS = 2_500
LANGUAGES = ("python", "java", "typescript", "go", "cpp")
TRANSLATIONS = {
    "README.md": "docs/zh/README.md",
    "docs/start.md": "docs/zh/start.md",
    "docs/concepts.md": "docs/zh/concepts.md",
}

Pages = dict[str, str]  # the text of each path


@pytest.fixture
def pages() -> Pages:
    files = [SOURCE / "README.md", *(SOURCE / "docs").rglob("*.md")]
    return {file.relative_to(SOURCE).as_posix(): file.read_text(encoding="utf-8") for file in files}


def words(text: str) -> int:
    """Counts as `wc -w` does, with code and the bars of tables."""
    return len(text.split())


def newcomer_words(pages: Pages, language: str) -> int:
    """Counts the libraries' tutorial, the concepts, and the language's page to the end of its first transaction."""
    path = f"docs/sdk/{language}.md"
    before, heading, after = pages[path].partition("\n## A transaction\n")
    assert heading, f"{path} needs the section 'A transaction', where a newcomer's reading ends."
    section = after.partition("\n## ")[0]
    return sum(map(words, (pages["docs/sdk/tutorial.md"], pages["docs/concepts.md"], before, heading, section)))


def mark(path: str, english: str) -> str:
    """Returns the comment by which a translation names the text that it was made from."""
    return f"<!-- translates {path} {hashlib.sha256(english.encode()).hexdigest()[:12]} -->"


def code(text: str) -> list[str]:
    """Returns the code blocks without their trailing comments, which may be translated."""
    return [re.sub(r"  +# .*", "", block) for block in re.findall(r"^```.*?^```", text, re.MULTILINE | re.DOTALL)]


@pytest.mark.parametrize("language", LANGUAGES)
def test_a_newcomer_soon_reaches_the_first_transaction(pages: Pages, language: str) -> None:
    count = newcomer_words(pages, language)
    assert count <= NEWCOMER_WORDS, f"Move {count - NEWCOMER_WORDS} words behind the section 'A transaction'."


@pytest.mark.parametrize(("english", "chinese"), TRANSLATIONS.items())
def test_english_does_not_change_without_its_translation(pages: Pages, english: str, chinese: str) -> None:
    expected, found = mark(english, pages[english]), pages[chinese].splitlines()[-1]
    assert found == expected, f"{english} has changed. Translate the change, and end {chinese} with:\n{expected}"


@pytest.mark.parametrize(("english", "chinese"), TRANSLATIONS.items())
def test_a_translation_has_the_code_that_the_tests_run(pages: Pages, english: str, chinese: str) -> None:
    assert code(pages[chinese]) == code(pages[english])


def test_every_chinese_page_is_checked(pages: Pages) -> None:
    assert {path for path in pages if path.startswith("docs/zh/")} == set(TRANSLATIONS.values())


def test_the_counts_cover_what_users_read() -> None:
    pages = {
        "docs/sdk/tutorial.md": "one",
        "docs/concepts.md": "one two",
        "docs/sdk/go.md": "install\n## A transaction\nsubmit\n### Errors\nretry\n## Sagas\nlater",
        "docs/internals/core.md": "uncounted",
        "docs/zh/start.md": "uncounted",
    }
    assert newcomer_words(pages, "go") == 11


def test_a_changed_command_is_noticed_and_a_translated_comment_is_not() -> None:
    english = "```sh\nscripts/test  # tests\n```\n"
    changed = english.replace("scripts/test", "scripts/demo")
    assert mark("README.md", changed) != mark("README.md", english)
    assert code(changed) != code(english) == code(english.replace("# tests", "# 测试"))
