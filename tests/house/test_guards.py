"""The seeded bugs of guards.toml still fit the sources and the tests."""

import re

import pytest
from guards import BUGS
from needs import SOURCE


@pytest.mark.parametrize("bug", BUGS, ids=str)
def test_a_seeded_bug_names_one_place_and_an_existing_test(bug):
    for path, text in bug.wrong_texts(SOURCE).items():
        assert text != path.read_text(encoding="utf-8")
    definition = rf"def {bug.test_name}\(|TEST(_[FP])?\(\w+, {bug.test_name}\)"
    assert re.search(definition, (SOURCE / bug.test_file).read_text(encoding="utf-8"))
