"""scripts/test: which jobs it chooses, what it installs and builds for them, and which seeds they get."""

import os
import re
import select
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from needs import SOURCE
from runner import __main__ as command
from runner import budgets, changes
from runner.campaigns import CAMPAIGNS
from runner.choice import jobs_of
from runner.commands import Pytest, check
from runner.failures import Failures
from runner.jobs import GROUPS, IN_CI, JOBS, NAMES
from runner.plan import plan
from runner.results import Result, of_records
from runner.schedule import Console, Done, Job, Schedule
from runner.seeds import Seeds, seed_of
from runner.summary import print_summary

# Only scripts/campaign runs the first. The job `languages` runs the second by a pytest of its own.
ELSEWHERE = ("kubernetes/",)


def run(*command, **environment):
    return subprocess.run(
        command, cwd=SOURCE, env=os.environ | environment, capture_output=True, text=True, check=False
    )


def listed(*arguments):
    done = run("scripts/test", "--list", *arguments)
    assert done.returncode == 0, done.stderr
    return [line.split()[0] for line in done.stdout.splitlines()]


def packages(*needs):
    table = {line.split()[0]: line.split()[1:] for line in run("scripts/setup", "--list").stdout.splitlines()}
    return {package for need in needs for package in table[need]}


def needs_of(*names):
    return {need for job in plan(jobs_of(names)) for need in job.needs}


def write(folder, name, text):
    (folder / name).parent.mkdir(parents=True, exist_ok=True)
    (folder / name).write_text(text, encoding="ascii")


# ---------------------------------------------------------------------------------------------------- jobs


def test_every_file_of_tests_belongs_to_a_job():
    files = [file.relative_to(SOURCE / "tests").as_posix() for file in (SOURCE / "tests").rglob("test_*.py")]
    selections = [job.work for job in JOBS if isinstance(job.work, Pytest)]
    forgotten = [file for file in files if not any(selection.covers(file) for selection in selections)]
    assert [file for file in forgotten if not file.startswith(ELSEWHERE)] == []


def test_the_campaigns_name_every_file_of_theirs_and_no_missing_one():
    table = (SOURCE / "scripts/runner/campaigns.py").read_text(encoding="utf-8")
    named = {SOURCE / "tests" / path for path in re.findall(r'"(\w+/[\w/]+\.py)"', table)}
    assert [file for file in named if not file.exists()] == []
    with_tests = {file for file in (SOURCE / "tests").rglob("campaign_*.py") if "def test_" in file.read_text()}
    assert with_tests <= named


def test_a_single_test_that_one_job_leaves_out_is_run_by_another():
    selections = [job.work for job in JOBS if isinstance(job.work, Pytest)]
    left_out = {test for selection in selections for test in selection.without if "::" in test}
    assert left_out and left_out <= {test for selection in selections for test in selection.paths}


def test_continuous_integration_leaves_out_only_three_jobs():
    jobs = {line.split()[0] for line in run("bash", ".ci/run", "--list").stdout.splitlines()}
    assert set(NAMES) - jobs == {"unit", "golden", "mutants"}


def test_the_parts_of_a_run_have_each_job_once():
    jobs = [job for part in "123" for job in listed("--all", f"--part={part}/3") if job in NAMES]
    assert sorted(jobs) == sorted(NAMES)
    assert "such as 2/3, not '4/3'" in run("scripts/test", "--all", "--part=4/3").stderr


@pytest.mark.parametrize(("scope", "samples"), [("--ci", True), ("--all", False), ("--since=HEAD", False)])
def test_only_continuous_integration_samples(scope, samples):
    assert {job.samples for job in command._chosen(command._parser().parse_args([scope]))} == {samples}


def test_the_budgets_cover_each_job():
    assert set(budgets.BUDGETS) == {*IN_CI, budgets.STEPS}


def test_the_summary_names_overruns_retries_and_what_was_left_out(tmp_path, capsys):
    write(tmp_path, "1.left-out", "stores: gorm\na detail\n")
    write(tmp_path, "retries", "test_load on knex\n")
    job = Job("scenes", print, samples=True)
    print_summary([job], [Done(job, of_records(tmp_path), 1, 9999)], 1)
    said = capsys.readouterr().out
    assert re.search(r"9999 +\d+  scenes \(over budget\)", said)
    assert "scenes: stores: gorm\n" in said and "a detail" not in said
    assert "after a time limit: 1\n    test_load on knex\n" in said


def test_each_seeded_bug_of_the_simulator_still_fits_its_source(tmp_path):
    done = run("python3", "-B", "tests/simulation/mutants/generate.py", "--source", SOURCE, "--output", tmp_path)
    assert done.returncode == 0, done.stderr


def test_without_arguments_the_quick_jobs_run_after_one_build():
    assert listed() == ["build-quick", *GROUPS["quick"]]


@pytest.mark.parametrize(
    ("words", "presets"),
    [
        (["quick", "lint"], {"quick"}),
        (["tests/integration/api/test_tls.py"], {"quick"}),
        (["unit", "fuzz"], {"quick", "asan"}),
        (["quick", "relay"], {"release"}),
        (["api", "tests/scenes/test_load.py"], {"release"}),
    ],
)
def test_quick_jobs_take_the_optimised_build_only_if_it_is_compiled_anyway(words, presets):
    assert {job.targets.build.preset for job in jobs_of(words) if job.targets} == presets


def test_a_named_job_brings_only_its_own_steps():
    assert listed("relay") == ["build-programs", "fetch-broker", "relay"]
    assert listed("house") == ["house"]


def test_tests_inherit_no_variable_that_would_weaken_them(monkeypatch, tmp_path):
    for name in ("PYTHONOPTIMIZE", "PYTHONPATH", "GTEST_TOTAL_SHARDS", "PYTEST_ADDOPTS", "UPDATE_GOLDEN", "KEPT"):
        monkeypatch.setenv(name, "inherited")
    (tmp_path / "print.py").write_text(
        "import os; print('names:', *(name for name, value in os.environ.items() if value == 'inherited'))"
    )
    console = Console(tmp_path / "log", tmp_path, background=False)
    assert check(tmp_path / "print.py")(console).passed == 1
    assert console.path.read_text().endswith("names: KEPT\n")


def test_an_interrupt_ends_a_command_in_the_background_with_its_children(tmp_path):
    os.mkfifo(tmp_path / "pipe")
    # A shell ignores SIGINT in what it starts with &, and all children inherit that.
    command = ["env", "--default-signal=INT", "sh", "-c", "timeout --foreground 60 tail -f /dev/null > pipe; exit 0"]
    console = Console(tmp_path / "log", tmp_path, background=True)
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(console.run, command)
        with open(tmp_path / "pipe", "rb") as pipe:  # open while the child lives
            while not select.select([pipe], [], [], 0.05)[0]:
                console.interrupt()
        assert not running.result()
    assert not console.run(["true"])


def test_the_time_of_a_detached_server_counts_for_its_job(tmp_path):
    write(tmp_path, "server.py", "import time\nwhile time.process_time() < 0.5: pass")
    console = Console(tmp_path / "log", tmp_path, background=False)
    assert console.run(["sh", "-c", "pid=$(python3 server.py & echo $!); tail -s 0.1 --pid=$pid -f /dev/null"])
    assert console.processor_seconds >= 0.5


def test_an_unknown_job_or_seed_is_refused():
    assert "there is no job 'realy'" in run("scripts/test", "realy").stderr
    assert "CONCORDAT_SEED must be a whole number" in run("scripts/test", "--list", CONCORDAT_SEED="-1").stderr


def test_every_name_of_a_job_exists():
    named = {job for table in (GROUPS, changes.CONCERNS) for jobs in table.values() for job in jobs}
    assert named <= set(NAMES)
    everything = plan(JOBS)
    assert {name for job in everything for name in (*job.after, *job.behind)} <= {job.name for job in everything}


def test_the_manual_describes_every_job():
    first_cells = re.findall(
        r"^\| ([^|]+) \|", (SOURCE / "docs/internals/testing.md").read_text(encoding="utf-8"), re.MULTILINE
    )
    assert {*NAMES, *CAMPAIGNS} <= set(re.findall(r"`([a-z0-9-]+)`", " ".join(first_cells)))


# --------------------------------------------------------------------------------------------------- needs


def test_every_python_package_of_a_job_has_a_fixed_version():
    fixed = re.findall(r"^([\w.-]+)==", (SOURCE / "tests/requirements.txt").read_text(encoding="ascii"), re.MULTILINE)
    wanted = {name[4:].partition("[")[0] for name in packages(*needs_of(*NAMES)) if name.startswith("pip:")}
    assert wanted and wanted <= set(fixed)


def test_quick_jobs_and_demo_install_nothing_heavy():
    heavy = {"llvm-19", "chromium", "systemd", "krb5-kdc", "tool:go", "tool:node", "tool:mysql", "pip:clang-tidy"}
    assert heavy <= packages(*needs_of(*NAMES))
    assert not packages("demo") & heavy
    assert not packages(*needs_of(*GROUPS["quick"])) & {*heavy, "maven"}


def test_continuous_integration_stops_at_its_start_without_mysql(monkeypatch, capsys):
    monkeypatch.setenv("CI", "true")
    monkeypatch.setenv("CONCORDAT_MYSQL", "/nowhere/mysqld")
    ran = []
    wants = next(job.wants for job in JOBS if job.name == "mysql")
    job = Job("mysql", ran.append, needs=("python3",), wants=wants)
    assert not command.run([job], Seeds(1, SOURCE / "build/no-seeds"))
    said = capsys.readouterr().out
    assert "some tests of mysql cannot run, because this machine lacks MySQL" in said
    assert said.endswith("0 passed, 1 failed\n") and not ran


# ------------------------------------------------------------------------------------------------- changes


@pytest.mark.parametrize(
    ("path", "jobs"),
    [
        ("CHANGELOG.md", set()),
        ("openapi.yaml", {"clients", "compatibility"}),
        (
            "participant-sdk/include/concordat/tls.hpp",
            {"unit-sanitized", "postgres", "package", "compatibility", "lint"},
        ),
        ("participant-sdk/go/client.go", {"lint-libraries", "languages", "scenes", "silence", "consumers", "format"}),
        ("participant-sdk/src/mysql/session.cpp", {"mysql", "inbox", "scenes", "unit-sanitized", "lint"}),
        ("tests/fault/crash_points/crash_matrix.py", {"crash-points", "lint", "format"}),
        ("tests/integration/relay/README.md", {"relay"}),
        ("tests/harness/stack.py", set(NAMES)),
        ("something/new", set(NAMES)),
    ],
)
def test_a_changed_file_concerns_its_jobs(path, jobs):
    assert changes.concerned([path]) == jobs


def test_every_row_of_concerns_names_a_path_and_is_not_hidden_by_an_earlier_one():
    rows = list(changes.CONCERNS)
    assert [row for row in rows if not (SOURCE / row).exists()] == []
    assert [row for at, row in enumerate(rows) if row.startswith(tuple(rows[:at]))] == []


def test_changed_files_are_those_of_this_branch_committed_or_not(tmp_path):
    def git(folder, *arguments):
        subprocess.run(["git", "-c", "user.name=a", "-c", "user.email=a@b", *arguments], cwd=folder, check=True)

    def commit(folder):
        git(folder, "add", ".")
        git(folder, "commit", "--quiet", "--no-gpg-sign", "--message=change")

    upstream, clone = tmp_path / "upstream", tmp_path / "clone"
    for name in ("moved", "edited", "same"):
        write(upstream, name, name)
    git(upstream, "init", "--quiet")
    commit(upstream)
    with pytest.raises(changes.NoBase, match="--since"):
        changes.changed_files(upstream, None)
    git(tmp_path, "clone", "--quiet", upstream, clone)
    write(upstream, "theirs", "")
    commit(upstream)
    git(clone, "fetch", "--quiet")
    git(clone, "switch", "--quiet", "--create", "work")
    git(clone, "mv", "moved", "there")
    commit(clone)
    git(clone, "push", "--quiet", "--set-upstream", "origin", "work")
    write(clone, "edited", "again")
    write(clone, "not added ü", "")
    assert sorted(changes.changed_files(clone, None)) == ["edited", "moved", "not added ü", "there"]
    assert sorted(changes.changed_files(clone, "HEAD")) == ["edited", "not added ü"]


# --------------------------------------------------------------------------------------------------- seeds


@pytest.mark.parametrize("changed", ["coordinator/core/x.cpp", "migrations/x.sql", "participant-sdk/go/x.go"])
def test_the_seed_changes_with_the_tested_code_and_with_nothing_else(tmp_path, changed):
    write(tmp_path / "b", "participant-sdk/typescript/node_modules/pg/index.cjs", "text")
    for clone in ("a", "b"):
        write(tmp_path / clone, "coordinator/core/x.cpp", "int x;")
    for name in ("coordinator/api/y.cpp", "coordinator/core/README.md", "coordinator/core/x.cpp~"):
        write(tmp_path / "b", name, "text")
    assert seed_of(tmp_path / "a") == seed_of(tmp_path / "b")
    write(tmp_path / "b", changed, "int y;")
    assert seed_of(tmp_path / "a") != seed_of(tmp_path / "b")


@pytest.fixture
def seeded(tmp_path):
    """seeded(seed, failing): runs a job that fails with these seeds. Returns whether it passed, and its seeds."""

    def run_job(seed, failing=(), is_given=False):
        seen = []

        def work(console):
            seen.append(console.seed)
            return Result().broken("no") if console.seed in failing else Result(passed=1)

        seeds = Seeds(seed, tmp_path / "seeds", is_given)
        [done] = Schedule(
            [Job("search", work, seeded=True)], tmp_path, tmp_path / "logs", seeds, Failures(tmp_path)
        ).run()
        return not done.result.failed, seen

    return run_job


def test_a_seed_that_failed_runs_first_until_it_passes(seeded):
    assert seeded(7, failing=[7]) == (False, [7])
    assert seeded(7, failing=[7]) == (False, [7])
    assert seeded(8, failing=[7]) == (False, [7])
    assert seeded(8) == (True, [7, 8])
    assert seeded(8) == (True, [8])


def test_a_given_seed_runs_alone_and_does_not_hide_a_failed_one(seeded):
    assert seeded(7, failing=[7]) == (False, [7])
    assert seeded(9, is_given=True) == (True, [9])
    assert seeded(8, failing=[8]) == (False, [7, 8])


def test_a_job_does_not_run_after_its_build_has_failed(tmp_path):
    ran = []
    jobs = [Job("build", lambda _: Result().broken("no"), is_step=True), Job("test", ran.append, after=("build",))]
    done = Schedule(jobs, tmp_path, tmp_path / "logs", Seeds(1, tmp_path), Failures(tmp_path)).run()
    assert [one.result.failed for one in done] == [1, 1] and not ran
