"""The errors that a participant's function raises, and what the package reads from other errors."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import timedelta
from typing import Any

CONFLICT_MARK = "retryable: "
CONFLICT_STATES = ("40001", "40P01", "55P03", "57014")
LOGIN_CLASSES = ("28", "3D")
# Numbers are the errors of MySQL and MariaDB.
CONFLICT_NUMBERS = (1020, 1205, 1213, 1317, 1613, 1614, 1969, 3024, 3572)
LOGIN_NUMBERS = (1040, 1044, 1045, 1049, 1129, 1130, 1203, 1226, 1698, 1820, 1862, 3118, 3159, 3955, 4151)
LOST_NUMBERS = (1047, 1053, 1290, 1836, 1927, 3169, 4031)
CLIENT_NUMBERS = range(2000, 3000)
SERVER_GONE = 2006
MYSQL_DRIVERS = ("pymysql", "MySQLdb", "asyncmy")  # aiomysql raises the errors of pymysql
# Types are listed by name, so that the package does not import their libraries.
CONFLICT_TYPES = {"sqlalchemy.orm.exc.StaleDataError", "concurrency.exceptions.RecordModifiedError"}
POOL_TYPES = {"psycopg_pool.PoolTimeout", "psycopg_pool.TooManyRequests", "sqlalchemy.exc.TimeoutError"}


class Refused(Exception):
    """Raise it in a function to abort the transaction or the saga. Clients can read the reason, `code` and `details`.

    `code` has at most 64 characters. `details` is encoded as a result is.
    """

    code: str | None = None
    details: Any = None

    def __init__(self, *args: object, code: str | None = None, details: Any = None) -> None:
        super().__init__(*args)
        if code is not None or details is not None:  # a subclass may have set its own
            self.code, self.details = code, details


class Conflict(Refused):
    """Raise it if the same work can succeed again. A saga repeats the step, and a client may use a new xid."""


class TryLater(Exception):
    """Raise it to roll the work back. The coordinator repeats the call after `seconds`, a number or a timedelta.

    Operators can read `reason`. Unlike in `Refused`, it is the second argument: `TryLater(reason="busy")`.
    """

    def __init__(self, seconds: float | timedelta = 1, reason: str = "the service puts the work off") -> None:
        self.seconds = seconds.total_seconds() if isinstance(seconds, timedelta) else float(seconds)
        if not 0 <= self.seconds < float("inf"):
            raise ValueError(f"TryLater needs a finite time that is not negative, not {seconds}")
        self.reason = reason
        super().__init__(self.seconds, reason)

    def __str__(self) -> str:
        return self.reason


class WorkEnded(RuntimeError):
    """The work tried to end its transaction, or used its handle after the function or the transaction had ended."""


class Doubt(WorkEnded):
    """The work may differ from the same work alone. The message begins with the kind, and ends with the remedy."""


class NoTransaction(RuntimeError):
    """A call that may write was not sent, because it would not be part of a running transaction."""


class UnknownRecord(RuntimeError):
    """The inbox cannot know whether the consumer has processed a record. `concordat inbox settle` decides it."""


class Unavailable(ConnectionError):
    """The database cannot be used now, and the call has had no effect."""


class EffectUnknown(ConnectionError):
    """A prepare or a commit has failed, but may have taken effect."""


def causes(error: BaseException | None) -> Iterator[BaseException]:
    """Yields the error and the errors that it wraps."""
    seen = set()
    while error is not None and id(error) not in seen:
        seen.add(id(error))
        yield error
        if isinstance(original := getattr(error, "orig", None), BaseException):
            yield original
        error = error.__cause__


def sqlstate(error: BaseException | None) -> str:
    """Returns PostgreSQL's code for an error, or an empty string if the error is not the server's."""
    for cause in causes(error):
        for name in ("sqlstate", "pgcode"):
            if isinstance(state := getattr(cause, name, None), str) and not is_of_mysql_driver(cause):
                return state
    return ""


def is_of_mysql_driver(value: object) -> bool:
    """Tells whether a connection or an error belongs to a driver for MySQL."""
    return any(kind.__module__.partition(".")[0] in MYSQL_DRIVERS for kind in value.__class__.__mro__)


def _mysql_error(error: BaseException | None) -> tuple[int, str]:
    for cause in causes(error):
        is_of_driver = is_of_mysql_driver(cause)
        if is_of_driver or type(cause).__module__ == "django.db.utils":  # Django copies some errors without a cause
            match cause.args:
                case (int(number), text) if number > 0:
                    return number, str(text)
        if is_of_driver and type(cause).__name__ == "InterfaceError":
            return SERVER_GONE, "the connection is closed"
    return 0, ""


def error_number(error: BaseException | None) -> int:
    """Returns MySQL's number for an error, or 0 if the error is neither the server's nor the driver's."""
    return _mysql_error(error)[0]


def error_code(error: BaseException) -> str | int:
    """Returns the code of either database. It is false for other errors."""
    return sqlstate(error) or error_number(error)


def as_conflict(reason: str) -> str:
    """Marks a reason as that of a conflict."""
    return CONFLICT_MARK + (reason.removeprefix(CONFLICT_MARK) or "the service reports a conflict")


def first_line(text: str) -> str:
    """Returns the first line that is not empty, as text that PostgreSQL can store."""
    line = text.replace("\0", "").lstrip().partition("\n")[0]
    return line.encode(errors="replace").decode()


def message(error: BaseException) -> str:
    """Returns one line about the error, without the rows that the server or a validator quotes."""
    if text := _mysql_error(error)[1]:
        return first_line(text)
    while error.__cause__ is not None and not getattr(error, "orig", None) and sqlstate(error.__cause__):
        error = error.__cause__
    if type(error).__module__.startswith("pydantic") and hasattr(error, "errors"):
        first = error.errors()[0]
        return first_line(f"{'.'.join(map(str, first['loc'])) or 'value'}: {first['msg']}")
    text = str(getattr(error, "orig", None) or error)
    if text.startswith("<class "):  # SQLAlchemy puts the class before an error of asyncpg
        text = text.partition(">: ")[2]
    return first_line(text)


def describe(error: BaseException) -> str:
    """Returns the type and the message of an error."""
    return f"{type(error).__name__}: {message(error)}".removesuffix(": ")


def is_connection_lost(error: BaseException, *, without_state: bool) -> bool:
    """Tells whether the server has ended the session, or refuses writes after a fail-over.

    `without_state` is the result for errors that have no code.
    """
    if isinstance(error, EffectUnknown):
        return True
    if number := error_number(error):
        return number in LOST_NUMBERS or number in CLIENT_NUMBERS
    state = sqlstate(error)
    if not state:
        return without_state
    return state == "25006" or (state[:2] in ("08", "57") and state != "57014")


def is_login_rejected(error: BaseException) -> bool:
    """Tells whether the server has rejected the user, the database, or one more connection."""
    return sqlstate(error)[:2] in LOGIN_CLASSES or error_number(error) in LOGIN_NUMBERS


def is_unavailable(error: BaseException) -> bool:
    """Tells whether the database or its pool cannot take the work now."""
    state = sqlstate(error)
    lacks_resources = state[:2] == "53" and state != "53200"  # concordat_answer() explains 53200
    is_lost = is_connection_lost(error, without_state=False)
    return isinstance(error, Unavailable) or lacks_resources or is_lost or _has_type(error, POOL_TYPES)


def is_conflict(error: BaseException) -> bool:
    """Tells whether the same work can succeed if it runs again."""
    state = sqlstate(error)
    is_stale_plan = state == "0A000" and "RevalidateCachedQuery" in map(_routine, causes(error))
    has_code = state in CONFLICT_STATES or error_number(error) in CONFLICT_NUMBERS
    return has_code or is_stale_plan or _has_type(error, CONFLICT_TYPES)


def _routine(error: BaseException) -> str | None:
    diagnostics = getattr(error, "diag", None)
    return getattr(error, "server_source_function", None) or getattr(diagnostics, "source_function", None)


def _has_type(error: BaseException, names: set[str]) -> bool:
    return any(f"{kind.__module__}.{kind.__name__}" in names for one in causes(error) for kind in type(one).__mro__)
