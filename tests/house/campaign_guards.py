"""Plants each bug of guards.toml in a clone of the last commit, where its test must pass before and fail after.

Bugs in migrations/functions need no clone. The jobs `postgres` and `mysql` install them as a migration.
"""

import functools
import re
import subprocess
from xml.etree import ElementTree

import pytest
from guards import BUGS, FUNCTIONS
from needs import SOURCE

REPORTS = "build/results/*/*.xml"


@pytest.fixture(scope="module")
def clone(tmp_path_factory):
    folder = tmp_path_factory.mktemp("guards")
    subprocess.run(["git", "clone", "--quiet", SOURCE, folder], check=True)
    # A bug often leaves a variable unused, and that warning must not stop the build.
    project = folder / "CMakeLists.txt"
    project.write_bytes(b'set(CONCORDAT_WERROR OFF CACHE BOOL "" FORCE)\n' + project.read_bytes())
    return folder


def run(clone, test):
    for report in clone.glob(REPORTS):
        report.unlink()
    file = test.partition("::")[0]
    word = file if file.endswith(".cpp") else test  # guards.toml does not name the suite of a C++ test.
    return subprocess.run([clone / "scripts/test", word], capture_output=True, text=True, check=False)


run_once = functools.cache(run)


def has_failed(clone, name):
    """A build or a set-up that breaks has caught nothing."""
    return any(
        re.split(r"[\[/]", case.get("name"))[0] == name and "cannot be built" not in failure.get("message", "")
        for report in clone.glob(REPORTS)
        for case in ElementTree.parse(report).iter("testcase")
        for failure in case.iter("failure")
    )


@pytest.mark.parametrize("bug", [bug for bug in BUGS if not bug.is_in(FUNCTIONS)], ids=str)
def test_a_seeded_bug_is_caught(clone, bug):
    before = run_once(clone, bug.test)
    assert before.returncode == 0, before.stdout + before.stderr
    try:
        bug.plant(clone)
        after = run(clone, bug.test)
    finally:
        subprocess.run(["git", "restore", *(file for file, _, _ in bug.edits)], cwd=clone, check=True)
    assert has_failed(clone, bug.test_name), after.stdout + after.stderr
