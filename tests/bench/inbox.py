"""The cost of Python's once(), beside that of the last release on its own schema, and with ten times the ids.

    build/venv/bin/python tests/bench/inbox.py [postgresql] [mysql] [mariadb]

The variants take turns, with synced commits. A figure is the median time of a call whose effect is one INSERT.
A second line compares the SQL that retries a parked record after 100 later records, and after 100,000.
"""

import os
import statistics
import subprocess
import sys
import time
import uuid
from contextlib import closing
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
sys.path += [str(TESTS / "harness"), str(TESTS.parent / "scripts"), str(TESTS / "integration/inbox")]

import released
from inbox_databases import NEW, OnMysql, OnPostgres
from inbox_model import Record
from language import Language
from mysql_server import MysqlServer
from postgres import PostgresCluster

ROUNDS, CALLS = 30, 50


def consume(url):
    """Prints the median of one round for each line of input."""
    import sqlalchemy
    from concordat_sdk import Events
    from concordat_sdk.sqlalchemy import SQLAlchemyStore

    driver = "postgresql+psycopg" if url.startswith("postgresql") else "mysql+pymysql"
    events = Events(SQLAlchemyStore(sqlalchemy.create_engine(driver + url[url.index(":") :])))
    effect = sqlalchemy.text("INSERT INTO shipment VALUES (1)")
    for number, _ in enumerate(sys.stdin):
        times = []
        for offset in range(number * CALLS, (number + 1) * CALLS):
            record = {"topic": "order", "partition": 0, "offset": offset, "time_ms": int(time.time() * 1000)}
            record["headers"] = {"id": str(uuid.uuid4())}
            start = time.perf_counter()
            assert events.once("shipping", record, lambda tx, _: tx.execute(effect))
            times.append(time.perf_counter() - start)
        print(statistics.median(times), flush=True)


def fill(database, variant, powers):
    folder = "participant" if isinstance(database, OnPostgres) else "participant-mysql"
    database.install(last=999 if variant == "current" else released.RELEASES[-1].last_migrations[folder])
    database.run("CREATE TABLE shipment (n int)")
    database.run("CREATE TABLE digit AS " + " UNION ".join(f"SELECT {n} AS n" for n in range(10)))
    digest = "md5(concat({}))".format(", ".join(f"d{n}.n" for n in range(powers)))
    identity = f"{digest}::uuid" if isinstance(database, OnPostgres) else f"unhex({digest})"
    database.run(
        f"INSERT INTO concordat_inbox (day, consumer, message_id, identity) SELECT current_date, 'shipping', {digest}, "
        f"{identity} FROM {', '.join(f'digit d{n}' for n in range(powers))}"
    )
    database.run("INSERT INTO concordat_inbox_retention (id, days) VALUES (1, 8)")
    database.run(
        "INSERT INTO concordat_inbox_id SELECT identity, 0, 1, 1, day, 0, consumer, '', 0 FROM concordat_inbox"
    )
    return database


def start(database, variant, powers):
    fill(database, variant, powers)
    library = Language("python", variant)
    library.install()
    command, pipe = [sys.executable, __file__, "--consume", database.url], subprocess.PIPE
    return subprocess.Popen(command, env=os.environ | library.environment(), stdin=pipe, stdout=pipe, text=True)


def time_retry(database, offset, later):
    partition, record = ("shipping", "order", 0), Record(offset, database.now - 7_200_000, b"%d" % offset)
    checkpoint = database.call("inbox_advance", *partition, offset, offset + later, None)
    database.call("inbox_park_record", "shipping", *record.place, record.id, None, b"{}", b"a bug", 0, "[]")
    database.run("UPDATE concordat_inbox_retry SET is_requested = TRUE")
    start = time.perf_counter()
    database.call("inbox_locate", *partition, offset + later + 1, checkpoint, None, None, None)
    database.run("BEGIN")
    assert database.call("inbox_next_retry", *partition)
    assert database.receive(record) == NEW
    database.run("COMMIT")
    assert database.call("inbox_next_retry", *partition) is None
    return time.perf_counter() - start


def measure(kind):
    is_postgres = kind == "postgresql"
    with closing(PostgresCluster() if is_postgres else MysqlServer(kind, "--innodb-buffer-pool-size=256M")) as server:
        if not server.is_running():
            server.start()
        variants = (("released-library", 4), ("current", 4), ("current", 5))
        times = {start((OnPostgres if is_postgres else OnMysql)(server), *variant): [] for variant in variants}
        for worker, found in [*times.items()] * ROUNDS:
            print(file=worker.stdin, flush=True)
            found.append(float(worker.stdout.readline()))
        for worker in times:
            worker.communicate()
        filled = {10**n: fill((OnPostgres if is_postgres else OnMysql)(server), "current", n) for n in (2, 5)}
        retries = [[time_retry(database, n, later) for later, database in filled.items()] for n in range(CALLS)]
    old, new, full = map(statistics.median, times.values())
    last = released.RELEASES[-1].version
    print(f"{kind}: {new * 1e6:.0f} µs, {new / old:.2f} times {last}; 100,000 ids cost {full / new:.2f} times 10,000")
    print(f"  a retry after 100,000 costs {statistics.median(b / a for a, b in retries):.2f} times one after 100")


if __name__ == "__main__":
    if sys.argv[1:2] == ["--consume"]:
        consume(sys.argv[2])
    else:
        for name in sys.argv[1:] or ("postgresql", "mysql", "mariadb"):
            measure(name)
