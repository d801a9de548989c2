"""How fast each library's example consumer drains a backlog, with and without batches, beside the last release's.

    build/venv/bin/python tests/bench/consumers.py [go] [java] [python] [typescript]

Each variant has its own database, with synced commits. A lock on its table holds it while another has its turn.
"""

import json
import statistics
import sys
import tempfile
import time
import uuid
from contextlib import ExitStack
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
sys.path += [str(TESTS / "harness"), str(TESTS.parent / "scripts")]

import psycopg
import released
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic
from kafka import KafkaBroker
from language import LANGUAGES, Language
from postgres import PostgresCluster
from stack import SOURCE, Program, wait_until

TOPIC, PARTITIONS, RECORDS = "outbox.event.order", 4, 300_000
WARM_UPS, ROUNDS, TURN_SECONDS = 2, 7, 1.5
VARIANTS = (("released-library", 1), ("current", 1), ("current", 500))
SHIPMENT = "CREATE TABLE shipment (number bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, order_id text NOT NULL)"


def fill(broker):
    admin = AdminClient({"bootstrap.servers": broker.bootstrap})
    admin.create_topics([NewTopic(TOPIC, PARTITIONS)])[TOPIC].result(60)
    producer = Producer({"bootstrap.servers": broker.bootstrap, "queue.buffering.max.messages": RECORDS})
    for _ in range(RECORDS):
        order = str(uuid.uuid4())
        producer.produce(TOPIC, json.dumps({"order": order, "note": "x" * 140}), order, headers={"id": order})
    assert producer.flush(300) == 0


def hold(session):
    """Waits for the consumer's transaction, and returns the number of shipments."""
    session.execute("LOCK TABLE shipment")
    return session.execute("SELECT coalesce(max(number), 0) FROM shipment").fetchone()[0]


def start(stack, cluster, broker, library, batch):
    """Returns the session that holds the consumer."""
    name = f"shipping_{uuid.uuid4().hex}"
    cluster.create_database(name)
    schema = "migrations/participant.sql"
    is_current = library.variant == "current"
    cluster.execute(name, (SOURCE / schema).read_text() if is_current else released.text(library.release, schema))
    cluster.execute(name, SHIPMENT)
    session = stack.enter_context(psycopg.connect(cluster.url(name)))
    hold(session)
    settings = library.environment(
        CONSUMER=name,
        DATABASE_URL=cluster.url(name),
        SPRING_DATASOURCE_URL=f"jdbc:postgresql://127.0.0.1:{cluster.port}/{name}",
        SPRING_DATASOURCE_USERNAME=cluster.user,
        KAFKA_BROKERS=broker.bootstrap,
        BATCH_RECORDS=str(batch),
    )
    log = Path(stack.enter_context(tempfile.TemporaryDirectory()), "consumer.log")
    consumer = Program(name, ["env", *map("=".join, settings.items()), *library.command("consumer")], log)
    consumer.start()
    stack.callback(consumer.kill)
    waits = f"SELECT 1 FROM pg_stat_activity WHERE datname = '{name}' AND wait_event = 'relation'"
    wait_until(lambda: cluster.execute(name, waits), "the consumer reaches its first record", 120, consumer.log_tail)
    return session


def rate(session):
    before, begun = hold(session), time.perf_counter()
    session.commit()
    time.sleep(TURN_SECONDS)
    after = hold(session)
    assert before < after < RECORDS, "the consumer has stalled, or the backlog is too short"
    return (after - before) / (time.perf_counter() - begun)


def measure(language, broker):
    libraries = [(Language(language, variant), batch) for variant, batch in VARIANTS]
    for library, _ in libraries:
        library.install()
    with PostgresCluster() as cluster, ExitStack() as stack:
        sessions = [start(stack, cluster, broker, *one) for one in libraries]
        rounds = [[rate(one) for one in sessions] for _ in range(WARM_UPS + ROUNDS)][WARM_UPS:]
    old, single, batched = map(statistics.median, zip(*rounds, strict=True))
    gains = sorted(new / last for last, _, new in rounds)
    print(
        f"{language}: {old:.0f} records a second in {released.RELEASES[-1].version}, {single:.0f} by default, "
        f"{batched:.0f} in batches: {statistics.median(gains):.1f} times ({gains[0]:.1f} to {gains[-1]:.1f})",
        flush=True,
    )


if __name__ == "__main__":
    with KafkaBroker() as shared:
        fill(shared)
        for one in sys.argv[1:] or LANGUAGES:
            measure(one, shared)
