"""A run that samples leaves out only variants of tests that it runs, and says which."""

import os
import re
import subprocess
import sys
from pathlib import Path

import matrix

SUITE = """
import pytest

pytestmark = pytest.mark.sampled("server")

@pytest.fixture(scope="session", params=["mysql", "mariadb"])
def server(request): ...

@pytest.mark.parametrize("rows", [[1], [2], [3]], ids=["one", "two", "three"])
def test_rows(server, rows): ...

@pytest.mark.parametrize("number", [1, 2])
def test_plain(number): ...
"""
LIBRARIES = """
import pytest

@pytest.mark.parametrize("language", ["go", "java", "python"])
def test_each(language): ...

@pytest.mark.sampled("language")
@pytest.mark.parametrize("language", ["go", "java"])
def test_one(language): ...

@pytest.mark.library("go")
def test_go(): ...

@pytest.mark.library("java")
def test_java(): ...
"""


def collected(folder, sample, suite=SUITE):
    (folder / "test_suite.py").write_text(suite)
    variables = {"CONCORDAT_SAMPLE": sample, "CONCORDAT_REPORTS": str(folder), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    environment = {**os.environ, **variables, "PYTHONPATH": str(Path(matrix.__file__).parent)}
    command = [sys.executable, "-m", "pytest", "-p", "matrix", "--collect-only", "-q"]
    return set(re.findall(r"\S+::\S+", subprocess.check_output(command, cwd=folder, env=environment, text=True)))


def test_each_case_runs_with_one_server_and_the_others_are_recorded(tmp_path):
    everything = collected(tmp_path, "")
    assert len(everything) == 8 and not list(tmp_path.glob("*.left-out"))
    kept = collected(tmp_path, "1")
    assert sorted(re.search(r"(\w+)\]", name)[1] for name in kept) == ["1", "2", "one", "three", "two"]
    (record,) = tmp_path.glob("*.left-out")
    assert set(record.read_text().splitlines()[1:]) == everything - kept


def test_each_changed_library_is_tested_and_one_of_the_others(tmp_path, monkeypatch):
    monkeypatch.setenv("CONCORDAT_UNCHANGED", "go java")
    assert len(collected(tmp_path, "", LIBRARIES)) == 7
    kept = {name.partition("::test_")[2] for name in collected(tmp_path, "1", LIBRARIES)}
    assert kept in [{"each[python]", f"each[{one}]", f"one[{one}]", one} for one in ("go", "java")]


def test_the_seed_decides_a_draw_and_reaches_every_choice(tmp_path, monkeypatch):
    monkeypatch.setenv("CONCORDAT_REPORTS", str(tmp_path))
    monkeypatch.setenv("CONCORDAT_SAMPLE", "")
    assert matrix.draw("letters", "abc", 2) == ["a", "b", "c"]
    monkeypatch.setenv("CONCORDAT_SAMPLE", "1")
    for seed in range(30):
        monkeypatch.setenv("CONCORDAT_SEED", str(seed))
        assert matrix.draw("letters", "abc", 2) == matrix.draw("letters", "cba", 2)[::-1]
    assert {file.read_text() for file in tmp_path.iterdir()} == {f"letters: {one}\n" for one in "abc"}
