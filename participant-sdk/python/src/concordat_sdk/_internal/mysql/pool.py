"""A pool for PyMySQL and mysqlclient, which have none."""

from __future__ import annotations

import contextlib
import os
import threading
from collections.abc import Callable, Iterator
from typing import Any

from concordat_sdk._internal.mysql.driver import DriverLink
from concordat_sdk.errors import Unavailable


class Pool:
    """Any thread may call it. The child of a fork neither uses nor closes the connections of its parent."""

    def __init__(self, connect: Callable[[], Any], size: int, timeout: float) -> None:
        if size < 1:
            raise ValueError(f"pool_size must be at least 1, not {size}")
        self.size = size
        self._connect = connect
        self._timeout = timeout
        self._by_process: dict[int, tuple[threading.Semaphore, list[Any]]] = {}

    @contextlib.contextmanager
    def transaction(self) -> Iterator[Any]:
        """Lends a connection for a transaction. Raises Unavailable after the time-out."""
        is_clean = False
        with self._lend(lambda connection: connection.rollback(), lambda: is_clean) as connection:
            try:
                yield connection
                connection.commit()
                is_clean = True
            except Exception:
                is_clean = _reset(connection)
                raise

    @contextlib.contextmanager
    def _lend(self, begin: Callable[[Any], object], is_clean: Callable[[], bool]) -> Iterator[Any]:
        """`begin` sends the first statement, which shows whether an idle connection still works.

        The borrower ends the transaction. If it is not clean afterwards, the connection is closed.
        """
        slots, idle = self._own()
        if not slots.acquire(timeout=self._timeout):
            raise Unavailable(f"all {self.size} connections of the pool are in use")
        connection = None
        try:
            for candidate in _drain(idle):
                with contextlib.suppress(Exception):  # a new connection tells whether the error stays
                    connection = _begun(candidate, begin)
                    break
            connection = connection or _begun(self._connect(), begin)
            yield connection
        finally:
            if connection is not None and is_clean():
                idle.append(connection)
            elif connection is not None:
                DriverLink(connection).close()
            slots.release()

    def close_idle(self) -> None:
        """Closes the connections that are not in use."""
        for connection in _drain(self._own()[1]):
            DriverLink(connection).close()

    def _own(self) -> tuple[threading.Semaphore, list[Any]]:
        return self._by_process.setdefault(os.getpid(), (threading.Semaphore(self.size), []))


def _drain(idle: list[Any]) -> Iterator[Any]:
    with contextlib.suppress(IndexError):
        while True:
            yield idle.pop()


def _begun(connection: Any, begin: Callable[[Any], object]) -> Any:
    try:
        connection.autocommit(False)
        begin(connection)
    except BaseException:
        DriverLink(connection).close()
        raise
    return connection


def _reset(connection: Any) -> bool:
    """Rolls back. Closes the connection and returns False if that fails."""
    try:
        connection.rollback()
    except Exception:  # noqa: BLE001 - each driver has its own errors
        DriverLink(connection).close()
        return False
    return True
