"""Settings that ALTER ROLE and ALTER DATABASE give to every session change nothing of what relay, inbox and outbox do."""

import pytest
from conftest import backends, write_events
from relay_process import header, pause
from stack import wait_until

SETTINGS = {
    "DateStyle": "German, DMY",
    "IntervalStyle": "sql_standard",
    "TimeZone": "Pacific/Kiritimati",
    "bytea_output": "escape",
    "extra_float_digits": "-15",
    "client_encoding": "LATIN1",
    "standard_conforming_strings": "off",
    "default_transaction_isolation": "serializable",
    "transform_null_equals": "on",
    "array_nulls": "off",
    "quote_all_identifiers": "on",
}
NOTE = "Größe \\'x\\'"  # has other bytes in other encodings


@pytest.fixture
def effects(outbox):
    outbox.make_effect_table()
    return outbox


def count(outbox):
    return outbox.execute("SELECT count(*) FROM effect")[0][0]


def set_for_all_sessions(outbox, settings):
    """Those that are there end, and come back with the settings."""
    outbox.execute(f"ALTER DATABASE {outbox.database} RESET ALL")
    for name, value in settings.items():
        outbox.execute(f"ALTER DATABASE {outbox.database} SET {name} = '{value}'")
    # A commit is visible before its answer is sent. A client that loses the answer counts the event as a duplicate.
    answering = ("SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid() "
                 "AND backend_type = 'client backend' AND wait_event IS DISTINCT FROM 'ClientRead'")
    wait_until(lambda: not outbox.execute(answering), "every session has sent its last answer")
    outbox.execute("SELECT pg_terminate_backend(pid) FROM pg_stat_activity "
                   "WHERE datname = current_database() AND pid <> pg_backend_pid()")


def test_each_event_takes_effect_once_whatever_the_settings(effects):
    """All of them at once, then each alone: from the SDK's outbox through the relay to the handler."""
    topic = effects.topic()
    with effects.relay(envelope__type_header="type") as relay, effects.worker(topic) as worker:
        for turn, settings in enumerate([SETTINGS, *({name: value} for name, value in SETTINGS.items())], start=1):
            set_for_all_sessions(effects, settings)
            write_events(effects, topic, "--events", "1", "--writers", "1", "--abort", "0", "--note", NOTE)
            wait_until(lambda turn=turn: count(effects) == turn,
                       lambda settings=settings: f"{settings}\n{relay.log()}\n{worker.log()}")
        assert worker.terminate()["handled"] == turn
    assert {(header(record, "type"), header(record, "note")) for record in effects.records(topic)} == {(NOTE, NOTE)}
    assert effects.execute("SELECT count(*) FROM concordat_inbox_id JOIN effect ON record_offset = off "
                           "WHERE day BETWEEN (at AT TIME ZONE 'UTC')::date - 1 AND (at AT TIME ZONE 'UTC')::date") == [(turn,)]


def test_message_is_a_repeat_only_if_its_id_is_there(effects):
    """A trigger that keeps the inbox's rows out keeps the messages waiting; it does not make them disappear."""
    topic = effects.topic(partitions=1)
    effects.execute("CREATE FUNCTION keep_out() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'")
    effects.execute("CREATE TRIGGER keep_out BEFORE INSERT ON concordat_inbox_id FOR EACH ROW EXECUTE FUNCTION keep_out()")
    with effects.relay(), effects.worker(topic) as worker:
        effects.publish_many(topic, 3)
        wait_until(lambda: "a trigger keeps it out" in worker.log(), worker.log)
        effects.execute("DROP TRIGGER keep_out ON concordat_inbox_id")
        wait_until(lambda: count(effects) == 3, worker.log)
        counts = worker.terminate()
    assert (counts["handled"], counts["duplicates"], counts["failures"]) == (3, 0, 0)


def test_idle_relay_keeps_its_connections(outbox):
    """Where sessions without work are ended, readiness must not come and go with every such end."""
    set_for_all_sessions(outbox, {"idle_session_timeout": "500ms"})
    with outbox.relay(pipeline__sweep_interval="1h") as relay:
        relay.wait_ready()
        wait_until(lambda: len(backends(outbox)) == 5, relay.log)
        before = backends(outbox)
        pause(2)
        assert set(backends(outbox)) == set(before)
        assert relay.event("database_error") is None
