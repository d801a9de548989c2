"""No public name of a release leaves its list. Each library's own tests compare that list with the code."""

import re

import pytest
import released
from language import LANGUAGES
from stack import SOURCE

LAST_OPTIONAL_KEYWORD = re.compile(r"(.*, \*(?:, .*)?), \w+: [^=:]+=(?:[\w.]+|\(\))(\) -> .*)")


def earlier_forms(line):
    """A Python function still takes all earlier calls if it gains a keyword-only parameter with a default."""
    yield line
    if found := LAST_OPTIONAL_KEYWORD.fullmatch(line):
        yield from earlier_forms(found[1].removesuffix(", *") + found[2])


@pytest.mark.parametrize("name", LANGUAGES)
@pytest.mark.parametrize("commit", released.since("0.6.0"))
def test_the_list_keeps_every_released_name(commit, name):
    path = f"participant-sdk/{name}/public-names.txt"
    listed = (SOURCE / path).read_text(encoding="utf-8").splitlines()
    if name == "python":
        listed += (SOURCE / path).with_name("compatibility-names.txt").read_text(encoding="utf-8").splitlines()
        listed = [form for line in listed for form in earlier_forms(line)]
    assert set(released.text(commit, path).splitlines()) - set(listed) == set()
