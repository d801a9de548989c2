"""The layers of scripts/test: what is built, what runs, and what needs what. How they are scheduled: jobs.py."""

from __future__ import annotations

import argparse
import os
import secrets
import shutil
import sys
import threading
import time
from collections.abc import Callable, Sequence
from pathlib import Path

import needs
import results
from jobs import Console, Done, Job, Schedule, processors
from lint import RELEASED
from results import Result

SOURCE = Path(__file__).resolve().parent.parent
BUILD = SOURCE / "build"
RESULTS = BUILD / "results"
PROGRAMS = BUILD / "release"  # as they ship
SANITIZED = BUILD / "asan"

# Programs inherit nothing that would change what a test does.
SCRUBBED = ("GTEST_FILTER", "GTEST_SHUFFLE", "UPDATE_GOLDEN", "UPDATE_COSTS", "PYTEST_ADDOPTS", "CTEST_OUTPUT_ON_FAILURE")


CONFIGURING = threading.Lock()
configured: set[Path] = set()


def environment(build: Path, **extra: str) -> dict[str, str]:
    values = {name: value for name, value in os.environ.items() if name not in SCRUBBED}
    values["CONCORDAT_SOURCE_DIR"] = str(SOURCE)
    values["CONCORDAT_BUILD_DIR"] = str(build)
    values["PYTHONDONTWRITEBYTECODE"] = "1"
    values.update(extra)
    return values


def fresh_folder(path: Path) -> Path:
    shutil.rmtree(path, ignore_errors=True)
    path.mkdir(parents=True)
    return path


def build(folder: Path, *targets: str) -> Callable[[Console], Result]:
    """Configuring again picks up folders that were added; once in a run is enough."""

    def work(console: Console) -> Result:
        with CONFIGURING:
            if folder not in configured and console.run(["cmake", "--preset", folder.name]):
                configured.add(folder)
        done = (folder in configured
                and console.run(["ninja", "-C", folder, "-j", str(processors()), *targets]))
        return Result() if done else Result().broken(f"the build of {', '.join(targets)} ({folder.name}) failed")

    return work


def ctest(folder: Path, *labels: str) -> Callable[[Console], Result]:
    """Runs the C++ programs of these labels; each must have at least one."""

    def work(console: Console) -> Result:
        result = Result()
        for label in labels:
            details = fresh_folder(RESULTS / folder.name / label)
            summary = details / "ctest.xml"
            is_sanitized = folder == SANITIZED
            values = environment(
                folder,
                GTEST_OUTPUT=f"xml:{details}/",
                ASAN_OPTIONS="abort_on_error=0:detect_leaks=1:strict_string_checks=1",
                UBSAN_OPTIONS="print_stacktrace=1:halt_on_error=1",
                CONCORDAT_SANITIZED="1" if is_sanitized else "")
            succeeded = console.run(
                ["ctest", "--test-dir", folder, "-L", f"^{label}$", "-j", str(processors()), "--output-on-failure",
                 "--no-tests=error", "--output-junit", summary], values)
            counted = results.of_ctest(summary, details)
            if not succeeded and counted.failed == 0:
                counted.broken(f"ctest -L {label} failed")
            result.add(counted)
        return result

    return work


def pytest(folder: str, *arguments: str, timeout_seconds: int = 600) -> Callable[[Console], Result]:
    def work(console: Console) -> Result:
        junit = fresh_folder(RESULTS / "pytest" / folder.replace("/", "-")) / "pytest.xml"
        console.run(
            [sys.executable, "-m", "pytest", SOURCE / "tests" / folder, "-q", "--maxfail=10", "--durations=5",
             "-p", "no:cacheprovider", f"--timeout={timeout_seconds}", f"--junitxml={junit}",
             "-o", "junit_family=xunit2", "-o", "xfail_strict=true", *arguments],
            environment(PROGRAMS))
        return results.of_junit(junit, folder)

    return work


def fetch_broker(console: Console) -> Result:
    """Kafka's jars, and the archive of its classes: the brokers of the tests then start at once."""
    script = "import kafka; kafka.class_archive(kafka.broker_jars())"
    harness = environment(PROGRAMS, PYTHONPATH=str(SOURCE / "tests/integration/harness"))
    done = console.run([sys.executable, "-c", script], harness)
    return Result() if done else Result().broken("Kafka could not be fetched")


def build_released(console: Console) -> Result:
    """What tests put beside the programs of this version. Kept in the user's cache."""
    try:
        needs.history(RELEASED)
    except needs.Missing:
        return Result()  # the tests say so
    harness = SOURCE / "tests/integration/harness/released.py"
    wanted = {
        "825b72f": ("concordatd", "order-service", "inventory-service", "concordat-relay", "shipping-service"),
        "f02bd46": ("concordatd",),
    }
    done = all(console.run([sys.executable, harness, commit, *programs], environment(PROGRAMS, PYTHONPATH=str(SOURCE / "scripts")))
               for commit, programs in wanted.items())
    return Result() if done else Result().broken("the programs of released versions could not be built")


def lint(console: Console) -> Result:
    try:
        needs.history(RELEASED)
    except needs.Missing as reason:
        return Result().skipped("lint", str(reason))
    done = console.run([sys.executable, SOURCE / "scripts/lint.py"], environment(PROGRAMS))
    return Result(passed=1) if done else Result().broken("what is new is not clean")


WORKERS = ("--dist", "worksteal", "-n")  # each worker has servers of its own

JOBS = (
    # The programs come first: what waits for processes takes longest.
    Job("build programs", "", build(PROGRAMS, "coordinator/all", "participant-sdk/all", "tests/integration/api/all",
                                    "tests/integration/postgres/all", "tests/integration/relay/all", "tests/integration/upgrades/all",
                                    "tests/integration/mysql/all",
                                    "tests/fault/crash_points/all", "hot_paths", "concordat_relay_ceiling"), seconds=150),
    Job("fetch broker", "", fetch_broker, waits=True, seconds=20),
    Job("house", "house", pytest("house"), waits=True, seconds=10),
    Job("helm", "package", pytest("helm", "--ignore", str(SOURCE / "tests/helm/rendered")), waits=True, seconds=2),
    Job("costs", "costs", pytest("bench/hot_paths", timeout_seconds=1500), ("build programs",), seconds=10),
    Job("relay", "integration", pytest("integration/relay", *WORKERS, "3"), ("build programs", "fetch broker"), True, 200),
    Job("crash points", "fault", pytest("fault/crash_points"), ("build programs",), True, 80),
    Job("postgres", "integration", pytest("integration/postgres", *WORKERS, "2"), ("build programs",), True, 100),
    Job("mysql", "integration", pytest("integration/mysql", timeout_seconds=1500), ("build programs",), True, 90),
    Job("faults", "fault", pytest("fault", "--ignore", str(SOURCE / "tests/fault/crash_points"), *WORKERS, "2"),
        ("build programs",), True, 70),
    Job("orders", "integration", pytest("integration/orders"), ("build programs", "fetch broker"), True, 80),
    Job("api", "integration", pytest("integration/api", *WORKERS, "2"), ("build programs",), True, 70),
    Job("languages", "languages", pytest("languages", *WORKERS, "2"), ("build programs",), True, 40),
    Job("clients", "integration", pytest("clients", "-k", "go or typescript"), ("build programs",), True, 30),
    Job("console", "integration", pytest("console"), ("build programs",), True, 60),
    Job("package", "package", pytest("package"), ("build programs",), True, 60),
    Job("build unit tests", "", build(SANITIZED, "concordat_layer_unit", "concordat_layer_golden",
                                      "concordat_layer_fuzz"), seconds=120),
    Job("unit", "unit", ctest(SANITIZED, "unit"), ("build unit tests",), True, 40),
    Job("golden", "golden", ctest(SANITIZED, "golden"), ("build unit tests",), seconds=1),
    Job("fuzz", "fuzz", ctest(SANITIZED, "fuzz"), ("build unit tests",), seconds=20),
    Job("build released", "", build_released, seconds=60),
    Job("upgrades", "integration", pytest("integration/upgrades"), ("build programs", "fetch broker", "build released"), True, 40),
    Job("lint", "lint", lint, seconds=30),
    Job("build simulator", "", build(PROGRAMS, "concordat_layer_simulation", "simulation_trace", "simulation_story"),
        seconds=80),
    Job("simulation", "simulation", ctest(PROGRAMS, "simulation"), ("build simulator",), seconds=60),
    Job("models", "models", pytest("models", "--dist", "loadfile", "-n", "2", timeout_seconds=2400), ("build simulator",), seconds=60),
)
LAYERS = tuple(dict.fromkeys(job.layer for job in JOBS if job.layer))


def chosen(layers: Sequence[str]) -> list[Job]:
    """The jobs of these layers and what they need."""
    wanted = {job.name for job in JOBS if job.layer in layers}
    for job in reversed(JOBS):  # what is needed stands before
        if job.name in wanted:
            wanted.update(job.after)
    return [job for job in JOBS if job.name in wanted]


def summary(done: Sequence[Done], seconds: float) -> int:
    print("\n== summary")
    total = Result()
    for layer in LAYERS:
        ended = [one for one in done if one.job.layer == layer]
        if ended:
            result = Result()
            for one in ended:
                result.add(one.result)
            print(f"{layer:<12} {result.passed:>6} passed {result.failed:>5} failed "
                  f"{sum(one.seconds for one in ended):>7.0f} s")
            total.add(result)
    builds = [one for one in done if not one.job.layer]
    for one in builds:
        total.add(one.result)
    print(f"{'builds':<12} {sum(one.seconds for one in builds):>37.0f} s")
    for problem in total.problems:
        print(f"    {problem}")
    for what, tests in total.missing.items():
        print(f"tests that did not run: {tests}, for this machine lacks {what}")
    processors_busy = sum(one.processor_seconds for one in done)
    print(f"total time {seconds:.0f} s, much of it side by side, {processors_busy:.0f} s of processors; what each job said: {RESULTS.relative_to(SOURCE)}/logs")
    print(f"{total.passed} passed, {total.failed} failed", flush=True)
    return 1 if total.failed else 0


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="scripts/test", description="Build and run the test layers; without arguments all of them.")
    parser.add_argument("layers", nargs="*", metavar="layer", help=", ".join(LAYERS))
    layers = parser.parse_args().layers or LAYERS
    for name in layers:
        if name not in LAYERS:
            parser.error(f"unknown layer '{name}'; layers are {', '.join(LAYERS)}")
    # Each run looks somewhere else; the seed is printed, and given to all of them it repeats the run.
    os.environ.setdefault("CONCORDAT_SEED", str(secrets.randbelow(2**32)))
    print(f"CONCORDAT_SEED={os.environ['CONCORDAT_SEED']} repeats the choices of this run", flush=True)
    started = time.monotonic()
    done = Schedule(chosen(layers), SOURCE, RESULTS / "logs").run()
    return summary(done, time.monotonic() - started)


if __name__ == "__main__":
    sys.exit(main())
