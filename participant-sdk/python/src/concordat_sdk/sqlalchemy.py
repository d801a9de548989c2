"""A store on SQLAlchemy 2. The work gets a session as the service has it everywhere else."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import AbstractContextManager
from typing import Any

import sqlalchemy as sa
from sqlalchemy.orm import Session, sessionmaker

from concordat_sdk.store import Value, is_connection_lost

AT_ONCE = {"no_parameters": True}  # a % in a name is no placeholder, and several statements go as one message


def is_lost(error: BaseException) -> bool:
    return isinstance(error, sa.exc.DBAPIError) and (
        error.connection_invalidated
        or is_connection_lost(error, without_state=isinstance(error, sa.exc.OperationalError | sa.exc.InterfaceError))
    )


class SQLAlchemyStore:
    """`sessions` makes the service's sessions, if sessionmaker(engine) does not."""

    def __init__(self, engine: sa.Engine, sessions: sessionmaker[Session] | None = None) -> None:
        self._alone = engine.execution_options(isolation_level="AUTOCOMMIT")
        self._sessions = sessions or sessionmaker(engine)
        self.is_lost = is_lost

    def transaction(self) -> AbstractContextManager[Session]:
        return self._sessions.begin()

    def query(self, sql: str, values: Sequence[Value], tx: Session | None) -> Any:
        if tx is None:
            with self._alone.connect() as connection:
                return self._run(connection, sql, values)
        tx.flush()
        return self._run(tx.connection(), sql, values)

    def _run(self, connection: sa.Connection, sql: str, values: Sequence[Value]) -> Any:
        done = (
            connection.exec_driver_sql(sql, tuple(values))
            if values
            else connection.exec_driver_sql(sql, execution_options=AT_ONCE)
        )
        return done.scalar() if done.returns_rows else None
