"""Plants each bug of guards.toml in a clone of the last commit, where its test must pass before and fail after."""

import subprocess
from xml.etree import ElementTree

import pytest
from needs import SOURCE
from test_guards import BUGS


@pytest.fixture(scope="module")
def clone(tmp_path_factory):
    folder = tmp_path_factory.mktemp("guards")
    subprocess.run(["git", "clone", "--quiet", SOURCE, folder], check=True)
    return folder


def run(clone, test):
    """Also returns the messages of failed tests. A build or a set-up that breaks has caught nothing."""
    for report in clone.glob("build/results/*/pytest.xml"):
        report.unlink()
    done = subprocess.run([clone / "scripts/test", test], capture_output=True, text=True, check=False)
    reports = map(ElementTree.parse, clone.glob("build/results/*/pytest.xml"))
    messages = [failure.get("message") for report in reports for failure in report.iter("failure")]
    return done, [message for message in messages if "cannot be built" not in message]


@pytest.mark.parametrize("name", BUGS)
def test_a_seeded_bug_is_caught(clone, name):
    bug = BUGS[name]
    done, _ = run(clone, bug["test"])
    assert done.returncode == 0, done.stdout + done.stderr
    file = clone / bug["file"]
    text = file.read_text(encoding="utf-8")
    file.write_text(text.replace(bug["right"], bug["wrong"]), encoding="utf-8")
    try:
        done, failures = run(clone, bug["test"])
    finally:
        file.write_text(text, encoding="utf-8")
    assert failures, done.stdout + done.stderr
