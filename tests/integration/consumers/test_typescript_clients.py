"""What the two TypeScript consumers add to their Kafka clients."""

import pytest
from test_consumer_scenes import add_partition, scenes  # noqa: F401
from test_consumers import PARTITIONS, TOPIC, shipping  # noqa: F401

pytestmark = pytest.mark.parametrize("shipping", ["typescript"], indirect=True)


def test_a_group_moves_from_kafkajs_to_the_maintained_client(scenes):  # noqa: F811
    shop, (old, new) = scenes.shop, scenes.shop.replicas
    old.command[-1] = "shipping_kafkajs.ts"
    shop.create_topic({"cleanup.policy": "compact"})
    with shop.offline():
        shop.cluster.create_database("backup", template="shipping")
    old.start()
    scenes.ship("old")
    scenes.wait_for_log(f"the topic {TOPIC} is compacted")
    shop.restore()
    scenes.wait_for_shipment("old")
    scenes.wait(lambda: shop.committed()[0] == 1, "KafkaJS commits its checkpoint")
    shop.stop()

    shop.restore()  # only the checkpoint of KafkaJS shows the loss
    new.start()
    scenes.wait_for_shipment("old")
    add_partition(scenes)  # the client itself would not rebalance
    scenes.ship("new", PARTITIONS)
    shop.stop()
    assert sorted(scenes.shipments()) == ["new", "old"]
