"""Chooses the statements that an installation on MySQL or MariaDB needs."""

from __future__ import annotations

import re
from collections.abc import Callable

from concordat_sdk.mysql.schema import mysql_schema_statements

CREATE = re.compile(r"^CREATE (?:TABLE|PROCEDURE) IF NOT EXISTS (\w+)", re.MULTILINE)
NAMES = """SELECT CAST(JSON_ARRAYAGG({0}_name) AS CHAR) FROM information_schema.{0}s
 WHERE {0}_schema = DATABASE() AND LEFT({0}_name, 10) = 'concordat_'"""


def needed_statements(query: Callable[[str], object]) -> list[str]:
    """Leaves out what exists. Even IF NOT EXISTS waits for prepared branches, and stalls all claims meanwhile."""
    names = {name for kind in ("table", "routine") for name in re.findall(r'"(\w+)"', str(query(NAMES.format(kind))))}
    return [one for one in mysql_schema_statements() if not (created := CREATE.search(one)) or created[1] not in names]
