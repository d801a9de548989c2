"""Keeps the statements of a function inside its transaction, also on a server without XA."""

from __future__ import annotations

import contextlib
import re
import threading
from collections.abc import Callable, Iterator

from concordat_sdk._internal.shared.gate import Gate
from concordat_sdk.errors import WorkEnded, error_number

ROLLED_BACK = (1020, 1213)  # after these errors the whole transaction is gone
ENDS_TRANSACTION = re.compile(
    r"""(?:\s|/\*.*?\*/|(?:--|\#)[^\n]*)*+
    (COMMIT | ROLLBACK(?!\s+(?:WORK\s+)?TO\b) | BEGIN(?!\s+NOT\b) | START | XA | LOCK
     | SET\s+(?:SESSION\s+|@@(?:SESSION\.)?)?AUTOCOMMIT | ALTER | RENAME | TRUNCATE
     | ANALYZE\s+(?:\w+\s+)?TABLES? | CHECK | OPTIMIZE | REPAIR | FLUSH | GRANT | REVOKE
     | (?:CREATE|DROP)(?!\s+(?:OR\s+REPLACE\s+)?(?:TEMPORARY|PREPARE)\b))\b""",
    re.IGNORECASE | re.DOTALL | re.VERBOSE,
)


class MysqlGate(Gate):
    """Also admits one thread at a time, as the drivers demand. A broken connection shows when the work rolls back."""

    def __init__(self, in_transaction: Callable[[], bool] = lambda: True) -> None:
        super().__init__(in_transaction, lambda: False)
        self._turn = threading.RLock()
        self._deadlock: Exception | None = None

    def require_transaction(self) -> None:
        """Raises the error of an earlier deadlock again, so that it stays a conflict."""
        if self._deadlock is not None:
            raise self._deadlock
        super().require_transaction()

    def _forget_deadlock(self) -> None:
        self._deadlock = None

    def check_text(self, sql: object) -> None:
        """Raises WorkEnded for a statement that would commit or roll back."""
        if found := ENDS_TRANSACTION.match(sql.decode("latin-1") if isinstance(sql, bytes) else str(sql)):
            raise WorkEnded(f"{found[1].upper()} would end the transaction: the work must not send it")

    @contextlib.contextmanager
    def statement(self) -> Iterator[None]:
        """Surrounds one statement of the function."""
        with self._turn, super().statement():
            try:
                yield
            except Exception as error:
                if error_number(error) in ROLLED_BACK:
                    self._deadlock = error
                raise
