"""Sessions of the tests in PostgreSQL. They are used again, for a new one costs the server forty small statements.

Threads: any. A statement that fails ends its session.
"""

from __future__ import annotations

import select
from collections import defaultdict
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:  # only tests that look into the database need the driver
    import psycopg


class Sessions:
    def __init__(self) -> None:
        self._idle: defaultdict[str, list[psycopg.Connection]] = defaultdict(list)

    def execute(self, url: str, sql: str, parameters: Sequence[Any] | None = None) -> list[tuple]:
        """In autocommit mode."""
        session = self._take(url)
        try:
            cursor = session.execute(sql, parameters)
            rows = cursor.fetchall() if cursor.description else []
        except BaseException:
            session.close()
            raise
        if sql.lstrip().upper().startswith("SET "):
            session.close()
        else:
            self._idle[url].append(session)
        return rows

    def close(self, url: str | None = None) -> None:
        """Those of one URL, or all."""
        for one in [url] if url else list(self._idle):
            for session in self._idle.pop(one, []):
                session.close()

    def _take(self, url: str) -> psycopg.Connection:
        import psycopg

        idle = self._idle[url]
        while idle:
            session = idle.pop()
            # Nothing comes to a session that asks for nothing, but that the server has ended it.
            if not select.select([session], [], [], 0)[0]:
                return session
            session.close()
        # Tables may be made anew between two statements: none is prepared.
        return psycopg.connect(url, autocommit=True, prepare_threshold=None)
