"""Builds each CALL on MySQL and MariaDB, with the highest revision of the procedure that the database has."""

from __future__ import annotations

import math
import re
import time
import weakref
from collections.abc import Awaitable, Callable, Sized

from concordat_sdk._internal.shared.schema_floor import MYSQL_REVISION

LONGEST_AGE = 30  # seconds
# All other procedures begin with revision 1.
FIRST_REVISIONS = {"receive": 19, "inbox_advance": 19, "open_part": 20}
LATER_REVISIONS = """SELECT CAST(JSON_ARRAYAGG(routine_name) AS CHAR) FROM information_schema.routines
 WHERE routine_schema = DATABASE() AND routine_type = 'PROCEDURE'
   AND LEFT(routine_name, 10) = 'concordat_' AND RIGHT(routine_name, 2) <> '_1'"""


class Revisions:
    """The revisions of one database. Any thread may call it."""

    def __init__(self, store: object = None) -> None:
        self._store = store  # keeps its id from being used again
        self._highest: dict[str, int] = {}
        self._newest = 0
        self._read_at = -math.inf

    @property
    def is_stale(self) -> bool:
        """Whether `read` is due."""
        return time.monotonic() - self._read_at >= LONGEST_AGE

    @property
    def is_current(self) -> bool:
        """Whether the last `read` has found a schema that the library accepts."""
        return self._newest >= MYSQL_REVISION

    async def read(self, query: Callable[[str, tuple[()]], Awaitable[object]]) -> None:
        """Asks the database. A slow answer does not replace a later one."""
        begun_at = time.monotonic()
        found = re.findall(r'"concordat_(\w+)_(\d+)"', str(await query(LATER_REVISIONS, ())))
        highest = dict(sorted((name, max(int(revision), 1)) for name, revision in found))
        if begun_at >= self._read_at:
            self._highest, self._newest, self._read_at = highest, max(highest.values(), default=0), begun_at

    def name(self, procedure: str) -> str:
        """Returns the name with its prefix and its revision."""
        return f"concordat_{procedure}_{self._highest.get(procedure) or FIRST_REVISIONS.get(procedure, 1)}"

    def call(self, procedure: str, values: Sized) -> str:
        """Returns the statement, with a placeholder for each value."""
        return f"CALL {self.name(procedure)}({', '.join(['%s'] * len(values))})"


_by_store: weakref.WeakValueDictionary[int, Revisions] = weakref.WeakValueDictionary()  # a store may be unhashable


def revisions_of(store: object) -> Revisions:
    """Returns what the participants and consumers of a store share."""
    return _by_store.setdefault(id(store), Revisions(store))
