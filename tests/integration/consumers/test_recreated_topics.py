"""The five consumers read a recreated topic from its start, and serve other partitions while one is locked.

The long form outlasts the ten attempts of a record: CONCORDAT_LOCK_FAILURES=11 scripts/test consumers
"""

import json
import os
from contextlib import contextmanager

import psycopg
import pytest
from confluent_kafka import Producer
from test_consumers import PATIENCE, TOPIC, shipping  # noqa: F401

LOCK_FAILURES = int(os.environ.get("CONCORDAT_LOCK_FAILURES", "1"))
STARTS_AGAIN = "starts again at the earliest offset"


def send(shop, *counts):
    """Takes a count for each partition. A new producer knows nothing of a deleted topic."""
    producer = Producer({"bootstrap.servers": shop.bootstrap})
    for partition, count in enumerate(counts):
        for order in range(shop.orders, shop.orders + count):
            producer.produce(TOPIC, json.dumps({"order": str(order)}), partition=partition, headers={"id": str(order)})
        shop.orders += count
        shop.ends[partition] = shop.ends.get(partition, 0) + count
    assert producer.flush(PATIENCE) == 0


@contextmanager
def logging(shop, text, times=1):
    """Waits at its end until the consumer has logged the text again."""
    replica = shop.replicas[0]
    before = replica.log_text().count(text)
    yield
    shop.wait(lambda: replica.log_text().count(text) >= before + times, f"the consumer logs '{text}'")


def recreate_unseen(shop, *counts):
    """The consumer is frozen, so it sees neither a missing nor an empty topic."""
    shop.replicas[0].pause()
    shop.create_topic()
    send(shop, *counts)
    shop.replicas[0].resume()
    shop.wait_for_all()


@contextmanager
def first_partition_locked(shop):
    """Holds the lock as a replica does that has frozen in its handler. The body makes the consumer need it."""
    with psycopg.connect(shop.cluster.url("shipping")) as session:
        session.execute("SELECT concordat_inbox_advance(%s, %s, 0, 0, 0, NULL)", [shop.name, TOPIC])
        with logging(shop, "another session holds", LOCK_FAILURES):
            yield
        send(shop, 0, 2, 2, 2)
        shop.wait(lambda: shop.committed()[1:] == list(shop.ends.values())[1:], "the other partitions go on")
        assert shop.shipped() < shop.orders
        session.rollback()
    shop.wait_for_all()


@pytest.mark.sampled("shipping", keep=2)
def test_recreated_topics_and_locked_partitions(shipping):  # noqa: F811
    replica = shipping.replicas[0]
    send(shipping, 10, 10, 10, 10)
    replica.start()
    shipping.wait_for_all()
    assert STARTS_AGAIN not in replica.log_text()

    with logging(shipping, STARTS_AGAIN):  # checked once, because C++ prints the same line only every 30 s
        recreate_unseen(shipping, 25, 25, 25, 25)
    recreate_unseen(shipping, 25, 25, 25, 25)  # no record arrives at the old offsets
    shipping.create_topic()
    send(shipping, 3, 3, 3, 3)
    shipping.wait_for_all()

    with first_partition_locked(shipping):  # concordat_inbox_advance fails
        send(shipping, 1)

    shipping.stop()
    shipping.create_topic()
    send(shipping, 10, 10, 10, 1)
    # With an offset in the group, the C++ consumer also resumes before its first record.
    shipping.wait(lambda: shipping.rewind([0]), "Kafka takes the offset 0")
    with first_partition_locked(shipping):  # concordat_inbox_resume fails
        replica.start()
    shipping.stop()
    assert shipping.sql("SELECT count(*) FROM concordat_inbox_parked") == (0,)
