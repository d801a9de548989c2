"""Gives Concordat's tables on MySQL or MariaDB a history, and counts what statements read in them.

The counters and the purge belong to the whole server, so nothing else may use it meanwhile.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass

from mysql_server import MysqlServer
from stack import wait_until

KEEP_DAYS = 30
STEP_DAYS = 5
CONTEXT_BYTES = 600

_BRANCH = f"CONCAT('order-', LEFT(SHA2(n, 256), 36)), 1, 'committed', LEFT(SHA2(n, 256), 16), SPACE({CONTEXT_BYTES})"
# For each table: the column of its age, its other columns, and their values in row n.
_TABLES = {
    "concordat_outcome": ("decided_at", "xid, branch, outcome, work, context", _BRANCH),
    "concordat_reservation": ("changed_at", "xid, branch, state, work, context", _BRANCH),
    "concordat_part": ("joined_at", "digest", "UNHEX(SHA2(n, 256))"),
}


def numbers(first: int, count: int) -> str:
    """A table for FROM whose column n counts from `first`."""
    rows = f"JSON_TABLE(CONCAT('[0', REPEAT(',0', {count - 1}), ']'), '$[*]' COLUMNS (place FOR ORDINALITY)) places"
    return f"(SELECT CAST(place AS SIGNED) + {first - 1} AS n FROM {rows}) numbers"


def live_through(server: MysqlServer, database: str, table: str, rows: int, days: int = 100) -> None:
    """Plays inserts with random keys and their expiry, while the server purges. About `rows` stay.

    None of them expires within the next hour.
    """
    age, columns, values = _TABLES[table]
    per_step = rows * STEP_DAYS // KEEP_DAYS
    apart = STEP_DAYS * 86_400_000_000 // per_step
    [(end,)] = server.execute(None, "SELECT UTC_TIMESTAMP() + INTERVAL 1 HOUR")
    for step in range(-days // STEP_DAYS, 0):
        server.execute(
            database,
            "SET sql_log_bin = 0",
            f"DELETE FROM {table} WHERE {age} < '{end}' + INTERVAL {(step + 1) * STEP_DAYS - KEEP_DAYS} DAY",
            f"INSERT INTO {table} ({age}, {columns}) SELECT '{end}' + INTERVAL n * {apart} MICROSECOND, {values} "
            f"FROM {numbers(step * per_step, per_step)}",
        )


def expire(server: MysqlServer, database: str, table: str, rows: int) -> None:
    """Makes the oldest rows older than the retention."""
    age = _TABLES[table][0]
    server.execute(
        database, f"UPDATE {table} SET {age} = {age} - INTERVAL {KEEP_DAYS + 1} DAY ORDER BY {age} LIMIT {rows}"
    )


def wait_for_purge(server: MysqlServer) -> None:
    server.execute(None, "SET GLOBAL innodb_purge_rseg_truncate_frequency = 1")
    wait_until(
        lambda: "History list length 0\n" in server.execute(None, "SHOW ENGINE INNODB STATUS")[0][2],
        "the server has purged all deleted rows",
    )


@contextmanager
def held_snapshot(server: MysqlServer) -> Iterator[None]:
    """Stops the purge, as `mysqldump --single-transaction` does."""
    with server.connect(None) as dump:
        dump.query("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")
        dump.query("START TRANSACTION WITH CONSISTENT SNAPSHOT")
        yield


@dataclass
class Reads:
    pages: int = 0  # requests to the buffer pool, also those of the purge
    rows: int = 0  # requests to the storage engine, which skips deleted rows without counting them


@contextmanager
def counted(server: MysqlServer) -> Iterator[Reads]:
    """The result is filled in when the block ends."""

    def total(pattern: str) -> int:
        return sum(int(value) for _, value in server.execute(None, f"SHOW GLOBAL STATUS LIKE '{pattern}'"))

    reads = Reads()
    pages, rows = total("Innodb_buffer_pool_read_requests"), total("Handler_read%")
    yield reads
    reads.pages, reads.rows = total("Innodb_buffer_pool_read_requests") - pages, total("Handler_read%") - rows
