"""Watches what Django does beside the connection of the work: other aliases and threads, and outer middleware."""

from __future__ import annotations

import functools
import logging
import weakref
from collections.abc import Callable, Collection
from typing import Any

from django.conf import settings  # type: ignore[import-untyped]
from django.core.signals import request_finished  # type: ignore[import-untyped]
from django.db import OperationalError, connections, router  # type: ignore[import-untyped]
from django.db.backends.signals import connection_created  # type: ignore[import-untyped]

from concordat_sdk._internal.adapters.django_lending import LENT
from concordat_sdk._internal.inner import own_rows
from concordat_sdk._internal.inner.bystander import Bystander
from concordat_sdk._internal.inner.proxies import Driven, first_value
from concordat_sdk._internal.inner.server import Query
from concordat_sdk._internal.inner.statements import read_statement
from concordat_sdk._internal.inner.work_state import current, current_work
from concordat_sdk._internal.shared.concurrency import run
from concordat_sdk._internal.shared.gate import is_in_transaction
from concordat_sdk.errors import error_code

OWN_ROW = f"{own_rows.WAITED}: list JoiningMiddleware first in MIDDLEWARE, and JoinedViewMiddleware last"
REPLICA = (
    "a router sends this read to the database {!r}, which cannot see the writes of joined work: "
    "let db_for_read() return the primary while concordat_sdk.current_xid() is set"
)
OR_LIST = ", or list {!r} in CONCORDAT_OUTSIDE_DATABASES if its use never belongs to a transaction"


def outside_aliases() -> Collection[str]:
    """Returns the databases whose use is always outside the transaction."""
    return getattr(settings, "CONCORDAT_OUTSIDE_DATABASES", ())


def watch_connections() -> None:
    """Watches this thread's connections. The signal covers those that connect later."""
    _watch_router()
    for connection in connections.all(initialized_only=True):
        _watch(connection)


def _watch(connection: Any, **_: Any) -> None:
    if _execute not in connection.execute_wrappers:
        connection.execute_wrappers.insert(0, _execute)  # execute_wrapper() removes the last one


connection_created.connect(_watch)


def _execute(execute: Callable[..., Any], sql: object, values: Any, many: bool, context: dict[str, Any]) -> Any:
    if current.get() is None or hasattr(connection := context["connection"], LENT):
        return execute(sql, values, many, context)
    if connection.alias in outside_aliases():
        return execute(sql, values, many, context)
    inner = work.inner if (work := current_work()) else None
    remedy = "" if inner and inner.alias == connection.alias else OR_LIST.format(connection.alias)
    bystander = Bystander(
        connection.vendor, _query_of(connection), lambda: _is_bare(connection), database_of(connection), remedy
    )
    with Driven(bystander.sending(sql, opens_cursor=bool(getattr(context["cursor"], "name", None)))):
        return execute(sql, values, many, context)


def database_of(connection: Any) -> object:
    """Returns a value that is equal for the aliases of one database."""
    return [connection.vendor, *(connection.settings_dict.get(name) for name in ("HOST", "PORT", "NAME"))]


def _query_of(connection: Any) -> Query:
    async def query(text: str) -> Any:
        with connection.wrap_database_errors:
            return first_value(connection.connection, text)

    return query


def _is_bare(connection: Any) -> bool:
    is_in_block = connection.vendor == "postgresql" and is_in_transaction(connection.connection)
    return connection.autocommit and not is_in_block


@functools.cache
def _watch_router() -> None:
    choose = router.db_for_read

    def db_for_read(model: Any, **hints: Any) -> Any:
        alias, work = choose(model, **hints), current_work()
        if work and (inner := work.inner) and database_of(connections[alias]) != inner.database:  # see Bystander
            is_replica = getattr(connections[router.db_for_write(model, **hints)], LENT, None) is inner
            if is_replica and alias not in outside_aliases() and run(inner.hides_writes()):
                work.doubt("unseen-write", REPLICA.format(alias) + OR_LIST.format(alias))
        return alias

    router.db_for_read = db_for_read


class OwnRows:
    """Limits the lock waits of a request whose part is prepared. The decision cannot come before its response."""

    def __init__(self, is_prepared: Callable[[], bool]) -> None:
        self._is_prepared = is_prepared

    def install(self, connection: Any) -> None:
        """Watches the connection until the request has finished."""
        _forget_own_rows()
        request_finished.connect(_forget_own_rows)
        _installed.add(self)
        connection.execute_wrappers.insert(0, self)

    def __call__(self, execute: Callable[..., Any], sql: object, values: Any, many: bool, context: Any) -> Any:
        connection = context["connection"]
        is_mysql = connection.vendor == "mysql"
        if hasattr(connection, LENT) or not (self._is_prepared() and read_statement(sql, is_mysql=is_mysql).effect):
            return execute(sql, values, many, context)
        query = _query_of(connection)
        try:
            with Driven(own_rows.on_mysql(query) if is_mysql else own_rows.on_postgres(query, _is_bare(connection))):
                return execute(sql, values, many, context)
        except OperationalError as error:
            if error_code(error) not in own_rows.LOCK_TIMEOUTS:
                raise
            logging.getLogger("concordat").error("%s", OWN_ROW)
            raise OperationalError(OWN_ROW) from error


_installed: weakref.WeakSet[OwnRows] = weakref.WeakSet()  # while it is empty, the signal costs a request nothing


def _forget_own_rows(**_: Any) -> None:
    for connection in connections.all(initialized_only=True) if _installed else ():
        connection.execute_wrappers[:] = [one for one in connection.execute_wrappers if not isinstance(one, OwnRows)]
