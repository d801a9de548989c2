"""The release that the tree is compared with, and the names that its manual shows."""

import re
from functools import cache

import released

LAST = released.RELEASES[-1]

_PAGE = re.compile(r"README\.md|openapi\.yaml|docs/(?!internals/).*\.(md|yaml)|helm/\w+/(README\.md|values\.yaml)")
# A line begins with a qualified name. TypeScript's list has the module before it, and `>` before a member.
_QUALIFIED = re.compile(r"(?:concordat-sdk\S* )?((?:\w+(?:::~?|[.$]| > (?:[a-z]+ )*))*\w+)")
# Programs use these without naming them, so the name of their class counts.
_IMPLICIT = re.compile(r"operator|constructor|new|__\w+__")


@cache
def words() -> frozenset[str]:
    """Reads the release's commit, so that editing a page cannot hide a break."""
    pages = [path for path in released.paths(LAST.commit, ".") if _PAGE.fullmatch(path)]
    return frozenset(word for page in pages for word in re.findall(r"\w+", released.text(LAST.commit, page)))


def own_name(subject: str) -> str:
    """Returns the last part of the qualified name with which `subject` begins."""
    qualified = _QUALIFIED.match(subject)
    assert qualified, subject
    return [part for part in re.findall(r"\w+", qualified[1]) if not _IMPLICIT.fullmatch(part)][-1]


def shown(breaks: list[str]) -> list[str]:
    """Keeps the breaks of names that the manual has as a word."""
    return [line for line in breaks if own_name(line.partition(": ")[2]) in words()]
