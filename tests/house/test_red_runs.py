"""scripts/test after a failure: what it stops, what it reports, and what it repeats."""

import os
import subprocess
import threading
from dataclasses import replace
from pathlib import Path

import lint
import pytest
from runner import choice, commands, stress
from runner.commands import Pytest
from runner.failures import Failures
from runner.programs import programs, with_only
from runner.results import Result
from runner.schedule import Build, Job, Schedule
from runner.seeds import Seeds
from runner.summary import print_summary


def passes(_):
    return Result(passed=1)


def fails(_):
    return Result().broken("no")


@pytest.fixture
def failures(tmp_path):
    return Failures(tmp_path / "failures")


@pytest.fixture
def run(tmp_path, failures, monkeypatch):
    """run(*jobs): the result of each job that has run, in a clone at tmp_path."""
    monkeypatch.setattr(commands, "RESULTS", tmp_path / "results")
    (tmp_path / "tests").mkdir()

    def run_jobs(*jobs, keep_going=False):
        done = Schedule(jobs, tmp_path, tmp_path / "logs", Seeds(1, tmp_path / "seeds"), failures, keep_going).run()
        print_summary(jobs, done, 0)
        return {one.job.name: one.result for one in done}

    return run_jobs


def test_a_cheap_failure_stops_the_expensive_jobs_and_names_them(run, capsys):
    jobs = Job("slow", passes), Job("lint", fails, first=True), Job("unit", passes, first=True, behind=("lint",))
    assert set(run(*jobs)) == {"lint", "unit"}
    assert "the failure has stopped: slow." in capsys.readouterr().out
    assert set(run(*jobs, keep_going=True)) == {"slow", "lint", "unit"}


def test_an_expensive_failure_stops_nothing_but_a_failed_build_does(run):
    assert set(run(Job("one", fails), Job("two", passes, behind=("one",)))) == {"one", "two"}
    assert set(run(Job("one", fails, is_step=True), Job("two", passes, behind=("one",)))) == {"one"}


def test_a_cheap_failure_interrupts_the_background_without_blaming_it(run, failures):
    began = threading.Event()

    def search(console):
        began.set()
        return Result().ended(console.run(["env", "--default-signal=INT", "tail", "-f", "/dev/null"]), "tail")

    cheap = Job("lint", lambda console: began.wait() and fails(console), first=True)
    assert set(run(Job("search", search, background=True), cheap)) == failures.jobs() == {"lint"}


def test_only_the_failed_test_is_repeated_until_it_passes(run, failures, tmp_path):
    (tmp_path / "tests/test_x.py").write_text(
        "import os\ndef test_good(): pass\ndef test_bad(): assert os.path.exists('fixed')"
    )
    job = Job("x", Pytest(("test_x.py",)))
    assert run(job)["x"].problems == ["failed: tests/test_x.py::test_bad"]
    run(replace(job, work=Pytest(("test_x.py::test_good",)), is_partial=True))
    assert failures.jobs() == {"x"}
    (tmp_path / "fixed").touch()
    assert [name for _, name in run(replace(job, only_failed=True))["x"].times] == ["tests/test_x.py::test_bad"]
    assert failures.jobs() == set()


@pytest.mark.parametrize(("failing", "last"), [(10, "assert False"), (1, "pytest.skip()")])
def test_the_whole_job_is_repeated_if_it_ended_early_or_had_other_problems(run, tmp_path, failing, last):
    tests = "".join(f"def test_{number}(): assert os.path.exists('fixed')\n" for number in range(failing))
    (tmp_path / "tests/test_x.py").write_text(f"import os, pytest\n{tests}def test_last(): {last}")
    job = Job("x", Pytest(("test_x.py",)))
    run(job)
    (tmp_path / "fixed").touch()
    [problem] = run(replace(job, only_failed=True))["x"].problems
    assert "test_last" in problem


def test_reports_of_other_suites_and_of_races_fail_a_job_whose_own_tests_pass(run, tmp_path):
    (tmp_path / "tests/test_x.py").write_text("""
import os, pathlib
def test_suite():
    cases = '<testcase name="good"/><testcase classname="go" name="TestBad"><failure/></testcase>'
    pathlib.Path(os.environ["CONCORDAT_REPORTS"], "go.xml").write_text(f"<testsuite>{cases}</testsuite>")
    log = os.environ["TSAN_OPTIONS"].split("'")[1]
    pathlib.Path(f"{log}.7").write_text("SUMMARY: ThreadSanitizer: data race in f")
""")
    result = run(Job("x", Pytest(("test_x.py",))))["x"]
    assert result.passed == 2
    assert [one.partition(";")[0] for one in result.problems] == [
        "failed: go.TestBad",
        "ThreadSanitizer: data race in f",
    ]


def test_a_job_sees_only_the_programs_that_it_declares(run, tmp_path):
    (tmp_path / "release/bin").mkdir(parents=True)
    for name in ("declared", "left-over"):
        (tmp_path / "release/bin" / name).touch()
    look = commands.shell('ls "$(dirname "$(realpath "$CONCORDAT_BUILD_DIR/bin/declared")")" > seen')
    run(Job("x", with_only(programs(Build("build", "release", ()), "declared"), tmp_path, look)))
    assert (tmp_path / "seen").read_text() == "declared\n"


def test_stress_repeats_beside_busy_loops_until_a_round_fails(run):
    rounds = []

    def work(console):
        children = Path("/proc").glob("[0-9]*/status")
        rounds.append([one for one in children if f"PPid:\t{os.getpid()}\n" in text_of(one)])
        return fails(console) if len(rounds) == 2 else passes(console)

    assert run(stress.stressed(Job("x", work), 5))["x"].problems[-1] == "x failed under stress, in round 2 of 5"
    assert len(rounds) == 2
    assert sum(not loop.exists() for loop in rounds[0]) == 3 * len(os.sched_getaffinity(0))


def text_of(status):
    try:
        return status.read_text()
    except OSError:
        return ""  # the process has ended


def test_stress_takes_a_changed_test_alone_and_the_whole_job_of_a_fixture():
    changed = ["README.md", "tests/scenes/test_load.py", "tests/console/conftest.py", "tests/fault/test_deleted.py"]
    chosen = choice.jobs_of(choice.changed_tests(changed))
    assert {job.name: job.work.paths for job in chosen} == {"scenes": ("scenes/test_load.py",), "console": ("console",)}
    with pytest.raises(ValueError, match="no test has changed"):
        choice.changed_tests(["README.md"])


@pytest.mark.parametrize(
    ("arguments", "message"),
    [(["tests/scenes/test_none.py"], "no job runs"), (["--stress", "--times=0", "unit"], "a number from 1")],
)
def test_a_run_that_would_check_nothing_is_refused(arguments, message):
    done = subprocess.run([lint.SOURCE / "scripts/test", *arguments], capture_output=True, text=True, check=False)
    assert done.returncode == 2 and message in done.stderr


def test_shellcheck_gets_scripts_with_and_without_a_suffix():
    names = ("scripts/test", "scripts/install/debian.sh", "tests/models/run", "Dockerfile")
    assert [lint.is_shell_script(lint.SOURCE / name) for name in names] == [True, True, False, False]
