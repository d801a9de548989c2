"""Fixtures of the branch tests: one PostgreSQL for all, a database per test, and processes that end with it."""

import os
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

from bank import Bank
from branch_process import Database, FakeCoordinator
from pgbouncer import PgBouncer
from postgres import UNSYNCED, PostgresCluster
from sql_service import Calls
from stack import program


def pytest_generate_tests(metafunc):
    """The mark `both_routes` adds a run through a transaction pool. With CONCORDAT_POOLED, every test runs so."""
    if "route" not in metafunc.fixturenames or metafunc.definition.get_closest_marker("direct"):
        return
    if os.environ.get("CONCORDAT_POOLED"):
        metafunc.parametrize("route", ["pooled"])
    elif metafunc.definition.get_closest_marker("both_routes"):
        metafunc.parametrize("route", ["direct", "pooled"])


def pytest_collection_modifyitems(items):
    """A pooled handler cannot name statements."""
    limit = {"route": "pooled", "leftover": "prepared statement"}
    items[:] = [one for one in items if not (hasattr(one, "callspec") and limit.items() <= one.callspec.params.items())]


@pytest.fixture
def route():
    return "direct"


@pytest.fixture
def pooler(cluster, route):
    with ExitStack() as stack:
        yield stack.enter_context(PgBouncer(cluster, "transaction")) if route == "pooled" else None


@pytest.fixture(scope="session")
def cluster():
    # A slow WAL writer shows commits that were not flushed.
    settings = {**UNSYNCED, "wal_writer_delay": "10s", "deadlock_timeout": "100ms"}
    with PostgresCluster(settings=settings) as cluster:
        yield cluster


@pytest.fixture(scope="session")
def with_tables(cluster):
    """The name of a database with all that services make at their start; others are copies, for that takes time."""
    cluster.create_database("with_tables")
    subprocess.run([program("concordat"), "schema", "apply", "--database", cluster.url("with_tables")], check=True, timeout=60)
    return "with_tables"


@pytest.fixture
def database(cluster, with_tables, pooler):
    database = Database(cluster, with_tables)
    database.pooler = pooler
    yield database
    database.close()


@pytest.fixture
def calls(database):
    """A session that calls the SQL functions."""
    calls = Calls(database.url)
    yield calls
    calls.connection.close()


@pytest.fixture
def work(database):
    """A second connection, which is that of the work."""
    calls = Calls(database.url)
    with calls.connection:
        yield calls


@pytest.fixture
def empty_database(cluster):
    database = Database(cluster)
    yield database
    database.close()


@pytest.fixture
def databases(cluster, with_tables, pooler):
    """Three of them, for three participants."""
    three = [Database(cluster, with_tables) for _ in range(3)]
    for database in three:
        database.pooler = pooler
    yield three
    for database in three:
        database.close()


@pytest.fixture
def coordinator():
    coordinator = FakeCoordinator()
    yield coordinator
    coordinator.close()


@pytest.fixture
def pool():
    with ThreadPoolExecutor(32) as pool:
        yield pool


@pytest.fixture
def bank(databases, tmp_path):
    with ExitStack() as stack:
        yield Bank(stack, databases, tmp_path)
