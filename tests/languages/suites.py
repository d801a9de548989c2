"""Runs the tests that are written in a library's own language."""

import os
import subprocess
import tempfile
from pathlib import Path

import pytest
from stack import SOURCE, program


def run_suite(language, suite, **variables):
    """Runs one of the `suites` of language.json. Its JUnit files stay in CONCORDAT_REPORTS, if that is set."""
    language.install()
    name = f"{language.label}-{suite}"
    with tempfile.TemporaryDirectory() as scratch:
        reports = Path(os.environ.get("CONCORDAT_REPORTS") or scratch).resolve() / name
        reports.mkdir(exist_ok=True)
        command = language.command("tests", *map(language.filled, language.told["suites"][suite]))
        done = subprocess.run(
            [part.replace("{reports}", str(reports)) for part in command],
            env=os.environ | language.environment(CONCORDATD=str(program("concordatd")), **variables),
            cwd=SOURCE,
            timeout=1400,
            check=False,
        )
        if done.returncode != 0:
            pytest.fail(f"the suite {name} ended with code {done.returncode}", pytrace=False)
        assert any(b"<testcase" in file.read_bytes() for file in reports.glob("*.xml")), f"{name} reported no test"
