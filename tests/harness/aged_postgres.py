"""Gives the tables of branches the shape that they have after months of inserts, expiry and vacuum.

Each function takes `sql`, which runs a statement in one database and returns its rows.
"""

from collections import namedtuple

import released

DAY = 86_400
Table = namedtuple("Table", "name age_column days_kept columns values")
# The values have the lengths of an order's.
TABLES = (
    Table("concordat_branch", "created_at", 1, "context", "json_build_object('peers', repeat('x', 600))"),
    Table("concordat_outcome", "decided_at", 30, "outcome", "'committed'"),
    Table("concordat_use", "stored_at", 30, "first_use", "repeat('x', 67)"),
)


def install_release(sql, version):
    commit = released.commit_of(version)
    for path in released.paths(commit, "migrations/participant"):
        if path.endswith(".up.sql"):
            sql(released.text(commit, path))


def _insert(sql, table, series, first, last, origin, pause):
    sql(
        f"INSERT INTO {table.name} (xid, branch, {table.age_column}, {table.columns}) "
        f"SELECT 'order-' || md5('{series}' || n)::uuid, 1, {origin} + n * interval '{pause:f} s', {table.values} "
        f"FROM (SELECT generate_series({first}, {last})) AS numbers (n)"
    )


def _now(sql):
    return f"timestamptz '{sql('SELECT now()')[0][0]}'"


def live_through(sql, per_day, days=100):
    """Plays `days` up to now. Like autovacuum, it vacuums a table when a fifth of its rows are dead.

    The short-lived table plays only as many lifetimes as the others. To save time, the keys are built at the end.
    """
    now, pause = _now(sql), DAY / per_day
    for table in TABLES:
        sql(f"ALTER TABLE {table.name} DROP CONSTRAINT {table.name}_pkey")
        step = per_day * table.days_kept // 5
        for first in range(-per_day * days * table.days_kept // 30, 0, step):
            last = min(first + step, 0)
            _insert(sql, table, "past", first + 1, last, now, pause)
            horizon = f"{now} + interval '{last * pause - table.days_kept * DAY:f} s'"
            sql(f"DELETE FROM {table.name} WHERE {table.age_column} < {horizon}")
            sql(f"VACUUM {table.name}")
        sql(f"ALTER TABLE {table.name} ADD PRIMARY KEY (xid, branch) WITH (fillfactor = 70); ANALYZE {table.name}")


def add_expiring(sql, count, start, end):
    """Adds `count` rows to each table, which expire evenly from `start` to `end` seconds from now."""
    now = _now(sql)
    for table in TABLES:
        origin = f"{now} + interval '{start - table.days_kept * DAY} s'"
        series = now.split("'")[1] + str(table.days_kept)
        _insert(sql, table, series, 1, count, origin, (end - start) / count)


def expired_rows(sql):
    """The number in each table, of those that expired more than a minute ago."""
    count = "SELECT count(*) FROM {0.name} WHERE {0.age_column} < now() - interval '{0.days_kept} days 1 minute'"
    return [sql(count.format(table))[0][0] for table in TABLES]


def pages_of(sql, query):
    """Runs the query, and counts each access to a page. A session's first run also reads the catalog."""
    plan = sql(f"EXPLAIN (ANALYZE, BUFFERS, FORMAT JSON) {query}")[0][0][0]["Plan"]
    return plan["Shared Hit Blocks"] + plan["Shared Read Blocks"]


def pages_of_clean_up(sql, branches):
    """The pages of a clean-up that finds so many branches, after earlier ones have made its plans."""
    for _ in range(7):
        add_expiring(sql, branches, -120, -70)
        pages = pages_of(sql, "SELECT concordat_forget()")
    return pages
