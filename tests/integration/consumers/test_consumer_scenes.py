"""What the five consumers do with parked, blocking and deleted records, and what an operator sees of it.

A start is the most expensive part, so each test plays several scenes with one consumer. The consumer logs in with the
grants of a service.
"""

import json
import re
import subprocess
from contextlib import closing

import psycopg
import pytest
import released
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import NewPartitions
from language import LANGUAGES
from rights import printed_grants
from stack import program
from test_consumers import PARTITIONS, PATIENCE, SHIPMENT, TOPIC, shipping  # noqa: F401

pytestmark = pytest.mark.sampled("shipping")

# The last `id` and the source identify the event. Neither is text.
HEADERS = [("id", b"overruled"), ("empty", b""), ("null", None), ("id", b"\xff\0"), ("ce_source", b"\xfe")]
TIME_OUT = """
CREATE FUNCTION time_out() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    RAISE query_canceled USING MESSAGE = 'canceling statement due to statement timeout';
END $$;
CREATE TRIGGER slow BEFORE INSERT ON shipment FOR EACH ROW WHEN (new.order_id = 'slow') EXECUTE FUNCTION time_out()
"""
HOLD = """
CREATE SEQUENCE turn;
GRANT USAGE ON turn TO shop;
ALTER TABLE shipment ADD COLUMN turn bigint DEFAULT nextval('turn');
CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    PERFORM pg_advisory_xact_lock(17);
    RETURN new;
END $$;
CREATE TRIGGER held BEFORE INSERT ON shipment FOR EACH ROW WHEN (new.order_id = 'held') EXECUTE FUNCTION hold()
"""


class Scenes:
    """One consumer, with a producer and an operator."""

    def __init__(self, shop):
        self.shop, self.consumer, self.sql, self.wait = shop, shop.replicas[0], shop.sql, shop.wait
        self.sql("CREATE ROLE shop LOGIN; CREATE ROLE relay; GRANT INSERT ON shipment TO shop")
        self.sql(printed_grants())
        url = shop.cluster.url("shipping").replace(f"{shop.cluster.user}@", "shop@")
        self.configure(DATABASE_URL=url, SPRING_DATASOURCE_USERNAME="shop")

    def configure(self, **settings):
        others = [word for word in self.consumer.command[1:] if word.partition("=")[0] not in settings]
        self.consumer.command = ["env", *map("=".join, settings.items()), *others]

    def send(self, order, partition=0, size=0, **record):
        """Returns the offset. Each record has a new producer, which knows the topic's current partitions."""
        results = []
        producer = Producer({"bootstrap.servers": self.shop.bootstrap, "enable.idempotence": True})
        record = {"key": order, "headers": {"id": order}, "value": json.dumps({"order": order}).ljust(size)} | record
        producer.produce(TOPIC, partition=partition, on_delivery=lambda *result: results.append(result), **record)
        producer.flush(PATIENCE)
        [(error, sent)] = results
        assert error is None
        return sent.offset()

    def ship(self, order, partition=0, **record):
        offset = self.send(order, partition, **record)
        self.wait_for_shipment(order)
        return offset

    def wait_for_shipment(self, order):
        self.wait(lambda: order in self.shipments(), f"the order '{order}' ships")

    def wait_for_log(self, pattern):
        self.wait(lambda: re.search(pattern, self.consumer.log_text()), f"the consumer logs '{pattern}'")

    def shipments(self):
        return self.sql("SELECT array_agg(order_id) FROM shipment")[0] or []

    def count(self, rows):
        return self.sql(f"SELECT count(*) FROM {rows}")[0]

    def health(self, name):
        return json.loads(self.sql(f"SELECT concordat_inbox_health('{self.shop.name}')::text")[0])[name]

    def delete_through(self, offset, partition=0):
        [deletion] = self.shop.admin.delete_records([TopicPartition(TOPIC, partition, offset + 1)]).values()
        deletion.result(PATIENCE)

    def concordat(self, *arguments):
        line = [program("concordat"), "--timeout", "90", *arguments, "--database", self.shop.cluster.url("shipping")]
        return subprocess.check_output(line, text=True, timeout=PATIENCE)

    def inbox(self, *arguments):
        return self.concordat("inbox", *arguments, "--consumer", self.shop.name)


@pytest.fixture
def scenes(shipping):  # noqa: F811
    return Scenes(shipping)


def a_different_record_with_a_known_id_is_logged(scenes):
    scenes.ship("first line", 1, headers={"id": "split"})
    scenes.send("second line", 1, headers={"id": "split"})
    scenes.wait_for_log("id_of|idOf|IDOf")
    assert "second line" not in scenes.shipments()


def a_record_that_times_out_is_shown_and_discarded(scenes):
    offset = scenes.send("slow", 1)
    blocked = f"concordat_inbox_state WHERE partition = 1 AND error_offset = {offset} AND failing_since IS NOT NULL"
    scenes.wait(lambda: scenes.count(blocked), "the database names the blocking record")
    scenes.send("behind the slow one", 1)
    assert "statement timeout" in scenes.concordat("inbox", "status")
    scenes.inbox("discard", f"--topic={TOPIC}", "--partition=1", f"--offset={offset}")
    scenes.wait_for_shipment("behind the slow one")
    scenes.wait(lambda: not scenes.count(blocked), "the error is cleared")


def a_parked_record_is_applied_from_its_row(scenes, offset):
    scenes.ship("behind the parked one")
    scenes.wait(lambda: scenes.shop.committed()[0] > offset, "the group's offset passes the parked record")
    scenes.delete_through(offset)
    progress = (
        "SELECT run, c.next_offset, skipped FROM concordat_inbox_cursor c "
        "JOIN concordat_inbox_position USING (consumer, topic, partition) WHERE partition = 0"
    )
    before = scenes.sql(progress)

    scenes.inbox("retry")
    scenes.wait(lambda: not scenes.count("concordat_inbox_retry WHERE is_requested"), "the first retry fails")
    assert scenes.health("parked") == 1

    scenes.sql("ALTER TABLE shipment DROP CONSTRAINT known")
    scenes.inbox("retry")
    scenes.wait_for_shipment("unknown")
    assert scenes.sql(progress) == before, "the consumer has read records again"
    assert (scenes.health("parked"), scenes.health("lost_offsets")) == (0, 0)

    scenes.send("unknown", headers=HEADERS)
    scenes.ship("behind the repeat")
    assert scenes.shipments().count("unknown") == 1, "the retried record has lost its headers"


def the_lag_behind_transactions_is_zero(scenes):
    producer = scenes.shop.producer
    for order, end in (("committed", producer.commit_transaction), ("aborted", producer.abort_transaction)):
        producer.begin_transaction()
        producer.produce(TOPIC, json.dumps({"order": order}), partition=2)
        producer.flush(PATIENCE)
        end(PATIENCE)
    scenes.wait(lambda: scenes.shop.committed()[2] == 4, "the group's offset passes both records and their markers")
    assert {"committed", "aborted"} & set(scenes.shipments()) == {"committed"}


def retention_overtakes_a_running_consumer(scenes):
    scenes.ship("before the gap", 3)
    scenes.consumer.pause()
    for order in ("perhaps fetched", "deleted"):  # a fetch that is under way can get the first one
        scenes.delete_through(scenes.send(order, 3), 3)
    scenes.consumer.resume()
    scenes.ship("behind the gap", 3)
    fetched = scenes.shipments().count("perhaps fetched")
    scenes.wait_for_log(rf"\[3\] cannot read offsets {1 + fetched} to 2:")
    assert scenes.health("lost_offsets") == 2 - fetched
    scenes.inbox("acknowledge")
    assert scenes.health("lost_offsets") == 0


def test_an_operator_sees_and_resolves_what_a_consumer_cannot_apply(scenes):
    scenes.sql(TIME_OUT)
    parked = scenes.send("unknown", headers=HEADERS)  # its ten attempts pass during the next scenes
    scenes.consumer.start()
    a_different_record_with_a_known_id_is_logged(scenes)
    the_lag_behind_transactions_is_zero(scenes)
    a_record_that_times_out_is_shown_and_discarded(scenes)
    a_parked_record_is_applied_from_its_row(scenes, parked)
    retention_overtakes_a_running_consumer(scenes)
    scenes.shop.stop()


def test_by_default_no_record_overtakes_a_failing_one(scenes):
    """A sequence counts the attempts, because a rollback does not undo it."""
    scenes.consumer.command.remove("MAX_ATTEMPTS=10")
    scenes.configure(BATCH_RECORDS="1")
    scenes.sql("CREATE SEQUENCE attempt; GRANT USAGE ON attempt TO shop")
    scenes.sql("ALTER TABLE shipment ADD COLUMN attempt bigint DEFAULT nextval('attempt')")
    for order in ("unknown", "later"):
        scenes.send(order, key="lamp")
    scenes.consumer.start()
    scenes.wait(
        lambda: scenes.shipments() or scenes.sql("SELECT last_value FROM attempt")[0] > 11,
        "the record fails more than ten times",
    )
    assert (scenes.shipments(), scenes.health("parked")) == ([], 0)
    blocked = "concordat_inbox_state WHERE error_offset = 0 AND failing_since IS NOT NULL"
    scenes.wait(lambda: scenes.count(blocked), "the database names the blocking record")
    scenes.sql("ALTER TABLE shipment DROP CONSTRAINT known")
    scenes.wait_for_shipment("later")
    assert scenes.sql("SELECT array_agg(order_id ORDER BY attempt) FROM shipment")[0] == ["unknown", "later"]
    scenes.shop.stop()


@pytest.mark.parametrize("shipping", LANGUAGES, indirect=True)  # C++ ends a batch by the clock
def test_a_batch_keeps_order_and_ids_through_a_kill_and_a_failure(scenes):
    scenes.configure(MAX_ATTEMPTS="2")
    scenes.sql(HOLD)

    def send_together(*orders):
        """The records are one batch of Kafka, so one fetch brings them all."""
        producer = Producer(
            {"bootstrap.servers": scenes.shop.bootstrap, "enable.idempotence": True, "linger.ms": 60_000}
        )
        producer.list_topics(TOPIC, PATIENCE)
        for order in orders:
            producer.produce(TOPIC, json.dumps({"order": order}), "lamp", partition=0, headers={"id": order})
        assert producer.flush(PATIENCE) == 0

    send_together("a", "b", "a", "held", "c")
    with psycopg.connect(scenes.shop.cluster.url("shipping")) as holder:
        holder.execute("SELECT pg_advisory_xact_lock(17)")
        scenes.consumer.start()
        scenes.wait(lambda: scenes.count("pg_locks WHERE objid = 17 AND NOT granted"), "the batch reaches its middle")
        assert scenes.shipments() == []
        scenes.consumer.kill()
    assert scenes.shop.committed()[0] <= 0

    scenes.consumer.start()
    scenes.wait_for_shipment("c")
    send_together("d", "b", "e", "unknown", "f", "d", "g")
    scenes.wait_for_shipment("g")
    scenes.shop.stop()
    assert scenes.sql("SELECT array_agg(order_id ORDER BY turn) FROM shipment")[0] == ["a", "b", "held", *"cdefg"]
    assert scenes.sql("SELECT array_agg(record_offset) FROM concordat_inbox_parked") == ([8],)


def add_partition(scenes):
    admin = scenes.shop.admin
    admin.create_partitions([NewPartitions(TOPIC, PARTITIONS + 1)])[TOPIC].result(PATIENCE)
    scenes.wait(lambda: PARTITIONS in admin.list_topics(TOPIC, PATIENCE).topics[TOPIC].partitions, "Kafka adds it")


def leave_an_empty_batch(scenes, partition):
    """Compaction keeps a producer's last batch even if it is empty. Here such a batch ends a segment."""
    scenes.send("before the empty batch", partition, size=450_000)
    removed = scenes.send("replaced", partition, key="twice")
    scenes.send("replacement", partition, size=700_000, key="twice")
    scenes.send("behind the empty batch", partition, size=700_000)
    settings = {"bootstrap.servers": scenes.shop.bootstrap, "group.id": "reader", "enable.auto.commit": False}
    with closing(Consumer(settings)) as reader:

        def is_removed():
            reader.assign([TopicPartition(TOPIC, partition, removed)])
            offset = reader.poll(PATIENCE).offset()  # an error event has no offset
            return offset is not None and offset > removed

        scenes.wait(is_removed, "Kafka compacts the partition")


def test_a_consumer_catches_up_with_what_happened_while_it_was_stopped(scenes):
    compacted = {"cleanup.policy": "compact,delete", "segment.bytes": str(2**20), "min.cleanable.dirty.ratio": "0"}
    scenes.shop.create_topic(compacted)
    scenes.send("before the first start")
    scenes.configure(START="latest")
    scenes.consumer.start()
    scenes.wait(lambda: scenes.count("concordat_inbox_cursor WHERE run > 0") == PARTITIONS, "it has its positions")
    scenes.ship("first")
    scenes.shop.stop()

    scenes.delete_through(scenes.send("deleted"))
    scenes.send("behind the gap")
    add_partition(scenes)
    scenes.send("in the new partition", PARTITIONS)
    leave_an_empty_batch(scenes, 1)
    assert scenes.sql("UPDATE concordat_inbox_id SET day = day - 30 RETURNING 1")
    scenes.concordat("inbox", "retention", "--days=8")

    scenes.consumer.start()
    orders = ["first", "behind the gap", "in the new partition"]
    orders += ["before the empty batch", "replacement", "behind the empty batch"]
    for order in orders:
        scenes.wait_for_shipment(order)
    scenes.wait_for_log(r"\[0\] cannot read offsets 2 to 2:")
    assert scenes.health("lost_offsets") == 1
    scenes.wait(lambda: not scenes.count("concordat_inbox_id WHERE day < current_date - 20"), "ids expire")
    scenes.shop.stop()
    assert sorted(scenes.shipments()) == sorted(orders)


@pytest.mark.parametrize("age", ["tables", "privileges"])
def test_a_consumer_waits_for_newer_tables_and_privileges(scenes, age):
    if age == "tables":
        scenes.sql("DROP SCHEMA public CASCADE; CREATE SCHEMA public; GRANT USAGE ON SCHEMA public TO shop")
        scenes.sql(released.text(released.commit_of("0.8.0"), "migrations/participant.sql"))
        scenes.sql(f"{SHIPMENT}; GRANT ALL ON ALL TABLES IN SCHEMA public TO shop")
    else:
        scenes.sql("REVOKE ALL ON concordat_inbox_state, concordat_inbox_retry FROM shop")
    scenes.send("waiting")
    scenes.consumer.start()
    scenes.wait_for_log(
        r"older than version 0\.9\.0\. As the tables' owner, run: concordat schema apply --database URL --grant"
    )
    assert (scenes.shipments(), scenes.count("concordat_inbox_cursor")) == ([], 0)
    scenes.concordat("schema", "apply", "--grant", "service=shop")
    scenes.wait_for_shipment("waiting")
    scenes.shop.stop()
    assert (scenes.shipments(), scenes.health("parked")) == (["waiting"], 0)
