"""Tests that pass leave no files, and tests that fail keep theirs."""

import subprocess
import sys

import pytest
from needs import SOURCE

TESTS = """
import pytest

@pytest.fixture(scope="session")
def shared(tmp_path_factory):
    (file := tmp_path_factory.mktemp("shared") / "shared.data").touch()
    yield
    assert file.exists()

@pytest.fixture
def earlier():
    files = []
    yield files
    assert all(file.exists() for file in files)

@pytest.fixture
def broken():
    yield
    raise OSError

def test_passes(shared, earlier, tmp_path):
    (file := tmp_path / "passes.data").touch()
    earlier.append(file)

def test_fails(tmp_path):
    (tmp_path / "fails.data").touch()
    assert False

def test_teardown(broken, tmp_path):
    (tmp_path / "teardown.data").touch()
"""


def files_after(folder, *options):
    (folder / "test_some.py").write_text(TESTS, encoding="ascii")
    command = [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", f"--config-file={SOURCE / 'pytest.ini'}"]
    command += [f"--rootdir={folder}", f"--confcutdir={folder}", f"--basetemp={folder / 'temporary'}", *options]
    output = subprocess.run([*command, "test_some.py"], cwd=folder, capture_output=True, text=True, check=False).stdout
    return output, sorted(file.stem for file in folder.rglob("*.data"))


@pytest.mark.parametrize("workers", [0, 1])
def test_a_run_that_passes_leaves_no_file(tmp_path, workers):
    output, files = files_after(tmp_path, "-k", "test_passes", f"--numprocesses={workers}")
    assert "1 passed" in output and "error" not in output, output
    assert files == []


def test_a_run_that_fails_keeps_the_files_of_its_failures(tmp_path):
    output, files = files_after(tmp_path)
    assert "1 failed, 2 passed, 1 error" in output, output
    assert files == ["fails", "shared", "teardown"]
