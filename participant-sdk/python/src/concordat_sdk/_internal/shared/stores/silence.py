"""Gives up a database server that has vanished without closing its connections.

Linux would wait 15 minutes for an acknowledgement, and two hours for an answer. A server that is only busy still
acknowledges packets, so these limits end no slow statement. A value that the application has set stays.
"""

from __future__ import annotations

import contextlib
import contextvars
import functools
import os
import socket
from collections.abc import Iterator, Mapping
from typing import Any

CONNECT_SECONDS = 5
TCP_LIMITS = {  # by their names in libpq
    "keepalives": (socket.SOL_SOCKET, "SO_KEEPALIVE", 1),
    "keepalives_idle": (socket.IPPROTO_TCP, "TCP_KEEPIDLE", 5),
    "keepalives_interval": (socket.IPPROTO_TCP, "TCP_KEEPINTVL", 2),
    "tcp_user_timeout": (socket.IPPROTO_TCP, "TCP_USER_TIMEOUT", 10_000),
}


def connect_options(given: Mapping[str, Any], timeout: str = "connect_timeout") -> dict[str, Any]:
    """Returns what to add to the options of a connection for decisions. `timeout` is the driver's name for it."""
    if given.keys() & {"service", "read_default_file"} or "PGSERVICE" in os.environ:  # a file may have the values
        return {}
    wanted: dict[str, Any] = {} if "PGCONNECT_TIMEOUT" in os.environ else {timeout: CONNECT_SECONDS}
    if "," in str(given.get("host")) and "PGTARGETSESSIONATTRS" not in os.environ:
        wanted["target_session_attrs"] = "read-write"
    return {name: value for name, value in wanted.items() if name not in given}


def limit(driver: Any, undo: contextlib.ExitStack | None = None) -> None:
    """Sets TCP limits on a driver's connection. `undo` removes them, even after the driver has closed its socket."""
    # The connection may be closed, local, or that of an unknown driver.
    with contextlib.suppress(Exception), contextlib.ExitStack() as own:
        number = _socket_of(driver).fileno()
        is_blocking = os.get_blocking(number)
        duplicate = (undo or own).enter_context(socket.fromfd(number, socket.AF_INET, socket.SOCK_STREAM))
        os.set_blocking(number, is_blocking)  # socket.setdefaulttimeout() has changed it for both
        named = {one.keyword.decode() for one in driver.pgconn.info if one.val} if hasattr(driver, "pgconn") else ()
        for name, level, option, default, value in _changes():
            if name not in named and duplicate.getsockopt(level, option) == default:
                duplicate.setsockopt(level, option, value)
                if undo:
                    undo.callback(_restore, duplicate, level, option, default)


def _restore(duplicate: socket.socket, level: int, option: int, value: int) -> None:
    with contextlib.suppress(OSError):  # the connection is broken
        duplicate.setsockopt(level, option, value)


def _socket_of(driver: Any) -> Any:
    """libpq and mysqlclient have `fileno` themselves. The other drivers hide their sockets."""
    if transport := getattr(driver, "_transport", None) or getattr(driver, "_writer", None):
        return transport.get_extra_info("socket")
    return getattr(driver, "_sock", driver)


@functools.cache
def _changes() -> list[tuple[str, int, int, int, int]]:
    """Lists the limits that this system has, each with name, level, option, default and value."""
    with socket.socket() as new:
        return [
            (name, level, option, new.getsockopt(level, option), value)
            for name, (level, constant, value) in TCP_LIMITS.items()
            if (option := getattr(socket, constant, None)) is not None
        ]


class _Loan(contextlib.ExitStack):
    """The connection that a consumer has borrowed from the application's pool, and the way to undo its limits."""

    driver: Any = None


_loan: contextvars.ContextVar[_Loan | None] = contextvars.ContextVar("concordat_loan", default=None)


@contextlib.contextmanager
def limited() -> Iterator[None]:
    """Limits the first connection that a store reports in the block, until the block ends."""
    with _Loan() as loan:
        token = _loan.set(loan)
        try:
            yield
        finally:
            _loan.reset(token)


def borrowed(driver: Any) -> None:
    """A store calls it before the first statement of a transaction."""
    if (loan := _loan.get()) and loan.driver is None:
        loan.driver = driver
        limit(driver, loan)


@contextlib.contextmanager
def unlimited() -> Iterator[None]:
    """Surrounds a handler, whose statements have only the limits of the application."""
    if (loan := _loan.get()) is None:
        yield
        return
    loan.close()
    token = _loan.set(None)
    try:
        yield
    finally:
        _loan.reset(token)
        limit(loan.driver, loan)
