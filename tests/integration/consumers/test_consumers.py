"""The five consumers of the manual apply each event once, with real Kafka and through all faults.

The long form: CONCORDAT_EVENTS=20000 CONCORDAT_READ_ONLY_SECONDS=60 scripts/test consumers
CONCORDAT_PATIENCE is the number of seconds after which a wait fails.
"""

import json
import os
import uuid
from contextlib import closing, contextmanager

import psycopg
import pytest
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from language import LANGUAGES, Language
from postgres import PostgresCluster
from process_watch import poll
from run_seed import generator
from stack import SOURCE, Program, program, wait_until

EVENTS = int(os.environ.get("CONCORDAT_EVENTS", "1600"))
READ_ONLY_SECONDS = int(os.environ.get("CONCORDAT_READ_ONLY_SECONDS", "12"))
TOPIC, PARTITIONS, ROUNDS = "outbox.event.order", 4, 8
PATIENCE = int(os.environ.get("CONCORDAT_PATIENCE", "300"))
SHIPMENT = "CREATE TABLE shipment (order_id text NOT NULL CONSTRAINT known CHECK (order_id <> 'unknown'))"


class Shipping:
    """Two replicas of one consumer, with their database and their topic. The first one has batches."""

    def __init__(self, language, cluster, broker, folder, variant="current"):
        self.cluster, self.random, self.orders = cluster, generator(language), 0
        cluster.create_database("shipping")
        self.sql((SOURCE / "migrations/participant.sql").read_text())
        self.sql(SHIPMENT)
        self.name = f"shipping-{uuid.uuid4()}"  # the group of an earlier test may still wait for its killed members
        self.admin = AdminClient({"bootstrap.servers": broker.bootstrap})
        self.group = Consumer({"bootstrap.servers": broker.bootstrap, "group.id": self.name})
        self.bootstrap, self.replicas = broker.bootstrap, []
        self.create_topic()
        self.producer = Producer({"bootstrap.servers": broker.bootstrap, "transactional.id": "orders"})
        self.producer.init_transactions(PATIENCE)
        settings = {
            "CONSUMER": self.name,
            "DATABASE_URL": cluster.url("shipping"),
            "SPRING_DATASOURCE_URL": f"jdbc:postgresql://127.0.0.1:{cluster.port}/shipping",
            "SPRING_DATASOURCE_USERNAME": cluster.user,
            "KAFKA_BROKERS": broker.bootstrap,
            "MAX_ATTEMPTS": "10",
        }
        if language == "cpp":
            command = [program("shipping-consumer")]
        else:
            library = Language(language, variant)
            library.install()
            command, settings = library.command("consumer"), library.environment(**settings)
        command = ["env", *map("=".join, settings.items()), *command]
        commands = {1: ["env", "BATCH_RECORDS=50", *command[1:]], 2: command}
        self.replicas = [Program(f"consumer {n}", words, folder / f"consumer-{n}.log") for n, words in commands.items()]

    def close(self):
        self.group.close()
        self.producer = self.admin = None
        for replica in self.replicas:
            replica.kill()

    def create_topic(self, config=None):
        """Deletes the topic first if it exists."""

        def is_listed():
            return TOPIC in self.admin.list_topics(timeout=PATIENCE).topics

        if is_listed():
            self.admin.delete_topics([TOPIC])[TOPIC].result(PATIENCE)
            self.wait(lambda: not is_listed() and max(self.committed()) < 0, "Kafka deletes the topic and its offsets")
        self.admin.create_topics([NewTopic(TOPIC, PARTITIONS, config=config or {})])[TOPIC].result(PATIENCE)
        self.wait(is_listed, "Kafka creates the topic")
        self.ends = {}

    def committed(self):
        return [
            one.offset for one in self.group.committed([TopicPartition(TOPIC, n) for n in range(PARTITIONS)], PATIENCE)
        ]

    def sql(self, text):
        with psycopg.connect(self.cluster.url("shipping"), autocommit=True) as session:
            cursor = session.execute(text)
            return cursor.fetchone() if cursor.description else None

    def send(self, payloads, commits=True):
        def note_end(_, record):
            if commits:
                self.ends[record.partition()] = record.offset() + 1

        self.producer.begin_transaction()
        for event, payload in payloads:
            headers, partition = {"id": event.to_bytes(8, signed=True)}, self.random.randrange(PARTITIONS)
            self.producer.produce(TOPIC, payload, partition=partition, headers=headers, on_delivery=note_end)
        self.producer.flush(PATIENCE)
        (self.producer.commit_transaction if commits else self.producer.abort_transaction)(PATIENCE)

    def order(self):
        """Also sends some earlier orders again, and one that does not commit."""
        new = range(self.orders, self.orders + EVENTS // ROUNDS)
        self.orders = new.stop
        self.send([(-9, '{"order": "aborted"}')], commits=False)
        self.send((n, json.dumps({"order": str(n)})) for n in (*new, *self.random.sample(range(new.stop), 20)))

    def wait(self, condition, what):
        wait_until(condition, what, PATIENCE, lambda: "\n".join(one.log_tail() for one in self.replicas))

    def shipped(self):
        rows, orders = self.sql("SELECT count(*), count(DISTINCT order_id) FROM shipment")
        assert rows == orders <= self.orders
        return rows

    def wait_for_start_of_round(self):
        self.wait(lambda: self.shipped() > self.orders - EVENTS // ROUNDS, "the new orders begin to ship")

    def wait_for_all(self):
        def is_committed():
            offsets = self.committed()
            return all(offsets[partition] >= end for partition, end in self.ends.items())

        self.wait(lambda: is_committed() and self.shipped() == self.orders, "all orders ship")

    def stop(self):
        for replica in self.replicas:
            assert replica.terminate(PATIENCE) in (None, 0, 143), replica.log_tail()

    def rewind(self, partitions=range(PARTITIONS)):
        try:
            return self.group.commit(offsets=[TopicPartition(TOPIC, n, 0) for n in partitions], asynchronous=False)
        except KafkaException:  # the group still has a member
            return False

    @contextmanager
    def offline(self):
        self.cluster.execute("postgres", "ALTER DATABASE shipping ALLOW_CONNECTIONS false")
        end = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = 'shipping'"
        wait_until(lambda: not self.cluster.execute("postgres", end), "the sessions end")
        yield
        self.cluster.execute("postgres", "ALTER DATABASE shipping ALLOW_CONNECTIONS true")

    def restore(self):
        with self.offline():
            self.cluster.execute("postgres", "DROP DATABASE shipping WITH (FORCE)")
            self.cluster.create_database("shipping", template="backup")


@pytest.fixture(params=["cpp", *LANGUAGES])
def shipping(request, shared_broker, tmp_path):
    with (
        PostgresCluster(settings={"fsync": "off"}) as cluster,
        closing(Shipping(request.param, cluster, shared_broker, tmp_path)) as made,
    ):
        yield made


def kill_and_rebalance(shipping):
    first, second = shipping.replicas
    shipping.order()
    first.start()
    shipping.wait_for_start_of_round()
    second.start()
    for victim in (first, second):
        shipping.order()
        shipping.wait_for_start_of_round()
        victim.kill()
        victim.start()


def be_read_only(shipping):
    shipping.cluster.reload(default_transaction_read_only="on")
    shipping.order()
    has_given_up = poll(lambda: not all(one.is_running() for one in shipping.replicas), READ_ONLY_SECONDS, 1)
    assert not has_given_up
    shipping.cluster.reload(default_transaction_read_only="off")


@pytest.mark.sampled("shipping", keep=3)
def test_each_event_takes_effect_once(shipping):
    kill_and_rebalance(shipping)
    with shipping.offline():
        shipping.cluster.create_database("backup", template="shipping")
    be_read_only(shipping)
    shipping.wait_for_all()

    shipping.restore()  # beside idle consumers
    shipping.wait_for_all()
    shipping.order()
    shipping.wait_for_start_of_round()
    shipping.stop()
    shipping.restore()  # only Kafka knows how far they had come
    shipping.order()
    shipping.replicas[0].start()
    shipping.wait_for_all()

    shipping.stop()
    shipping.wait(shipping.rewind, "Kafka takes the offset 0")
    shipping.order()
    shipping.replicas[0].start()
    shipping.wait_for_all()
    assert shipping.sql("SELECT count(*) FROM concordat_inbox_parked") == (0,)

    shipping.send([(-1, '{"order": "unknown"}'), (-2, b"\xff")])
    shipping.order()
    shipping.wait_for_all()
    assert shipping.shipped() == EVENTS
    assert shipping.sql("SELECT count(*), max(length(payload)) FROM concordat_inbox_parked") == (2, 20)

    shipping.sql("ALTER TABLE shipment DROP CONSTRAINT known")
    shipping.orders += 1
    shipping.sql(
        "UPDATE concordat_inbox_cursor c SET retry_from = record_offset FROM concordat_inbox_parked p "
        "WHERE p.partition = c.partition AND length(payload) > 1"
    )
    shipping.wait(lambda: shipping.shipped() == EVENTS + 1, "the parked order ships")
    shipping.stop()


@pytest.mark.parametrize("shipping", ["cpp"], indirect=True)
def test_a_new_name_replays_the_topic_and_disturbs_no_other_consumer(shipping):
    """Follows "Replaying a topic" in docs/guides/events.md."""
    earlier, renamed = shipping.replicas
    shipping.order()
    earlier.start()
    shipping.wait_for_all()
    shipping.stop()

    shipping.sql("TRUNCATE shipment")
    renamed.command = [word.replace(shipping.name, f"{shipping.name}-2") for word in renamed.command]
    renamed.start()
    shipping.wait_for_all()
    shipping.stop()

    shipping.order()
    earlier.start()
    shipping.wait_for_all()
    assert shipping.shipped() == shipping.orders
