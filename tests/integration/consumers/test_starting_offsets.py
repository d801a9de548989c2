"""Where the libraries' consumers begin, if they cannot begin at the group's offset."""

import sys

import pytest
from confluent_kafka import TopicPartition
from language import Language
from stack import Program
from test_consumers import PATIENCE, TOPIC, shipping  # noqa: F401

FROM_THE_END = """
import asyncio, json, signal, sys
import asyncpg
from concordat_sdk.asyncpg import AsyncpgStore
from concordat_sdk.kafka import AsyncConsumer

class Unlucky(AsyncConsumer):
    # The client's own lookup of the earliest offset can overrule a seek. Here it overrules each first one.
    has_sought = set()

    def _seek(self, partition, offset):
        super()._seek(partition, offset if partition.key in self.has_sought else 0)
        self.has_sought.add(partition.key)

async def ship(tx, record):
    await tx.execute("INSERT INTO shipment VALUES ($1)", json.loads(record.value())["order"])

async def main(url, brokers, topic):
    config = {"bootstrap.servers": brokers, "group.id": "late", "auto.offset.reset": "latest"}
    async with asyncpg.create_pool(url, min_size=1) as pool:
        consumer = Unlucky(AsyncpgStore(pool), config)
        signal.signal(signal.SIGTERM, lambda *_: consumer.stop())
        await consumer.run([topic], ship)

asyncio.run(main(*sys.argv[1:]))
"""


def assert_only_a_new_order_ships(shop):
    shop.send([(-1, '{"order": "new"}')])
    shop.wait(lambda: shop.sql("SELECT 1 FROM shipment WHERE order_id = 'new'"), "the new order ships")
    shop.stop()
    assert shop.shipped() == 1


@pytest.mark.parametrize("shipping", ["python"], indirect=True)
def test_an_asynchronous_consumer_begins_at_the_end(shipping, tmp_path):  # noqa: F811
    shipping.order()
    python = ["env", *map("=".join, Language("python").environment().items()), sys.executable, "-c", FROM_THE_END]
    command = [*python, shipping.cluster.url("shipping"), shipping.bootstrap, TOPIC]

    def is_readable():  # Kafka marks the end of a transaction after it has answered the producer
        return all(
            shipping.group.get_watermark_offsets(TopicPartition(TOPIC, n), PATIENCE)[1] >= end
            for n, end in shipping.ends.items()
        )

    shipping.wait(is_readable, "the old orders are committed")
    shipping.replicas = [Program("late consumer", command, tmp_path / "late.log")]
    shipping.replicas[0].start()
    cursors = "SELECT count(*) FROM concordat_inbox_cursor"
    shipping.wait(lambda: shipping.sql(cursors) == (len(shipping.ends),), "the consumer has its positions")
    assert_only_a_new_order_ships(shipping)
