"""Notices when a lock ends before the joined work that it guards."""

from __future__ import annotations

from collections.abc import Collection

from concordat_sdk._internal.shared.coordinators.scope import Scope, current_scope
from concordat_sdk.errors import Doubt

EARLY = (
    "the lock {} ends before the transaction commits, so its next holder does not see these writes: "
    "call fence() under it, or take it outside the transaction"
)
ONCE = (
    "once() would record work that can still abort: call it outside the transaction, or use a unique key in the table"
)


class LockWatch:
    """Follows the part in which a lock was granted, until the release."""

    def __init__(self, names: Collection[str]) -> None:
        scope = current_scope()
        self._scope = scope if scope and scope.is_open else None
        self._names = names
        self._before = _effects(self._scope) if self._scope else 0
        if self._scope and (inner := self._scope._work.inner):
            inner.watchers += 1

    def before_once(self) -> None:
        """Raises Doubt instead of recording work that can still abort. The release then adds no doubt."""
        if scope := self._end():
            scope._work.doubt("once", ONCE)

    def released(self) -> Doubt | None:
        """Returns the error of a release that has failed the part."""
        scope = self._end()
        if scope is None or scope._work.fenced.issuperset(self._names):
            return None
        return scope._work.note_doubt("early-unlock", EARLY.format(", ".join(self._names)))

    def _end(self) -> Scope | None:
        """Returns the part if it still runs, and has written or got a receipt under the lock."""
        scope, self._scope = self._scope, None
        if scope and (inner := scope._work.inner):
            inner.watchers -= 1
        return scope if scope and scope.is_open and _effects(scope) > self._before else None


def _effects(scope: Scope) -> int:
    return scope._confirmations + (scope._work.inner.commits if scope._work.inner else 0)
