"""Lets the application's own SQLAlchemy sessions take part: their listeners hear the outcome, not their `commit()`."""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import Any

import sqlalchemy as sa
from sqlalchemy.orm import Session, SessionTransaction

from concordat_sdk._internal.adapters.sqlalchemy_connections import BorrowedConnection, SharedConnection
from concordat_sdk._internal.inner.messages import UNCOMMITTED
from concordat_sdk._internal.participant.branch import Branch
from concordat_sdk._internal.shared.coordinators.scope import Scope, current_scope
from concordat_sdk._internal.shared.gate import Gate

OUTCOME_EVENTS = ("after_commit", "after_rollback", "after_soft_rollback")


class SharedSessions(SharedConnection):
    """The sessions of one part. `own` is the store's session. `call(function, *arguments)` runs a listener."""

    def __init__(self, own: Session, gate: Gate, scope: Scope, branch: Branch, call: Callable[..., Any]) -> None:
        work = getattr(own, "_concordat_transaction", None)  # after its first request the session has no connection
        super().__init__(work.connection if work else own.connection(), gate, scope)
        self._own = own
        self._branch = branch
        self._call = call
        self._sessions: set[Session] = set()

    def adopt(self, session: Session) -> None:
        """Follows the present transaction of a session."""
        root = session.get_transaction()
        if session is not self._own and root is not None:
            self._sessions.add(session)
            vars(root)["commit"] = functools.partial(self._commit, root)

    def close(self) -> None:
        """Fails the part if changes are left. A session that has only read gets a new connection at its next use."""
        for session in list(self._sessions):
            if self._has_changes(session):
                self.scope.fail(UNCOMMITTED)
            if root := session.get_transaction():
                if getattr(vars(root).get("commit"), "func", None) == self._commit:  # and not that of another part
                    del vars(root)["commit"]
                readers = {one for one in self.borrowers if not one.has_written}
                root._connections = {bind: one for bind, one in root._connections.items() if one[0] not in readers}
        super().close()

    def _has_changes(self, session: Session) -> bool:
        changed = [*session.new, *session.deleted, *filter(session.is_modified, session.dirty)]
        return any(session.get_bind(type(one)).engine.pool is self.connection.engine.pool for one in changed)

    def _commit(self, root: SessionTransaction, _to_root: bool = False) -> None:
        dispatch: Any = root.session.dispatch
        root._prepare_impl()
        borrowed = [one for one, *_ in root._connections.values() if isinstance(one, BorrowedConnection)]
        lenders = [one._shared for one in borrowed if one in one._shared.borrowers]
        if root._connections and not lenders:
            SessionTransaction.commit(root)  # the session belongs to another database
            return
        listeners, dispatch.after_commit = dispatch.after_commit, lambda _session: None
        try:
            SessionTransaction.commit(root)
        finally:
            dispatch.after_commit = listeners
        if any(getattr(dispatch, name) for name in OUTCOME_EVENTS):
            lender = next((one for one in lenders if isinstance(one, SharedSessions)), self)  # may be a second part
            report = functools.partial(lender._call, _report, root)
            lender._branch.after_outcome(report, is_needed=awaits_outcome(root.session))


def awaits_outcome(session: Session) -> bool:
    """Tells whether this use of the session has asked for the outcome: by a listener of its own, or through `info`.

    Listeners of the class alone do not count. Otherwise each request that only reads would take a step.
    """
    events = [getattr(session.dispatch, name) for name in OUTCOME_EVENTS]
    return any(one.listeners or (one and any(session.info.values())) for one in events)


@functools.cache
def watch_sessions() -> None:
    """Lets each part learn of the sessions that are used in it."""
    for name in ("after_transaction_create", "after_begin", "after_attach"):
        sa.event.listen(Session, name, _adopt)


def _adopt(session: Session, *_: Any) -> None:
    for scope in current._with_seconds() if (current := current_scope()) else ():
        if scope.is_open and scope.shared:
            scope.shared.adopt(session)


def _report(root: SessionTransaction, is_committed: bool) -> None:
    session = root.session
    if is_committed:
        session.dispatch.after_commit(session)
    else:
        session.dispatch.after_rollback(session)
        session.dispatch.after_soft_rollback(session, root)
