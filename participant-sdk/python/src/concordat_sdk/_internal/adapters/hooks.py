"""Checks that a library has the undocumented members that an adapter relies on. Its version number decides nothing."""

from __future__ import annotations

import operator
from collections.abc import Sequence


class Hooks:
    """`tested` names the versions that the tests run. Each keyword is a kind of object, with paths to its members."""

    def __init__(self, tested: str, **members: Sequence[str]) -> None:
        self._tested = tested
        self._members = members

    def problem(self, **objects: object) -> str | None:
        """Returns what these objects lack and the remedy, or None."""
        missing = [
            f"{kind}.{path}" for kind, one in objects.items() for path in self._members[kind] if not _has(one, path)
        ]
        return self.lack(", ".join(missing)) if missing else None

    def lack(self, hook: str) -> str:
        """Returns the problem of a missing hook."""
        return f"the installed library lacks {hook}, which Concordat needs: use a tested version ({self._tested})"


def raise_if(problem: str | None) -> None:
    """Raises RuntimeError if there is a problem."""
    if problem:
        raise RuntimeError(problem)


def _has(owner: object, path: str) -> bool:
    try:
        operator.attrgetter(path)(owner)
    except AttributeError:
        return False
    return True
