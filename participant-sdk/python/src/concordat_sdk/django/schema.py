"""Installs and upgrades Concordat's tables during `migrate`, and ends the branches that would block it."""

from __future__ import annotations

import functools
from contextlib import ExitStack
from typing import Any

from django.conf import settings  # type: ignore[import-untyped]
from django.db import router  # type: ignore[import-untyped]

from concordat_sdk._internal.adapters.mysql_install import needed_statements
from concordat_sdk._internal.participants import Participants
from concordat_sdk._internal.postgres import sql
from concordat_sdk.django.store import DjangoStore
from concordat_sdk.mysql import schema as mysql

LABEL = "concordat"
_recoveries = ExitStack()


def has_tables(alias: str) -> bool:
    """Tells whether the database gets the tables: it can take part, and the routers allow it."""
    return not DjangoStore(alias).configuration_problem() and bool(router.allow_migrate(alias, LABEL))


def is_installed(alias: str) -> bool:
    """Tells whether the database has Concordat's functions."""
    store = DjangoStore(alias)
    return bool(store.query(mysql.IS_INSTALLED if store.is_mysql() else sql.IS_INSTALLED, (), None))


def install(alias: str) -> None:
    """Installs or upgrades the tables and functions, if the database gets them."""
    if has_tables(alias):
        store = DjangoStore(alias)
        run = functools.partial(store.query, values=(), tx=None)
        for statement in needed_statements(run) if store.is_mysql() else [sql.schema_sql()]:
            run(statement)


def before_migrate(using: str, **_: Any) -> None:
    """Starts recovery, because a branch that a dead process has prepared holds locks that a migration needs."""
    _recoveries.close()  # an earlier migration may have failed
    if has_tables(using) and is_installed(using):
        options = getattr(settings, "CONCORDAT", {})
        _recoveries.enter_context(Participants(DjangoStore(using), **options).recovering())


def after_migrate(using: str, **_: Any) -> None:
    """Upgrades the tables, so that a new version of the package needs no new migration."""
    with _recoveries:
        install(using)
