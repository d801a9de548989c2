"""Runs the tests that are written in a library's own language."""

import os
import tempfile
from pathlib import Path

import pytest
from own_tests import run
from stack import program


def run_suite(language, suite, **variables):
    """Runs one of the `suites` of language.json. Its JUnit files stay in CONCORDAT_REPORTS, if that is set."""
    name = f"{language.label}-{suite}"
    with tempfile.TemporaryDirectory() as scratch:
        reports = Path(os.environ.get("CONCORDAT_REPORTS") or scratch).resolve() / name
        reports.mkdir(exist_ok=True)
        if code := run(language, suite, reports, CONCORDATD=str(program("concordatd")), **variables):
            pytest.fail(f"the suite {name} ended with code {code}", pytrace=False)
        assert any(b"<testcase" in file.read_bytes() for file in reports.glob("*.xml")), f"{name} reported no test"
