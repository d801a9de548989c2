"""PgBouncer between the relay and its database, in each of its modes."""

import subprocess

import psycopg
import pytest
from pgbouncer import PgBouncer
from ports import free_ports
from stack import program, wait_until

WAY_OUT = "it must pool whole sessions (PgBouncer: pool_mode = session), or be left out by a direct connection"
SETTINGS = "SELECT current_setting('synchronous_commit'), current_setting('statement_timeout'), current_setting('search_path')"


def settings_of_others(outbox, pooler):
    """Of whom the pooler gives the same sessions."""
    with psycopg.connect(pooler.url(outbox.database), autocommit=True) as other:
        return other.execute(SETTINGS).fetchall()


@pytest.mark.parametrize("pool_mode", ["transaction", "statement"])
def test_shared_sessions_are_refused_at_start(outbox, pool_mode):
    """The relay's settings would be those of other clients, whose commits a crash could then take back."""
    usual = outbox.execute(SETTINGS)
    with PgBouncer(outbox.postgres, pool_mode) as pooler:
        ended = subprocess.run(
            [program("concordat-relay"), f"--database.conninfo={pooler.url(outbox.database)}",
             "--kafka.bootstrap_servers=127.0.0.1:1", "--http.port=0"], capture_output=True, text=True, timeout=60, check=False)
        assert ended.returncode == 2
        assert WAY_OUT in ended.stderr
        assert settings_of_others(outbox, pooler) == usual


def test_inbox_needs_whole_transactions_only(outbox):
    topic = outbox.topic()
    outbox.make_effect_table()
    with outbox.relay():
        outbox.publish_many(topic, 100)
        outbox.wait_empty()
    with PgBouncer(outbox.postgres, "transaction") as pooler:
        outbox.url = pooler.url(outbox.database)
        with outbox.worker(topic) as worker:
            wait_until(lambda: outbox.execute("SELECT count(*) FROM effect") == [(100,)], worker.log)
            assert worker.terminate()["failures"] == 0
    with PgBouncer(outbox.postgres, "statement") as pooler:
        outbox.url = pooler.url(outbox.database)
        with outbox.worker(topic) as worker:
            wait_until(lambda: "transaction blocks not allowed in statement pooling mode" in worker.log(), worker.log)


def test_shared_sessions_are_told_when_they_are_found_later(outbox):
    """The pooler was away at the start. Nothing has to be restarted when its mode is right."""
    topic = outbox.topic()
    outbox.publish_many(topic, 100)
    usual = outbox.execute(SETTINGS)
    port, = free_ports(1)
    with outbox.relay(database__conninfo=outbox.url.replace(f":{outbox.postgres.port}/", f":{port}/")) as relay:
        with PgBouncer(outbox.postgres, "transaction", port) as pooler:
            wait_until(lambda: WAY_OUT in relay.reasons().get("database", ""), relay.log)
            assert settings_of_others(outbox, pooler) == usual
        with PgBouncer(outbox.postgres, "session", port):
            outbox.wait_empty(relay.log)
            wait_until(lambda: relay.reasons() == {}, relay.log)
            assert relay.terminate() == 0
    assert len(outbox.records(topic)) == 100
