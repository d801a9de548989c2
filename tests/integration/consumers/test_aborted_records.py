"""Records of aborted Kafka transactions have no effect."""

import json

import pytest
from confluent_kafka import Producer, TopicPartition
from test_consumers import PATIENCE, TOPIC, shipping  # noqa: F401


def write(producer, order, key=None):
    producer.begin_transaction()
    producer.produce(TOPIC, json.dumps({"order": order}), key, partition=0)
    producer.flush(PATIENCE)


def put_out_of_range(shop, partition):
    producer = Producer({"bootstrap.servers": shop.bootstrap})
    producer.produce(TOPIC, "deleted", partition=partition)
    producer.flush(PATIENCE)
    shop.wait(lambda: shop.rewind([partition]), "Kafka takes the offset 0")
    [deletion] = shop.admin.delete_records([TopicPartition(TOPIC, partition, 1)]).values()
    deletion.result(PATIENCE)


@pytest.mark.parametrize("shipping", ["typescript"], indirect=True)
def test_aborted_records_have_no_effect(shipping):  # noqa: F811
    first, second = shipping.producer, Producer({"bootstrap.servers": shipping.bootstrap, "transactional.id": "two"})
    second.init_transactions(PATIENCE)
    write(first, "outer")
    write(second, "inner")
    second.abort_transaction(PATIENCE)
    write(second, "between")
    second.commit_transaction(PATIENCE)
    first.abort_transaction(PATIENCE)
    write(first, "with the key of an abort marker", bytes(4))
    first.abort_transaction(PATIENCE)
    write(first, "last")
    first.commit_transaction(PATIENCE)
    put_out_of_range(shipping, 1)  # the first fetch fails, but its answer has the records of partition 0
    shipping.replicas[0].start()
    shipping.wait(lambda: shipping.sql("SELECT 1 FROM shipment WHERE order_id = 'last'"), "the last order ships")
    assert shipping.sql("SELECT array_agg(order_id ORDER BY order_id) FROM shipment") == (["between", "last"],)
