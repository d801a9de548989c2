"""Asks git which files a clone has, and which of them are newer than a release."""

from __future__ import annotations

import subprocess
from pathlib import Path

SOURCE = Path(__file__).resolve().parent.parent


def _git(*arguments: str) -> list[str]:
    """Returns the lines that git prints."""
    command = ["git", "-c", "core.quotePath=false", *arguments]
    return subprocess.run(command, cwd=SOURCE, text=True, check=True, stdout=subprocess.PIPE).stdout.splitlines()


def _existing(names: set[str]) -> list[Path]:
    return sorted(SOURCE / name for name in names if (SOURCE / name).is_file())


def reaches(commit: str) -> bool:
    """Returns whether the history of the clone goes back to the commit. That of a shallow clone may end earlier."""
    command = ["git", "merge-base", "--is-ancestor", commit, "HEAD"]
    return subprocess.run(command, cwd=SOURCE, check=False, stderr=subprocess.DEVNULL).returncode == 0


def all_files() -> list[Path]:
    """Returns the files that git does not ignore, tracked or not."""
    return _existing(set(_git("ls-files", "--cached", "--others", "--exclude-standard")))


def new_files(release: str) -> list[Path]:
    """Returns the files that were added after the release, tracked or not. A moved file stays as old as it was."""
    changes = _git("log", "--reverse", "-M", "--name-status", "--format=", f"{release}..HEAD")
    changes += _git("diff", "-M", "--name-status", "HEAD")
    new = set(_git("ls-files", "--others", "--exclude-standard"))
    for change in changes:
        kind, name, *moved = change.split("\t")
        if kind == "A":
            new.add(name)
        elif moved and name in new:
            new.add(moved[0])
    return _existing(new)
