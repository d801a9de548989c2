"""The jobs that `scripts/test --failed` repeats. No other run reads this record."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class Failures:
    """A job is on record from a failure until it passes. pytest and ctest remember which of its tests have failed."""

    folder: Path  # has an empty file for each job

    def jobs(self) -> set[str]:
        return {file.name for file in self.folder.glob("*")}

    def note(self, job: str, passed: bool) -> None:
        if passed:
            (self.folder / job).unlink(missing_ok=True)
        else:
            self.folder.mkdir(parents=True, exist_ok=True)
            (self.folder / job).touch()
