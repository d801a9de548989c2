"""Finds connections that have returned to their pool inside a transaction, with one query for each database server.

A later request on such a connection may be confirmed and never stored.
"""

import functools
from collections.abc import Iterable

import pymysql
from dialects import Dialect
from mysql_server import MysqlServer
from postgres import PostgresCluster
from process_watch import poll
from stack import DEADLINE_SECONDS

# InnoDB's own list is stale while it is polled, and lacks transactions that have not used a table yet. So the servers
# run the performance schema, with only the instrument for transactions.
MYSQL_OPTIONS = (
    "--performance-schema=ON",
    "--performance-schema-instrument=%=OFF",
    "--performance-schema-instrument=transaction=ON",
    "--performance-schema-consumer-events-transactions-current=ON",
    "--performance-schema-digests-size=0",
    "--performance-schema-events-statements-history-long-size=0",
)
# XA PREPARE detaches a transaction from its session, but the session's row still says ACTIVE.
_ON_MYSQL = """
    SELECT processlist_db, processlist_id, CONCAT_WS(' ', state, xid_gtrid)
      FROM performance_schema.events_transactions_current JOIN performance_schema.threads USING (thread_id)
     WHERE state = 'ACTIVE' AND processlist_command = 'Sleep' AND NOT xa_state <=> 'PREPARED'"""
_ON_POSTGRES = "SELECT datname, pid, query FROM pg_stat_activity WHERE state LIKE 'idle in transaction%'"


@functools.cache
def _connection(server: MysqlServer) -> pymysql.Connection:
    return server.connect(None)


def _idle_in_transaction(server: MysqlServer | PostgresCluster) -> Iterable[tuple[str, int, str]]:
    """Returns the database, the id and a description of each such session."""
    if isinstance(server, PostgresCluster):
        return server.execute("postgres", _ON_POSTGRES)
    with _connection(server).cursor() as cursor:
        cursor.execute(_ON_MYSQL)
        return cursor.fetchall()


def find(databases: Iterable[Dialect]) -> dict[Dialect, str]:
    """Returns the databases in which a session stays inside a transaction, each with a description of that session.

    Hooks and recovery may still be running. So this waits until it has seen each database without such a session.
    """
    suspects = dict.fromkeys(databases, "")

    def are_cleared() -> bool:
        nonlocal suspects
        sessions = {
            (server, name): f"session {session} stays inside a transaction: {detail}"
            for server in {one.server for one in suspects}
            for name, session, detail in _idle_in_transaction(server)
        }
        suspects = {one: sessions[one.server, one.name] for one in suspects if (one.server, one.name) in sessions}
        return not suspects

    poll(are_cleared, DEADLINE_SECONDS)
    return suspects
