"""What a machine lacks is said once and is no failure; where everything must be there, and for any other reason, it is one."""

from __future__ import annotations

import subprocess
import sys

import needs
import pytest
from runner import results

TESTS = """
import needs
import pytest

@pytest.fixture(scope="module")
def gravity():
    needs.success("gravity", "sh", "-c", "echo floating >&2; false")

def test_that_needs_it(): needs.success("gravity", "sh", "-c", "echo floating >&2; false")
def test_whose_fixture_needs_it(gravity): pass
def test_that_needs_what_is_there(): needs.success("air", "true")
"""


@pytest.fixture
def counted(tmp_path, monkeypatch):
    """counted(tests, ci): what scripts/test makes of a run of these tests."""

    def run(tests, ci):
        monkeypatch.setenv("CI", ci)
        (tmp_path / "test_it.py").write_text(tests, encoding="ascii")
        subprocess.run([sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", "-o", f"pythonpath='{needs.SOURCE}/scripts'",
                        f"--junitxml={tmp_path}/junit.xml", tmp_path], check=False, stdout=subprocess.DEVNULL)
        return results.of_junit(tmp_path / "junit.xml", "it")

    return run


def test_what_is_missing_neither_passes_nor_fails(counted):
    result = counted(TESTS, ci="")
    assert (result.passed, result.failed) == (1, 0)
    assert result.missing == {"gravity (floating)": 2}


def test_nothing_may_be_missing_in_continuous_integration(counted):
    result = counted(TESTS, ci="true")
    assert (result.passed, result.failed) == (1, 2)
    assert "gravity (floating)" in result.problems[0]


def test_other_skipped_tests_fail_everywhere(counted):
    result = counted("import pytest\ndef test_it(): pytest.skip('too lazy')", ci="")
    assert (result.passed, result.failed, not result.missing) == (0, 1, True)


def test_history_is_missing_where_a_clone_does_not_have_the_commit():
    with pytest.raises(needs.Missing, match="history of this repository back to 0123456"):
        needs.history("0123456")
