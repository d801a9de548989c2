"""Tells a job of `--ci` which libraries have not changed since it last passed, so that it tests only one of them.

The user's cache has an empty file for each state of a library with which the job has passed. A new machine therefore
tests all libraries. A change of the nodes meets C++ and the one library that tests/harness/matrix.py draws.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable
from pathlib import Path

import git_files

from .results import Result
from .schedule import Console, Work

LANGUAGES = ("python", "java", "typescript", "go")
JOBS = ("languages", "scenes")
_SHARED = (
    *("migrations/", "participant-sdk/contract/", "participant-sdk/examples/", "openapi.yaml", "package.json"),
    *("docs/sdk/", "docs/guides/", "scripts/package", "scripts/setup", "scripts/install/"),
    *("tests/requirements.txt", "tests/harness/", "tests/languages/", "tests/scenes/"),
)


def states(source: Path, files: Iterable[Path]) -> dict[str, str]:
    """For each language, a hash of its own folders and of the files that all libraries and their tests share."""
    own = {one: (f"participant-sdk/{one}/", f"tests/languages/{one}/") for one in LANGUAGES}
    digests = {one: hashlib.sha256() for one in LANGUAGES}
    for file in files:
        name = file.relative_to(source).as_posix()
        owners = [one for one in LANGUAGES if name.startswith(own[one])]
        for language in owners or (LANGUAGES if name.startswith(_SHARED) else ()):
            digests[language].update(name.encode() + hashlib.sha256(file.read_bytes()).digest())
    return {language: digest.hexdigest()[:24] for language, digest in digests.items()}


def remembering(work: Work, folder: Path, *, is_whole: bool) -> Work:
    """Remembers in `folder` that a whole job has passed. `--failed` only reads it, to repeat the same choices."""

    def remembered(console: Console) -> Result:
        if not (git_files.SOURCE / ".git").exists():
            return work(console)
        now = states(git_files.SOURCE, git_files.all_files())
        marks = {language: folder / f"{language}-{state}" for language, state in now.items()}
        console.unchanged = [language for language, mark in marks.items() if mark.exists()]
        result = work(console)
        if is_whole and not (result.failed or result.missing or console.is_interrupted):
            folder.mkdir(parents=True, exist_ok=True)
            for mark in marks.values():
                mark.touch()
        return result

    return remembered
