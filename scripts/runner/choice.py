"""Turns the arguments of a run into its jobs. Each function raises ValueError with a message for the user."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import replace
from pathlib import PurePosixPath

from needs import SOURCE

from . import cpp_tests
from .commands import INCREMENTAL, RELEASE, GoogleTest, Pytest
from .jobs import GROUPS, JOBS, NAMES, QUICK_UNOPTIMISED
from .programs import programs
from .schedule import Build, Job

_IN_CPP = ("unit", "golden", "fuzz", "simulation")  # folders of tests/ that have a job of the same name
_BUILD_SELECTED = Build("build-incremental", INCREMENTAL, ("gtest",), first=True)


def jobs_of(words: Collection[str], optimised: bool = False) -> list[Job]:
    """A word is a job, a group, a file of pytest, or C++ tests (cpp_tests.py). ::TEST may follow a file of pytest.

    Quick jobs take the optimised build if `optimised` is set, or if another chosen job compiles it anyway.
    """
    in_cpp = dict.fromkeys(one for word in words if cpp_tests.is_named_by(word) for one in cpp_tests.selected_by(word))
    words = [word for word in words if not cpp_tests.is_named_by(word)]
    tests = [str(PurePosixPath(word)).removeprefix("tests/") for word in words if "/" in word]
    names = {job for word in words if "/" not in word for job in GROUPS.get(word, (word,))}
    if unknown := sorted(names - set(NAMES)):
        raise ValueError(f"there is no job '{unknown[0]}'; --help lists the jobs")
    owners = {test: _owner(test) for test in tests}
    if unknown := [test for test, owner in owners.items() if owner is None]:
        raise ValueError(f"no job runs 'tests/{unknown[0]}'; name a job, or a file that exists below tests/")
    quick = {job.name: job for job in QUICK_UNOPTIMISED}
    others = [job for job in JOBS if job.name not in quick and (job.name in names or job in owners.values())]
    optimised |= any(job.targets and job.targets.build.preset == RELEASE for job in others)
    chosen = []
    for listed in JOBS:
        own = tuple(test for test, owner in owners.items() if owner is listed)
        job = listed if optimised else quick.get(listed.name, listed)
        if job.name in names:
            chosen.append(job)
        elif own and isinstance(job.work, Pytest):
            chosen.append(replace(job, work=replace(job.work, paths=own, without=()), is_partial=True))
        elif selections := tuple(one for one in in_cpp if one.job == job.name):
            targets = programs(_BUILD_SELECTED, *(one.program for one in selections))
            chosen.append(replace(job, work=GoogleTest(selections), targets=targets, is_partial=True))
    return chosen


def changed_tests(files: Iterable[str]) -> set[str]:
    """The words for jobs_of() that run these files. A fixture or a test in another language brings its whole job."""
    words = set()
    for file in files:
        if file.startswith("participant-sdk/") and "/tests/" in file:
            words.add("languages")
        below = file.removeprefix("tests/")
        if below == file or file.endswith(".md"):
            continue
        if (folder := below.partition("/")[0]) in _IN_CPP:
            words.add(folder)
        elif owner := _owner(below):
            is_collected = PurePosixPath(file).match("test_*.py")
            words.add(file if is_collected else owner.name)
    if not words:
        raise ValueError("no test has changed; name the jobs or files that --stress shall repeat")
    return words


def _owner(test: str) -> Job | None:
    file = test.partition("::")[0]
    if not (SOURCE / "tests" / file).is_file():
        return None
    return next((job for job in JOBS if isinstance(job.work, Pytest) and job.work.covers(file)), None)
