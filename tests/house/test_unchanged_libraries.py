"""`--ci` counts a library as unchanged only if the whole job has passed with the same files."""

from collections import Counter
from dataclasses import replace

import git_files
import pytest
from runner import choice, commands, libraries
from runner.plan import plan
from runner.results import Result
from runner.schedule import Console

FILES = ("participant-sdk/go/a.go", "tests/languages/java/A.java", "migrations/a.sql", "coordinator/core/a.cpp")
ALL = list(libraries.LANGUAGES)


@pytest.fixture
def run(tmp_path, monkeypatch):
    """Runs a job that has this result, and returns the libraries that it was told are unchanged."""
    for name in (*FILES, ".git/HEAD"):
        (tmp_path / name).parent.mkdir(parents=True)
        (tmp_path / name).write_text("old")
    monkeypatch.setattr(git_files, "SOURCE", tmp_path)
    monkeypatch.setattr(git_files, "all_files", lambda: [tmp_path / name for name in FILES])
    monkeypatch.setattr(commands, "CACHE", tmp_path / "cache")
    monkeypatch.setattr(commands, "BUILD", tmp_path / "build")

    def run(result, name="languages", samples=True, **options):
        (job,) = choice.jobs_of([name])
        job = replace(job, work=lambda _: result, targets=None, samples=samples, **options)
        console = Console(tmp_path / "log", tmp_path, background=False)
        plan([job])[-1].work(console)
        return list(console.unchanged)

    return run


@pytest.mark.parametrize(("file", "changed"), list(zip(FILES, (["go"], ["java"], ALL, []), strict=True)))
def test_a_file_changes_the_libraries_that_depend_on_it(run, tmp_path, file, changed):
    assert run(Result(passed=1)) == []
    (tmp_path / file).write_text("new")
    assert run(Result(passed=1)) == [one for one in ALL if one not in changed]
    assert run(Result(passed=1)) == ALL


def test_only_a_whole_and_successful_run_of_the_same_job_counts(run):
    run(Result().broken("a test"))
    run(Result(missing=Counter(MySQL=1)))
    run(Result(passed=1), is_partial=True)
    run(Result(passed=1), only_failed=True)
    run(Result(passed=1), name="scenes")
    assert run(Result(passed=1)) == []


def test_failed_tests_run_again_with_the_same_libraries(run):
    run(Result(passed=1))
    assert run(Result().broken("a test")) == run(Result(passed=1), only_failed=True) == ALL


def test_a_run_that_does_not_sample_tests_all_libraries(run):
    run(Result(passed=1))
    assert run(Result(passed=1), samples=False) == []
