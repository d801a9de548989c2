"""A publication FOR ALL TABLES, as change data capture and upgrades by logical replication make it, includes the outbox."""

import re

import pytest
from conftest import database_with_tables
from postgres import UNSYNCED, PostgresCluster
from stack import SOURCE, wait_until


@pytest.fixture(scope="module")
def postgres():
    """Instead of the one for all: it can publish."""
    with PostgresCluster(settings={**UNSYNCED, "wal_level": "logical", "wal_retrieve_retry_interval": "100ms"}) as cluster:
        yield cluster


@pytest.fixture
def copy(postgres, outbox):
    """The name of a database that subscribes to that of the test."""
    name = f"{outbox.database}_copy"
    postgres.create_database(name, database_with_tables(postgres))
    page = (SOURCE / "docs/operating/postgresql.md").read_text(encoding="utf-8")
    postgres.execute(name, re.findall("`(TRUNCATE .*?)`", page)[0])
    outbox.execute("CREATE PUBLICATION everything FOR ALL TABLES")
    outbox.execute(f"SELECT pg_create_logical_replication_slot('{name}', 'pgoutput')")
    postgres.execute(name, f"CREATE SUBSCRIPTION {name} CONNECTION '{outbox.url}' PUBLICATION everything "
                           "WITH (create_slot = false)")
    wait_until(lambda: not postgres.execute(name, "SELECT 1 FROM pg_subscription_rel WHERE srsubstate <> 'r'"), "the first copy")
    yield name
    postgres.execute(name, f"DROP SUBSCRIPTION {name}")
    postgres.drop_database(name)


def test_relay_deletes_what_is_published_to_subscribers(outbox, copy):
    """The server must take the DELETE, and the subscriber must find the row that it means."""
    topic = outbox.topic()
    with outbox.relay() as relay:
        outbox.publish_many(topic, 100)
        outbox.execute("INSERT INTO concordat_outbox (topic, payload) VALUES (%s, 'without a key')", (topic,))
        outbox.wait_empty(relay.log)
        outbox.execute("INSERT INTO concordat_alarm (xid, branch, kind, detail) VALUES ('all', 0, 'heuristic_outcome', '')")
        wait_until(lambda: outbox.postgres.execute(copy, "SELECT 1 FROM concordat_alarm WHERE xid = 'all'"),
                   lambda: outbox.postgres.log.read_text(errors="replace")[-3000:])
    assert outbox.postgres.execute(copy, "SELECT count(*) FROM concordat_outbox") == [(0,)]
    assert len(outbox.records(topic)) == 101
