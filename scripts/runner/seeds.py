"""The seed from which tests make their random choices.

It follows from the code that seeded tests try: what the simulator runs, the SQL and the libraries. The same code
therefore meets the same faults in every clone, and each change of that code meets new ones. An edit would hide a
failure by changing the seed, so a job keeps a seed that has failed until the job passes with it.
"""

from __future__ import annotations

import hashlib
from dataclasses import dataclass
from pathlib import Path

_FOLDERS = (
    *("coordinator/core", "coordinator/log", "tests/simulation", "migrations"),
    *(f"participant-sdk/{name}" for name in ("src", "python", "java", "typescript", "go")),
)
_CODE = (".cpp", ".hpp", ".proto", ".py", ".sql", ".java", ".cjs", ".mjs", ".go")
_INSTALLED = {"node_modules", "site-packages", "target", "build"}  # what a library's own tools leave in its folder


def seed_of(source: Path) -> int:
    """Reads the files, not git: a change has the same seed before and after its commit."""
    digest = hashlib.sha256()
    for folder in _FOLDERS:
        for file in sorted((source / folder).rglob("[!.]*")):
            if file.suffix in _CODE and file.is_file() and _INSTALLED.isdisjoint(file.relative_to(source).parts):
                digest.update(hashlib.sha256(file.read_bytes()).digest())
    return int.from_bytes(digest.digest()[:4], "big")


@dataclass(frozen=True)
class Seeds:
    """The seeds of one run. Each job has a file of its own, so jobs may use this from their threads."""

    current: int
    failed: Path  # a folder with a file for each job, which lists the seeds that have failed
    is_given: bool = False  # the user has named the seed, and no other one runs

    def of(self, job: str) -> list[int]:
        """The seeds with which the job must pass, in their order."""
        earlier = [] if self.is_given else self._failed(job)
        return [*(seed for seed in earlier if seed != self.current), self.current]

    def note(self, job: str, seed: int, passed: bool) -> None:
        kept = [other for other in self._failed(job) if other != seed] + ([] if passed else [seed])
        self.failed.mkdir(parents=True, exist_ok=True)
        if kept:
            (self.failed / job).write_text("".join(f"{one}\n" for one in kept), encoding="ascii")
        else:
            (self.failed / job).unlink(missing_ok=True)

    def _failed(self, job: str) -> list[int]:
        file = self.failed / job
        return [int(word) for word in file.read_bytes().split() if word.isdigit()] if file.exists() else []
