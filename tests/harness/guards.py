"""Reads the seeded bugs of tests/house/guards.toml, whose first lines explain the format."""

from __future__ import annotations

import importlib
import inspect
import tomllib
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import pytest
from needs import SOURCE

FUNCTIONS = "migrations/functions/"


@dataclass(frozen=True)
class Bug:
    name: str
    edits: tuple[tuple[str, str, str], ...]  # Each has a file, its right text and the wrong one.
    test: str

    def __str__(self) -> str:
        return self.name

    @property
    def test_file(self) -> str:
        return self.test.partition("::")[0]

    @property
    def test_name(self) -> str:
        return self.test.partition("::")[2].partition("[")[0]

    @property
    def last_parameter(self) -> str:
        return self.test.removesuffix("]").rpartition("-")[2]

    def is_in(self, folder: str) -> bool:
        return self.edits[0][0].startswith(folder)

    def wrong_texts(self, root: Path) -> dict[Path, str]:
        """Returns what the files below `root` would contain with this bug."""
        texts: dict[Path, str] = {}
        for file, right, wrong in self.edits:
            text = texts.get(root / file) or (root / file).read_text(encoding="utf-8")
            assert text.count(right) == 1, f"{file} has {right!r} {text.count(right)} times"
            texts[root / file] = text.replace(right, wrong)
        return texts

    def plant(self, root: Path) -> None:
        for path, text in self.wrong_texts(root).items():
            path.write_text(text, encoding="utf-8")

    def bound_test(self, request: pytest.FixtureRequest) -> Callable[[], None]:
        """Returns the bug's test with the fixtures of the running test, which must be in the same folder."""
        test = getattr(importlib.import_module(Path(self.test_file).stem), self.test_name)
        return partial(test, *map(request.getfixturevalue, inspect.signature(test).parameters))


BUGS = [
    Bug(name, tuple((edit["file"], edit["right"], edit["wrong"]) for edit in (row, *row.get("also", ()))), row["test"])
    for name, row in tomllib.loads((SOURCE / "tests/house/guards.toml").read_text(encoding="utf-8")).items()
]


def in_functions(dialect: str) -> tuple[list[Bug], list[Bug]]:
    """Returns the bugs that a comparison with the model must catch, and those that other tests must catch."""
    bugs = [bug for bug in BUGS if bug.is_in(f"{FUNCTIONS}{dialect}/")]
    modelled = [bug for bug in bugs if bug.test_name == "test_every_schedule_follows_the_model"]
    return modelled, [bug for bug in bugs if bug not in modelled]
