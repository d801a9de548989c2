"""Lets `scripts/test --ci` run a part of each matrix of tests. Every other run takes all combinations.

A matrix repeats the same test with interchangeable things, such as ORMs, old releases or seeded bugs. The seed of the
run chooses among them, so the same commit makes the same choice in every worker of pytest, and on every machine
that finds the same libraries unchanged.

    RELEASES = matrix.draw("releases", ("0.4.0", "0.5.0", "0.6.0"))  # One choice for the whole run.

    @pytest.mark.sampled("server")  # Each test chooses for itself among the values of this parameter.
    def test_something(server): ...

    @pytest.mark.library("java")  # Like a parameter `language`, it leaves the test out with its library.
    def test_java(): ...

All forms record what they leave out, and the summary of the run prints it. pytest.ini loads this module as a plugin.
"""

from __future__ import annotations

import hashlib
import os
import random
from collections import defaultdict
from collections.abc import Iterable
from pathlib import Path

import pytest


def is_sampling() -> bool:
    return os.environ.get("CONCORDAT_SAMPLE") == "1"


def draw(what: str, choices: Iterable[str], count: int = 1) -> list[str]:
    """Returns `count` of the choices in their order, or all of them if the run does not sample."""
    names = list(choices)
    kept = _drawn(what, names, count)
    if left_out := [name for name in names if name not in kept]:
        record(f"{what}: {', '.join(left_out)}")
    return [name for name in names if name in kept]


def libraries_left_out() -> set[str]:
    """All but one of the libraries with which this job has already passed. See scripts/runner/libraries.py."""
    unchanged = os.environ.get("CONCORDAT_UNCHANGED", "").split()
    return set(unchanged) - set(draw("unchanged libraries", unchanged))


def _drawn(what: str, names: list[str], count: int) -> set[str]:
    if not is_sampling():
        return set(names)
    chance = random.Random(f"{os.environ.get('CONCORDAT_SEED', '')} {what}")
    return set(chance.sample(sorted(names), min(count, len(names))))


def record(line: str, details: Iterable[str] = ()) -> None:
    """Adds a line to the summary. Its file is named after it, because each worker of pytest records the same lines."""
    if folder := os.environ.get("CONCORDAT_REPORTS"):
        file = Path(folder, f"{hashlib.sha256(line.encode()).hexdigest()[:12]}.left-out")
        file.write_text("\n".join((line, *details, "")), encoding="utf-8")


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line(
        "markers", "sampled(*parameters, keep=1): --ci runs `keep` of the cases that differ only in these parameters"
    )
    config.addinivalue_line("markers", "library(language): --ci may leave the test out if that library is unchanged")


def _language_of(item: pytest.Item) -> object:
    if mark := item.get_closest_marker("library"):
        return mark.args[0]
    return item.callspec.params.get("language") if hasattr(item, "callspec") else None


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """A test that lacks the marked parameters always runs, so the mark can stand on a whole module."""
    rows: dict[tuple[str, int], list[str]] = defaultdict(list)
    unchanged = libraries_left_out()
    left_out = {item.nodeid for item in items if _language_of(item) in unchanged}
    for item in (item for item in items if item.nodeid not in left_out):
        marks = list(item.iter_markers("sampled"))
        sampled = {name for mark in marks for name in mark.args}
        if (case := getattr(item, "callspec", None)) and sampled & case.params.keys():
            others = [(name, id(value)) for name, value in case.params.items() if name not in sampled]
            rows[f"{item.nodeid.partition('[')[0]} {others}", marks[0].kwargs.get("keep", 1)].append(item.nodeid)
    left_out |= {one for (_, keep), cases in rows.items() for one in set(cases) - _drawn(min(cases), cases, keep)}
    if left_out:
        record(f"{len(left_out)} cases of parametrized tests", sorted(left_out))
        config.hook.pytest_deselected(items=[item for item in items if item.nodeid in left_out])
        items[:] = [item for item in items if item.nodeid not in left_out]
