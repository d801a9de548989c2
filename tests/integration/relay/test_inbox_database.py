"""What the inbox makes of the answers of its database, and what it needs there."""

import re
import subprocess

import pytest
from ports import free_ports
from postgres import UNSYNCED, PostgresCluster
from relay_process import Worker, probe
from stack import program, wait_until

# Deadlock, serialization, lock time-out, cancelled or ended by an operator, a full server, a lost connection behind it.
FAULTS_OF_THE_DATABASE = ["40P01", "40001", "55P03", "57014", "57P03", "53100", "53200", "53300", "08006", "25006", "58030"]


@pytest.fixture
def effects(outbox):
    """The outbox with the table that inbox_worker writes to."""
    outbox.make_effect_table()
    return outbox


def fail_once_each(outbox, states):
    """The next writes to "effect" fail with these SQLSTATEs, one after the other."""
    outbox.execute("CREATE SEQUENCE attempt")  # counts attempts that are rolled back as well
    outbox.execute(f"""
        CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS $$
        DECLARE
            state text := ('{{{",".join(states)}}}'::text[])[nextval('attempt')];
        BEGIN
            IF state IS NOT NULL THEN
                RAISE EXCEPTION 'as told' USING ERRCODE = state;
            END IF;
            RETURN NEW;
        END $$""")
    outbox.execute("CREATE TRIGGER fail BEFORE INSERT ON effect FOR EACH ROW EXECUTE FUNCTION fail()")


@pytest.mark.parametrize("handler", ["throws", "answers"])
def test_no_record_is_buried_for_a_fault_of_the_database(effects, handler):
    """Whether the handler lets the exception pass or makes an error of its own of it, one that forbids another attempt."""
    topic = effects.topic(partitions=1)
    dead = f"t{effects.number}.dead"
    probe("create", effects.kafka.bootstrap, f"{dead}:1")
    fail_once_each(effects, [*FAULTS_OF_THE_DATABASE, "23514"])
    arguments = ["--catch"] if handler == "answers" else []
    with (effects.relay(),
          effects.worker(topic, "--dead-letter", dead, "--attempts", "1", "--retry-ms", "1", *arguments) as worker):
        effects.publish(topic, "k", "refused in the end")
        wait_until(lambda: "dead_lettered" in worker.log(), worker.log)
        effects.publish(topic, "k", "next")
        wait_until(lambda: effects.execute("SELECT value FROM effect") == [("next",)], worker.log)
        counts = worker.terminate()
    assert worker.log().count("retrying") == len(FAULTS_OF_THE_DATABASE)
    assert counts == {"handled": 1, "duplicates": 0, "failures": 1, "dead_lettered": 1, "rewinds": 0, "parked": 0, "unknown": 0}


def test_missing_tables_are_told_to_whoever_takes_no_events(effects):
    """A new database, and a program without `on_event`: it says how the tables are made, once, and works with them."""
    topic = effects.topic()
    effects.execute("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
    effects.make_effect_table()
    with effects.worker(topic, "--takes-no-events") as worker:
        told = f"inbox_trouble: worker-{effects.number}: concordat_inbox is missing"
        wait_until(lambda: told in worker.log(), worker.log)
        assert "concordat schema apply --database URL makes the tables" in worker.log()
        subprocess.run([program("concordat"), "schema", "apply", "--database", effects.url], check=True, timeout=60)
        with effects.relay():
            effects.publish(topic, "key", "payload")
            wait_until(lambda: effects.execute("SELECT value FROM effect") == [("payload",)], worker.log)
        assert worker.log().count(told) == 1


def test_broker_that_cannot_be_reached_is_named(effects):
    """A consumer without brokers has nothing to do; whoever reads its events must see why."""
    [port] = free_ports(1)
    with Worker(effects.folder, f"127.0.0.1:{port}", effects.url, "orders") as worker:
        wait_until(lambda: re.search(rf"trouble 127\.0\.0\.1:{port}.*refused", worker.log()), worker.log)


def partitions(outbox):
    return outbox.execute("SELECT relname FROM pg_class WHERE relname ~ '^concordat_inbox_[0-9]{8}$' AND relispartition "
                          "ORDER BY relname")


def test_partitions_are_made_beside_a_dump(effects):
    """pg_dump reads all tables for hours. Consumers go on meanwhile, and what could not be made or dropped is later."""
    topic = effects.topic()
    made = partitions(effects)
    effects.execute(f"DROP TABLE {made[-1][0]}")
    effects.execute("CREATE TABLE concordat_inbox_20200101 PARTITION OF concordat_inbox "
                    "FOR VALUES FROM ('2020-01-01') TO ('2020-01-02')")
    effects.execute("INSERT INTO concordat_inbox VALUES ('2020-01-01', 'c', 'old'), ('2020-01-02', 'c', 'old, without partition')")
    with effects.relay(), effects.connect(autocommit=False) as dump:
        dump.execute("LOCK TABLE concordat_inbox IN ACCESS SHARE MODE")
        with effects.worker(topic) as worker:
            effects.publish(topic, "k", "meanwhile")
            wait_until(lambda: effects.execute("SELECT value FROM effect") == [("meanwhile",)], worker.log)
            assert "trouble" not in worker.log()
        assert partitions(effects) == [("concordat_inbox_20200101",), *made[:-1]]
        dump.rollback()
        with effects.worker(topic) as worker:
            wait_until(lambda: partitions(effects) == made, worker.log)
    assert effects.execute("SELECT count(*) FROM concordat_inbox") == [(0,)]
    assert effects.execute("SELECT count(*) FROM concordat_inbox_id") == [(1,)]


def test_consumer_that_may_not_make_partitions_says_so_when_they_are_missing(effects):
    """Somebody else may look after them: as long as there is one for tomorrow, nothing is wrong."""
    topic = effects.topic()
    effects.execute("CREATE ROLE reader LOGIN; GRANT ALL ON ALL TABLES IN SCHEMA public TO reader")
    url = effects.url.replace("concordat@", "reader@")
    try:
        with Worker(effects.folder, effects.kafka.bootstrap, url, f"outbox.event.{topic}") as worker:
            wait_until(lambda: "assigned" in worker.log(), worker.log)
            assert "trouble" not in worker.log()
        for name, in partitions(effects)[2:]:
            effects.execute(f"DROP TABLE {name}")
        with Worker(effects.folder, effects.kafka.bootstrap, url, f"outbox.event.{topic}") as worker:
            wait_until(lambda: "SELECT concordat_inbox_maintain()" in worker.log(), worker.log)
    finally:
        effects.execute("DROP OWNED BY reader; DROP ROLE reader")


def test_a_mysql_url_may_list_several_hosts(outbox, tmp_path):
    topic, hosts = outbox.topic(), [f"127.0.0.1:{port}" for port in free_ports(2)]
    with Worker(tmp_path, outbox.kafka.bootstrap, f"mysql://shop@{','.join(hosts)}/shop", f"outbox.event.{topic}") as worker:
        wait_until(lambda: all(f"{host}: " in worker.log() for host in hosts), worker.log)


def test_a_handler_may_read_slowly(outbox, tmp_path):
    """PostgreSQL would end a slow stream after tcp_user_timeout, so the consumer asks only for keepalives."""
    limits = "current_setting('tcp_user_timeout') || ' ' || current_setting('tcp_keepalives_count')"
    with PostgresCluster(settings=UNSYNCED | {"listen_addresses": "127.0.0.1,127.0.0.2"}) as server:
        distant = type(outbox)(server, outbox.kafka, tmp_path)
        distant.url = distant.url.replace("127.0.0.1", "127.0.0.2")  # a client at the server's address gets no limits
        distant.make_effect_table()
        distant.execute(f"ALTER TABLE effect ADD limits text DEFAULT {limits}")
        topic = distant.topic(partitions=1)
        with distant.relay(), distant.worker(topic) as worker:
            distant.publish(topic, "k", "any")
            assert wait_until(lambda: distant.execute("SELECT limits FROM effect"), worker.log) == [("0 3",)]
