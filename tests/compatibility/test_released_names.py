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
# The manual of 0.9.0 shows none of these modules of Python, and they are private now. Remove both after a release.
MOVED = re.compile(
    r"concordat_sdk\.(branch|calls|client|concurrency|cuts|dev_node|events|exchange|group_list|groups|joining|metrics"
    r"|participants|payloads|saga|service|sql)\b"
)
# Programs reach the members of these classes without importing them.
REACHED = {
    "concordat_sdk.exchange.Submission.": "concordat_sdk.Submission.",
    "concordat_sdk.service.Service.": "concordat_sdk.Participants.",
}


def earlier_forms(line):
    """A Python function still takes all earlier calls if it gains a keyword-only parameter with a default.

    It also does if its earlier form has become one of its overloads.
    """
    yield line.removesuffix(" @overload")
    yield line
    if found := LAST_OPTIONAL_KEYWORD.fullmatch(line):
        yield from earlier_forms(found[1].removesuffix(", *") + found[2])


def exported_lines(lines: list[str]) -> dict[str, str]:
    """Maps each line to its present form, in which a name of a moved module stands where programs import it.

    It leaves out the names that only a moved module offered.
    """
    exports = [line.split(" = ") for line in lines if " = " in line]
    names = {origin: name for name, origin in exports if MOVED.match(origin) and not MOVED.match(name)} | REACHED
    origins = re.compile("|".join(rf"{re.escape(origin)}\b" for origin in names))
    present = {line: line for line in lines if not any(map(MOVED.match, line.split(" = ")))}
    return present | {line: names[one[0]] + line[one.end() :] for line in lines if (one := origins.match(line))}


def lost(language: str, listed: list[str]) -> list[str]:
    """Returns the breaks of a library whose list now has these lines."""
    expected = {line: line for line in released_names(language)}
    if language == "python":
        expected = exported_lines(list(expected))
        listed = [form for line in listed for form in earlier_forms(line)]
    missing = [line for line, present in expected.items() if present not in listed]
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
    if language == "python":
        names = list(exported_lines(names).values())
    found = lost(language, [line for line in names if not re.search(r"\b[sS]ubmit\b", line)])
    with pytest.raises(pytest.fail.Exception, match=r"lost: .*Client.*[sS]ubmit"):
        require_entries(language, found)
