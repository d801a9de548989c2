"""The seeded bugs of guards.toml still fit the sources and the tests."""

import tomllib

import pytest
from needs import SOURCE

BUGS = tomllib.loads((SOURCE / "tests/house/guards.toml").read_text(encoding="utf-8"))


@pytest.mark.parametrize("name", BUGS)
def test_a_seeded_bug_names_one_place_and_an_existing_test(name):
    bug = BUGS[name]
    file, _, test = bug["test"].partition("::")
    assert (SOURCE / bug["file"]).read_text(encoding="utf-8").count(bug["right"]) == 1
    assert f"def {test.partition('[')[0]}(" in (SOURCE / file).read_text(encoding="utf-8")
