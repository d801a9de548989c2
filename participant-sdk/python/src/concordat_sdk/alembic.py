"""Lets Alembic install Concordat's tables, and keeps autogenerate from dropping them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from concordat_sdk._internal.adapters.mysql_install import needed_statements
from concordat_sdk._internal.postgres.sql import schema_sql
from concordat_sdk.mysql.schema import mysql_schema_statements


def include_name(name: str | None, type_: str, parent_names: Mapping[Any, Any]) -> bool:
    """Hides the tables whose names begin with `concordat_`. Pass it to `context.configure`, or call it in your own."""
    return not (type_ == "table" and (name or "").startswith("concordat_"))


def upgrade() -> None:
    """Installs or upgrades Concordat's tables and functions. Call it in a revision's `upgrade`.

    It skips what the database already has, and also works with `--sql`. Raises the errors of SQLAlchemy.
    """
    from alembic import op  # it exists only while a migration runs

    context = op.get_context()
    is_mysql = context.dialect.name in ("mysql", "mariadb")
    statements = mysql_schema_statements() if is_mysql else [schema_sql()]
    if context.as_sql and is_mysql:  # the command mysql would split a procedure at its semicolons
        statements = ["DELIMITER //", *(f"{one} //" for one in statements), "DELIMITER ;"]
    elif is_mysql:
        statements = needed_statements(lambda sql: op.get_bind().exec_driver_sql(sql).scalar())
    for statement in statements:
        if context.as_sql:
            context.impl.static_output(statement)
        else:
            op.get_bind().exec_driver_sql(statement, execution_options={"no_parameters": True})
