"""No name in the last release's manual leaves its list. Each library's own tests compare that list with the code."""

import re

import pytest
import released
from deliberate_changes import require_entries
from language import LANGUAGES
from released_manual import LAST, shown
from stack import SOURCE

LIST = "participant-sdk/{}/public-names.txt"
LAST_OPTIONAL_KEYWORD = re.compile(r"(.*, \*(?:, .*)?), \w+: [^=:]+=(?:[\w.]+|\(\))(\) -> .*)")


def earlier_forms(line):
    """A Python function still takes all earlier calls if it gains a keyword-only parameter with a default.

    It also does if its earlier form has become one of its overloads.
    """
    yield line.removesuffix(" @overload")
    yield line
    if found := LAST_OPTIONAL_KEYWORD.fullmatch(line):
        yield from earlier_forms(found[1].removesuffix(", *") + found[2])


def lost(language: str, listed: list[str]) -> list[str]:
    """Returns the breaks of a library whose list now has these lines."""
    if language == "python":
        listed = [form for line in listed for form in earlier_forms(line)]
    missing = set(released_names(language)) - set(listed)
    return shown([f"lost: {line}" for line in sorted(missing)])


def released_names(language: str) -> list[str]:
    return released.text(LAST.commit, LIST.format(language)).splitlines()


@pytest.mark.parametrize("language", LANGUAGES)
def test_the_list_keeps_the_names_that_the_manual_shows(language):
    listed = (SOURCE / LIST.format(language)).read_text(encoding="utf-8").splitlines()
    require_entries(language, lost(language, listed))


@pytest.mark.parametrize("language", LANGUAGES)
def test_a_lost_method_of_the_manual_fails(language):
    names = released_names(language)
    found = lost(language, [line for line in names if not re.search(r"\b[sS]ubmit\b", line)])
    with pytest.raises(pytest.fail.Exception, match=r"lost: .*Client.*[sS]ubmit"):
        require_entries(language, found)
