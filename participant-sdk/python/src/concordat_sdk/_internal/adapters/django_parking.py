"""Moves the driver's connection of an open part between threads. Each keeps its own wrapper, with its tenant."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import Any

from django.db import connections  # type: ignore[import-untyped]

Session = dict[str, Any]  # the members of a wrapper that belong to its driver's connection


class Parked:
    """Takes the connection from this thread, so that the end of the request does not close it.

    With CONN_MAX_AGE the connection of an ended part joins `spares`, and the next such thread gets it.
    """

    def __init__(self, using: str, spares: list[Session]) -> None:
        self._using = using
        self._spares = spares
        try:
            replacement = spares.pop()
        except IndexError:
            replacement = _not_connected()
        self._session = _swap(connections[using], replacement)

    @contextlib.contextmanager
    def lent(self) -> Iterator[Any]:
        """Gives the connection to this thread's wrapper, and yields that. The thread's own connection waits."""
        wrapper = connections[self._using]
        own = _swap(wrapper, self._session)
        try:
            yield wrapper
        finally:
            session = self._session = _swap(wrapper, own)
            if session["connection"] is not None and not session["in_atomic_block"]:
                self._spares.append(session)


def _not_connected() -> Session:
    flags = ("autocommit", "in_atomic_block", "needs_rollback", "closed_in_transaction", "errors_occurred")
    flags_of_checks = ("health_check_enabled", "health_check_done", "run_commit_hooks_on_set_autocommit_on")
    return {
        **dict.fromkeys((*flags, *flags_of_checks), False),
        **dict.fromkeys(("connection", "close_at", "rollback_exc")),
        **{name: [] for name in ("atomic_blocks", "savepoint_ids", "run_on_commit")},
        "commit_on_exit": True,
    }


def _swap(wrapper: Any, session: Session) -> Session:
    before = {name: getattr(wrapper, name) for name in session}
    vars(wrapper).update(session)
    if hasattr(wrapper, "search_path_set_schemas"):  # django-tenants must send the tenant's path again
        wrapper.search_path_set_schemas = None
    return before
