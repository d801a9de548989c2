"""Finds the C++ tests that an argument of scripts/test names. It reads the sources, so nothing is compiled for that."""

from __future__ import annotations

import re
from dataclasses import dataclass
from functools import cache
from pathlib import PurePosixPath

from needs import SOURCE

# The folders of tests/ whose files have programs of their own in the build `incremental`, and the job of each.
_JOBS = {"unit/": "unit", "bench/load_generator/": "unit", "golden/": "golden"}
_ONLY_AS_JOB = {"simulation/mutants/": "mutants", "simulation/": "simulation", "fuzz/": "fuzz"}
_TRANSCRIPTS = PurePosixPath("golden/transcripts")

# GoogleTest prints a parametrized test as Prefix/Suite.case/parameter.
_NAME = re.compile(r"(?P<prefix>[A-Z]\w*/)?(?P<suite>[A-Z]\w*)(?:\.(?P<case>\w+)(?P<parameter>/\w+)?)?")
_DEFINITION = re.compile(r"^TEST(?:_F|_P)?\(\s*(\w+),\s*(\w+)\s*\)", re.MULTILINE)


@dataclass(frozen=True)
class Selection:
    """Tests of one file."""

    job: str
    program: str  # see concordat_add_program_per_test_file() in cmake/ConcordatTargets.cmake
    filter: str  # for --gtest_filter


def is_named_by(word: str) -> bool:
    """Whether the word has the form of a C++ file, a transcript or a name of GoogleTest. Jobs have no capitals."""
    return word.endswith((".cpp", ".txt")) or _NAME.fullmatch(word) is not None


def selected_by(word: str) -> list[Selection]:
    """Returns one selection or more. Raises ValueError with a message for the user."""
    if not word.endswith((".cpp", ".txt")) and (name := _NAME.fullmatch(word)):
        return _of_name(name)
    file = PurePosixPath(str(PurePosixPath(word)).removeprefix(f"{SOURCE}/").removeprefix("tests/"))
    if not (SOURCE / "tests" / file).is_file():
        raise ValueError(f"there is no file '{word}' below tests/; give its path from the top of the repository")
    if file.parent == _TRANSCRIPTS:
        return selected_by(f"Transcript.is_as_recorded/{file.stem}")
    return [_selection(file, "*")]


def _of_name(name: re.Match[str]) -> list[Selection]:
    suite, case = name["suite"], name["case"]
    files = [
        file
        for file, tests in _definitions().items()
        if any(one[0] == suite and case in (None, one[1]) for one in tests)
    ]
    if not files:
        raise ValueError(f"there is no C++ test '{name[0]}'; name a suite, or one test as Suite.case")
    prefixes = [name["prefix"]] if name["prefix"] else ["", "*/"]
    cases = ["*"] if case is None else [case + name["parameter"]] if name["parameter"] else [case, f"{case}/*"]
    patterns = ":".join(f"{prefix}{suite}.{one}" for prefix in prefixes for one in cases)
    # The simulator may have a suite of the same name as a unit test. It counts only if it is the only one.
    return [_selection(file, patterns) for file in [file for file in files if _job_in(_JOBS, file)] or files]


def _selection(file: PurePosixPath, patterns: str) -> Selection:
    if whole := _job_in(_ONLY_AS_JOB, file):
        raise ValueError(f"the tests of 'tests/{file}' run only with their job: scripts/test {whole}")
    job = _job_in(_JOBS, file)
    if job is None or not _definitions().get(file):
        raise ValueError(f"'tests/{file}' has no unit or golden tests; name a *_test.cpp that has some, or a job")
    lists = SOURCE / "tests" / file.with_name("CMakeLists.txt")
    if not lists.is_file() or file.name not in re.split(r"[\s()]", lists.read_text(encoding="utf-8")):
        raise ValueError(f"'tests/{file}' is not built; add it to {lists.relative_to(SOURCE)}")
    return Selection(job, "-".join(file.with_suffix("").parts), patterns)


def _job_in(table: dict[str, str], file: PurePosixPath) -> str | None:
    return next((job for folder, job in table.items() if str(file).startswith(folder)), None)


@cache
def _definitions() -> dict[PurePosixPath, list[tuple[str, str]]]:
    """The suite and the case of each test, by its file below tests/."""
    tests = SOURCE / "tests"
    return {
        PurePosixPath(file.relative_to(tests)): _DEFINITION.findall(file.read_text(encoding="utf-8"))
        for folder in (*_JOBS, *_ONLY_AS_JOB)
        for file in sorted((tests / folder).rglob("*_test.cpp"))
    }
