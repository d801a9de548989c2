"""A plain `pytest` can collect all tests at once. That is slow, so these tests check its two conditions."""

import os
import subprocess
import sys
from collections import Counter

from needs import SOURCE

TESTS = SOURCE / "tests"


def test_no_two_modules_have_the_same_name():
    """pytest puts each folder of tests on one search path, where a module would hide another of its name."""
    folders = {file.parent for pattern in ("*/test_*.py", "*/*/test_*.py") for file in TESTS.glob(pattern)}
    folders -= {TESTS / "kubernetes"}
    folders |= {SOURCE / "scripts", TESTS / "harness", TESTS / "simulation/mutants"}
    names = Counter(file.name for folder in folders for file in folder.glob("*.py"))
    assert [name for name, count in names.items() if count > 1] == ["conftest.py"]


def test_a_module_that_reads_both_folders_is_collected_without_variables():
    environment = {name: value for name, value in os.environ.items() if not name.startswith("CONCORDAT_")}
    command = [sys.executable, "-m", "pytest", "--collect-only", "-pno:cacheprovider", "tests/package/test_image.py"]
    done = subprocess.run(command, cwd=SOURCE, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
