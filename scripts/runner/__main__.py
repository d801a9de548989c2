"""The command line of scripts/test and scripts/campaign: chooses jobs, installs what they need, runs them."""

from __future__ import annotations

import argparse
import os
import secrets
import signal
import subprocess
import sys
import textwrap
import time
from collections.abc import Sequence
from dataclasses import replace

import needs
from needs import SOURCE

from . import budgets, changes, choice
from .campaigns import CAMPAIGNS, ON_REQUEST
from .commands import BUILD, RELEASE, RESULTS
from .failures import Failures
from .jobs import GROUPS, IN_CI, NAMES
from .plan import plan
from .schedule import Job, Schedule
from .seeds import Seeds, seed_of
from .stress import stressed
from .summary import print_summary

FAILURES = Failures(RESULTS / "failed-jobs")
STRESS_TIMES = 3


def _parser() -> argparse.ArgumentParser:
    lists = {"jobs": NAMES, **{f"group {name}": jobs for name, jobs in GROUPS.items()}}
    parser = argparse.ArgumentParser(
        prog="scripts/test",
        description="Runs the quick jobs, or the jobs that are named. docs/internals/testing.md describes each.",
        epilog="\n".join(
            textwrap.fill(f"{title}: {', '.join(jobs)}", 100, subsequent_indent="    ", break_on_hyphens=False)
            for title, jobs in lists.items()
        ),
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument(
        "names",
        nargs="*",
        metavar="JOB",
        help="a job, a group of jobs, or single tests: tests/FILE.py[::TEST], tests/FILE_test.cpp, "
        "a GoogleTest name as Suite[.case], or tests/golden/transcripts/FILE.txt",
    )
    scope = parser.add_mutually_exclusive_group()
    scope.add_argument("--changed", action="store_true", help="the quick jobs, and those that a change concerns")
    scope.add_argument("--ci", action="store_true", help="as continuous integration: a seeded part of each matrix")
    scope.add_argument("--all", action="store_true", help="all jobs, without that draw")
    parser.add_argument("--failed", action="store_true", help="the tests that have failed, and have not passed since")
    parser.add_argument("--part", metavar="K/N", help="only the Kth of N parts of --ci or --all")
    parser.add_argument("--since", metavar="COMMIT", help="as --changed, but compare with this commit")
    parser.add_argument("--stress", action="store_true", help="repeat the chosen or changed tests beside busy loops")
    parser.add_argument("--times", type=int, metavar="N", help=f"the rounds of --stress ({STRESS_TIMES})")
    parser.add_argument("--keep-going", action="store_true", help="go on after a cheap job or a build has failed")
    parser.add_argument("--list", action="store_true", help="print the chosen jobs and their needs, and run nothing")
    return parser


def _campaign_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="scripts/campaign",
        description="Runs what continuous integration leaves out, for hours. docs/internals/testing.md describes it.",
        epilog=f"parts: {', '.join(CAMPAIGNS)}",
    )
    parser.add_argument("names", nargs="*", metavar="PART", help=f"by default all but {', '.join(ON_REQUEST)}")
    parser.add_argument("--list", action="store_true", help="print the chosen parts and their needs, and run nothing")
    parser.set_defaults(keep_going=True)
    return parser


def _chosen_campaigns(names: Sequence[str]) -> list[Job]:
    if unknown := sorted(set(names) - set(CAMPAIGNS)):
        raise ValueError(f"there is no part '{unknown[0]}'; --help lists the parts")
    return [job for name, job in CAMPAIGNS.items() if name in names or not (names or name in ON_REQUEST)]


def _chosen(options: argparse.Namespace) -> list[Job]:
    """Raises ValueError or NoBase with a message for the user."""
    if options.times is not None and (options.times < 1 or not options.stress):
        raise ValueError("--times needs --stress, and a number from 1")
    if options.part is not None and (options.names or not (options.ci or options.all)):
        raise ValueError("--part needs --ci or --all, without names of jobs")
    if options.failed and (options.all or options.changed):
        raise ValueError("--failed cannot go with --all or --changed")
    if options.failed and options.stress:
        raise ValueError("--stress cannot go with --failed; name the test: --stress tests/FILE.py::TEST")
    if options.failed:
        last_build = RESULTS / "logs/build-quick.log"  # a failure may show only with the same compiler
        optimised = last_build.exists() and bytes(BUILD / RELEASE) in last_build.read_bytes()
        named = choice.jobs_of(options.names or set(FAILURES.jobs()) & set(NAMES), optimised)
        failed = [job for job in named if job.name in FAILURES.jobs()]
        if not failed:
            raise ValueError("no failure is on record, so --failed has nothing to repeat")
        return [replace(job, only_failed=True, samples=options.ci) for job in failed]
    words = {*options.names, *(NAMES if options.all else IN_CI if options.ci and not options.names else ())}
    if options.part is not None:
        words = set(budgets.part_of(words, options.part))
    if options.changed or options.since is not None or (options.stress and not words):
        files = changes.changed_files(SOURCE, options.since)
        print(f"changed files: {len(files)}", file=sys.stderr)
        words |= choice.changed_tests(files) if options.stress else {"quick", *changes.concerned(files)}
    jobs = choice.jobs_of(sorted(words) or ["quick"], optimised=options.ci or options.all)
    jobs = [replace(job, samples=options.ci) for job in jobs]
    return [stressed(job, options.times or STRESS_TIMES) for job in jobs] if options.stress else jobs


def _seeds(is_fresh: bool) -> Seeds:
    given = os.environ.get("CONCORDAT_SEED", "").strip()
    if given and not (given.isascii() and given.isdigit() and len(given) < 19):
        raise ValueError(f"CONCORDAT_SEED must be a whole number of at most 18 digits, not '{given}'")
    own = secrets.randbits(32) if is_fresh else seed_of(SOURCE)
    return Seeds(int(given) if given else own, RESULTS / "failed-seeds", is_given=bool(given))


def _report_missing(jobs: Sequence[Job]) -> int:
    """Prints a line for each thing that the machine lacks, and returns their number."""
    lacking: dict[str | None, list[str]] = {}
    for job in jobs:
        for probe in job.wants:
            try:
                probe()
            except needs.Missing as reason:
                lacking.setdefault(needs.missing(str(reason)), []).append(job.name)
    for what, names in lacking.items():
        print(f"some tests of {', '.join(names)} cannot run, because this machine lacks {what}")
    return len(lacking)


def run(jobs: Sequence[Job], seeds: Seeds, keep_going: bool = False) -> bool:
    wanted = sorted({need for job in jobs for need in job.needs})
    if subprocess.run([SOURCE / "scripts/setup", *wanted], check=False).returncode != 0:
        print("what the jobs need could not be installed\n0 passed, 1 failed")
        return False
    if (lacking := _report_missing(jobs)) and needs.is_ci():
        print(f"with CI=true every test must run\n0 passed, {lacking} failed")
        return False
    print(f"CONCORDAT_SEED={seeds.current} repeats the choices of this run", flush=True)
    for name, value in sorted(os.environ.items()):
        if name.startswith("CONCORDAT_") and name != "CONCORDAT_SEED":
            print(f"the tests inherit {name}" + (f"={value}" if value.isdigit() else ""))
    for job in jobs:
        for seed in seeds.of(job.name)[:-1]:
            print(f"{job.name} has failed with the seed {seed}, so it runs with that seed first", flush=True)
    started = time.monotonic()
    done = Schedule(jobs, SOURCE, RESULTS / "logs", seeds, FAILURES, keep_going).run()
    return not print_summary(jobs, done, time.monotonic() - started).failed


def main() -> int:
    is_campaign = sys.argv[1:2] == ["--campaign"]
    parser = _campaign_parser() if is_campaign else _parser()
    options = parser.parse_intermixed_args(sys.argv[2:] if is_campaign else sys.argv[1:])
    try:
        jobs = plan(_chosen_campaigns(options.names) if is_campaign else _chosen(options))
        seeds = _seeds(is_fresh=is_campaign)
    except (ValueError, changes.NoBase) as error:
        parser.error(str(error))
    if options.list:
        for job in jobs:
            print(f"{job.name:<24} {' '.join(job.needs)}".rstrip())
        return 0
    # A shell ignores SIGINT in what it starts with &. The jobs would inherit that, and nothing could interrupt them.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:  # nohup ignores it
        signal.signal(signal.SIGHUP, signal.default_int_handler)  # a closed terminal ends the jobs as Ctrl-C does
    try:
        return 0 if run(jobs, seeds, options.keep_going) else 1
    except KeyboardInterrupt:
        print("\ninterrupted")
        return 130


if __name__ == "__main__":
    sys.exit(main())
