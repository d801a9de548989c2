"""The kinds of work that jobs do: build targets, run ctest or pytest, run a script."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import threading
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

import needs
from needs import SOURCE

from . import results
from .cpp_tests import Selection
from .results import Result
from .schedule import Console, Work

BUILD = SOURCE / "build"
RESULTS = BUILD / "results"
PYTHON = BUILD / "venv/bin/python"
HARNESS = SOURCE / "tests/harness"
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "concordat"
# Each Python process would otherwise compile the harness, the library and its tests again.
BYTECODE = CACHE / "bytecode"
UNOPTIMISED, RELEASE, SANITIZED, THREADS = "quick", "release", "asan", "tsan"  # presets of CMake
INCREMENTAL = "incremental"  # the preset for single C++ tests

# Programs inherit no variable that begins like these. Such a one could leave out tests, or switch their assertions off.
_SCRUBBED = ("GTEST_", "CTEST_", "PYTEST_", "PYTHON", "UPDATE_GOLDEN", "UPDATE_COSTS")

_MOST_FAILURES = 10  # pytest then leaves out the remaining tests
_HANG_SECONDS = 900  # as concordat_register_test() gives a program under ctest

_configuring = threading.Lock()
_configured: set[str] = set()


def _processors() -> str:
    return str(max(2, len(os.sched_getaffinity(0))))


def _environment(console: Console, **extra: str) -> dict[str, str]:
    return {
        # Node.js ignores the machine's certificate authorities, which a company's proxy may need.
        "NODE_EXTRA_CA_CERTS": "/etc/ssl/certs/ca-certificates.crt",
        **{name: value for name, value in os.environ.items() if not name.startswith(_SCRUBBED)},
        "PATH": f"{needs.TOOLS}:{os.environ['PATH']}",
        "CONCORDAT_SOURCE_DIR": str(SOURCE),
        "CONCORDAT_BUILD_DIR": str(console.build or ""),
        "TSAN_OPTIONS": f"log_path='{RESULTS / console.path.stem / results.RACE}'",
        "CONCORDAT_SEED": str(console.seed),
        "CONCORDAT_SAMPLE": "1" if console.samples else "",
        "CONCORDAT_UNCHANGED": " ".join(console.unchanged),
        "PYTHONHASHSEED": str(console.seed % 2**32),  # the order of a set is a choice too
        "PYTHONPYCACHEPREFIX": str(BYTECODE),
        **extra,
    }


def _fresh_reports(console: Console) -> Path:
    """An empty folder for the job's JUnit files."""
    folder = RESULTS / console.path.stem
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    return folder


def _is_configured(preset: str) -> bool:
    """Whether scripts/configure has made this build, in this clone and from the current presets."""
    try:
        cache = (BUILD / preset / "CMakeCache.txt").read_bytes()
        is_newer = (BUILD / preset / "build.ninja").stat().st_mtime > (SOURCE / "CMakePresets.json").stat().st_mtime
    except FileNotFoundError:
        return False
    return is_newer and b"=" + bytes(SOURCE / "cmake/ConcordatDebianOnly.cmake") in cache


def build(preset: str, *targets: str) -> Work:
    """Configures once in a run, which finds folders that were added.

    The build for single tests saves that time after its first run. Ninja configures it again if a CMake file changes.
    """

    def work(console: Console) -> Result:
        with _configuring:
            if preset == INCREMENTAL and _is_configured(preset):
                _configured.add(preset)
            if preset not in _configured and console.run([SOURCE / "scripts/configure", preset]):
                _configured.add(preset)
        compilers = subprocess.check_output(SOURCE / "scripts/compile-jobs", text=True).strip()
        if preset in _configured and console.run(["ninja", "-C", BUILD / preset, "-j", compilers, *targets]):
            return Result()
        return Result().broken(f"the build of {', '.join(targets)} ({preset}) failed")

    return work


def _counts(defaults: Mapping[str, object]) -> dict[str, str]:
    """Variables whose names begin with CONCORDAT_, such as the number of kills. The user may replace numbers."""
    named = {f"CONCORDAT_{name}": value for name, value in defaults.items()}
    return {name: (isinstance(value, int) and os.environ.get(name)) or str(value) for name, value in named.items()}


def in_turn(*parts: Work) -> Work:
    """Stops at the first part that fails."""

    def work(console: Console) -> Result:
        total = Result()
        for part in parts:
            total.add(part(console))
            if total.failed:
                break
        return total

    return work


def ctest(preset: str, label: str, *names: str) -> Work:
    """Runs the C++ programs that have this label, or the named ones among them. There must be at least one."""

    def work(console: Console) -> Result:
        summary = RESULTS / console.path.stem / "ctest.xml"
        chosen = (results.failed_programs(summary) if console.only_failed else ()) or names
        details = _fresh_reports(console)
        environment = _environment(
            console,
            GTEST_OUTPUT=f"xml:{details}/",
            # ThreadSanitizer allows no new thread after a fork.
            GTEST_DEATH_TEST_STYLE="threadsafe" if preset == THREADS else "fast",
            ASAN_OPTIONS="abort_on_error=0:detect_leaks=1:strict_string_checks=1",
            UBSAN_OPTIONS="print_stacktrace=1:halt_on_error=1",
            CONCORDAT_SANITIZED="1" if preset in (SANITIZED, THREADS) else "",
        )
        environment["TSAN_OPTIONS"] += ":handle_segv=0"  # a death test raises it; any other crash fails its program
        options = ["-j", _processors(), "--output-on-failure", "--no-tests=error", "--output-junit", str(summary)]
        options += ["-L", f"^{label}$", "-R", f"^({'|'.join(map(re.escape, chosen)) or '.*'})$"]
        succeeded = console.run(["ctest", "--test-dir", BUILD / preset, *options], environment)
        result = results.of_ctest(summary, details)
        result.add(results.of_races(details))
        return result.ended(succeeded, f"ctest -L {label}")

    return work


@dataclass(frozen=True)
class GoogleTest:
    """Runs each selection in a process of its own, so that one that matches no test fails.

    It leaves no summary of ctest, so --failed then repeats the whole job.
    """

    selections: Sequence[Selection]

    def __call__(self, console: Console) -> Result:
        assert console.build is not None
        reports = _fresh_reports(console)
        total = Result()
        for number, one in enumerate(self.selections):
            junit, what = reports / f"{number}.xml", f"{one.program} --gtest_filter={one.filter}"
            command = ["env", f"--chdir={reports}", "timeout", "--foreground", str(_HANG_SECONDS)]
            command += [str(console.build / "bin" / one.program), f"--gtest_filter={one.filter}"]
            succeeded = console.run(command, _environment(console, GTEST_OUTPUT=f"xml:{junit}"))
            total.add(results.of_junit(junit, what).ended(succeeded, what))
        return total


@dataclass(frozen=True)
class Pytest:
    """Runs the tests in `paths` except those in `without`. Both are relative to tests/, and may name single tests."""

    paths: tuple[str, ...]
    without: tuple[str, ...] = ()
    workers: int = 1  # each worker has servers of its own
    options: tuple[str, ...] = ("--timeout=600",)
    counts: Mapping[str, object] = field(default_factory=dict)  # see _counts()

    def covers(self, path: str) -> bool:
        """Whether a file, relative to tests/, lies in what this runs."""

        def is_in(places: tuple[str, ...]) -> bool:
            return any(path == place or path.startswith(f"{place}/") for place in places)

        return is_in(tuple(place.partition("::")[0] for place in self.paths)) and not is_in(self.without)

    def __call__(self, console: Console) -> Result:
        reports = _fresh_reports(console)
        junit, suites = reports / "pytest.xml", reports / "suites"
        suites.mkdir()  # for the JUnit files of test programs that the tests start
        memory = RESULTS / "failed-tests" / console.path.stem
        arguments = [
            *(f"tests/{path}" for path in self.paths),
            *(f"--deselect=tests/{path}" if "::" in path else f"--ignore=tests/{path}" for path in self.without),
            *(("--dist=worksteal", f"--numprocesses={self.workers}") if self.workers > 1 else ()),
            *("-q", f"--maxfail={_MOST_FAILURES}", "--durations=5", f"--junitxml={junit}"),
            *("-o", f"cache_dir={memory}"),
            *(("--last-failed",) if console.only_failed else ()),
            *("-o", "junit_family=xunit2", "-o", "xfail_strict=true"),
            *self.options,
        ]
        environment = _environment(console, CONCORDAT_REPORTS=str(suites), **_counts(self.counts))
        succeeded = console.run([PYTHON, "-m", "pytest", *arguments], environment)
        result = results.of_junit(junit, self.paths[0])
        for file in sorted(suites.rglob("*.xml")):
            result.add(results.of_junit(file, str(file.relative_to(suites))))
        result.add(results.of_races(reports))
        result.add(results.of_records(suites))
        if result.failed >= _MOST_FAILURES or not all(one.startswith(results.FAILED) for one in result.problems):
            # pytest remembers no race, skip or test that it left out. Without its memory, --failed runs every test.
            shutil.rmtree(memory, ignore_errors=True)
        return result.ended(succeeded, f"pytest {self.paths[0]}")


def fetch_broker(console: Console) -> Result:
    """Fetches Kafka's jars and makes the archive of its classes, so that the brokers of the tests start quickly."""
    script = "import kafka; kafka.class_archive(kafka.broker_jars()); kafka.broker_jars(kafka.KAFKA_3)"
    succeeded = console.run([PYTHON, "-c", script], _environment(console, PYTHONPATH=str(HARNESS)))
    return Result().ended(succeeded, "fetching Kafka")


def build_released(console: Console) -> Result:
    """Builds the programs of the last release into the user's cache."""
    try:
        needs.history()
    except needs.Missing:
        return Result()  # the tests report it
    environment = _environment(console, PYTHONPATH=str(SOURCE / "scripts"))
    succeeded = console.run([PYTHON, HARNESS / "released.py"], environment)
    return Result().ended(succeeded, "the build of released versions")


def check(script: str, *arguments: str) -> Work:
    """Runs a script of scripts/, which counts as one test."""

    def work(console: Console) -> Result:
        if console.run([PYTHON, SOURCE / "scripts" / script, *arguments], _environment(console)):
            return Result(passed=1)
        return Result().broken(f"failed: scripts/{script}")

    return work


def shell(line: str, **counts: object) -> Work:
    """Runs a line of Bash at the top of the clone, which counts as one test."""

    def work(console: Console) -> Result:
        if console.run(["bash", "-euo", "pipefail", "-c", line], _environment(console, **_counts(counts))):
            return Result(passed=1)
        return Result().broken(f"failed: {line}")

    return work


def lint(console: Console) -> Result:
    try:
        needs.history()
    except needs.Missing as reason:
        return Result().skipped("lint", str(reason))
    return check("lint.py")(console)
