"""Counts the round trips and the commits of a branch. Both need no quiet machine."""

import re
import subprocess

import pytest
from stage import new_id, players
from use_stories import FIRST

pytestmark = pytest.mark.timeout(func_only=True)

# Recovery, new connections and statements that a driver prepares change single counts. On a busy machine HikariCP also
# pings most connections, because they have been idle for half a second.
ATTEMPTS = 200

# The round trips of a prepare with its commit, and of a step. The work is one statement. MariaDB prepares nothing, and
# a store without a pool ends its connections before they can be counted.
ROUND_TRIPS = {
    "cpp/statements": (3, 2),
    "cpp/libpqxx": (4, 3),
    "cpp/statements-mysql": (3, 2),
    "cpp/statements-mariadb": (None, 2),
    "go/sql": (4, 3),
    "go/pgx": (4, 3),
    "go/gorm": (4, 3),
    "go/gorm-prepared": (4, 3),
    "go/sql-mysql": (8, 8),
    "go/gorm-mysql": (8, 6),
    "go/sql-mariadb": (None, 9),
    "java/jdbc": (4, 4),
    "java/pinned": (4, 4),
    "java/spring": (4, 4),
    "java/jpa": (4, 4),
    "java/jdbc-mysql": (11, 9),
    "java/mybatis-mysql": (12, 10),
    "java/jpa-mysql": (12, 10),
    "java/jdbc-mariadb": (None, 6),
    "python/psycopg": (4, 4),
    "python/sqlalchemy": (6, 5),
    "python/django": (6, 5),
    "python/asyncpg": (6, 6),
    "python/sqlalchemy-async": (8, 6),
    "python/pymysql-mysql": (8, 6),
    "python/sqlalchemy-async-mysql": (10, 8),
    "python/sqlalchemy-mysql": (10, 8),
    "python/pymysql-mariadb": (None, 5),
    "typescript/pg": (5, 4),
    "typescript/drizzle": (5, 4),
    "typescript/prisma": (5, 4),
    "typescript/typeorm": (5, 4),
    "typescript/sequelize": (5, 4),
    "typescript/knex": (5, 4),
    "typescript/postgres": (9, 6),
    "typescript/drizzle-mysql": (8, 6),
    "typescript/prisma-mysql": (11, 9),
    "typescript/typeorm-mysql": (8, 6),
    "typescript/sequelize-mysql": (8, 6),
    "typescript/knex-mysql": (8, 6),
    "typescript/mysql2-mysql": (8, 6),
    "typescript/sequelize-mariadb": (None, 5),
    "python/django-unpooled": (None, None),
    "python/django-mysql": (None, None),
}
# The same for transactions that write. On PostgreSQL the record of a prepare has a commit of its own.
COMMITS = {"postgresql": (2, 1), "mysql": (1, 1), "mariadb": (None, 1)}


def round_trips(store):
    """The kernel's count for each connection of the server. A round trip has data in both directions."""
    command = [
        "ss",
        "--tcp",
        "--info",
        "--numeric",
        "--oneline",
        "--no-header",
        f"sport = :{store.dialect.server.port}",
    ]
    lines = subprocess.run(command, capture_output=True, text=True, check=True, timeout=60).stdout.splitlines()
    return {
        int(line.split()[4].rpartition(":")[2]): min(
            map(int, re.findall(r"data_segs_(?:in|out):(\d+)", line)), default=0
        )
        for line in lines
    }


def cost(store, branch, members):
    """Returns round trips and commits, or None if the store has opened or closed a connection meanwhile."""
    ports, commits = set(store.dialect.client_ports()), store.dialect.commits()
    before = round_trips(store)
    branch(store, new_id(), members)
    after = round_trips(store)
    if ports != set(store.dialect.client_ports()):
        return None
    return sum(after.get(port, 0) - before.get(port, 0) for port in ports), store.dialect.commits() - commits


def prepare_and_commit(store, xid, members):
    store.prepare(xid, ["sql", f"INSERT INTO note VALUES ('{xid}')"], **members)
    store.end("commit", xid)


def step(store, xid, members):
    answer = store.work("commit-one-phase", xid, ["sql", f"INSERT INTO note VALUES ('{xid}')"], **members)
    assert answer.member("outcome") == "committed", answer.text


@pytest.mark.parametrize(("kind", "branch"), [(0, prepare_and_commit), (1, step)], ids=["prepare", "step"])
@pytest.mark.parametrize("members", [{}, {"use": FIRST}], ids=["plain", "with_use"])
def test_a_branch_has_few_round_trips_and_commits(stores, kind, branch, members):
    """The stores take turns, because a server counts the commits of all its databases."""
    wrong = {}
    for store in players(stores):
        is_twin = store.kind == "mariadb" and store.name not in ROUND_TRIPS  # of a store on MySQL
        if is_twin or ROUND_TRIPS[store.name][kind] is None:
            continue
        expected, seen = (ROUND_TRIPS[store.name][kind], COMMITS[store.kind][kind]), []
        while expected not in seen and len(seen) < ATTEMPTS:
            seen.append(cost(store, branch, members))
        if expected not in seen:
            wrong[store.name] = f"{min(filter(None, seen), default=None)} instead of {expected}"
    assert not wrong, "\n".join(f"{name}: {counts}" for name, counts in wrong.items())
