"""The private members of SQLAlchemy that both stores use, also for joined work and on MySQL."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import sqlalchemy as sa
from sqlalchemy.orm import Session

from concordat_sdk._internal.adapters.hooks import Hooks

HOOKS = Hooks(
    "SQLAlchemy 2.0 and 2.1",
    Connection=(
        "_begin_impl",
        "_execution_options",
        "_commit_impl",
        "_rollback_impl",
        "_savepoint_impl",
        "_dbapi_connection",
        "_transaction",
        "dispatch._join",
    ),
    Session=("_flushing", "dispatch.after_commit.listeners"),
    SessionTransaction=("_connections", "_prepare_impl"),
    QueuePool=("_max_overflow",),
)


def hook_problem(engine: sa.Engine) -> str | None:
    """Inspects sample objects. They never connect, and the application's listeners do not hear of them."""
    no_driver: Any = object()
    try:
        connection = sa.Connection(engine, no_driver, _has_events=False, _allow_revalidate=False)
    except TypeError:
        return HOOKS.lack("the argument _has_events or _allow_revalidate of Connection")
    session = Session()
    pool = {"QueuePool": engine.pool} if isinstance(engine.pool, sa.QueuePool) else {}
    if problem := HOOKS.problem(Connection=connection, Session=session, **pool):
        return problem
    vars(session)["dispatch"] = _NoListeners()
    return HOOKS.problem(SessionTransaction=session.begin())


class _NoListeners:
    def __getattr__(self, _event: str) -> Callable[..., None]:
        return lambda *_: None
