"""What the two TypeScript consumers add to their Kafka clients."""

import subprocess

import pytest
from confluent_kafka.admin import NewTopic
from language import Language
from test_consumer_scenes import add_partition, scenes  # noqa: F401
from test_consumers import PARTITIONS, PATIENCE, TOPIC, shipping  # noqa: F401

pytestmark = pytest.mark.parametrize("shipping", ["typescript"], indirect=True)

# The replica with both topics joins first, so it leads the group.
TWO_REPLICAS = """
const { KafkaClient } = require(require.resolve("concordat-sdk/kafka").replace(/kafka.cjs$/, "kafka_client.cjs"));
const [broker, groupId, ...topics] = process.argv.slice(1);
async function join(wanted) {
  const client = new KafkaClient({ bootstrapBrokers: [broker], clientId: "shop", groupId, heartbeatInterval: 200 });
  client.subscribe(wanted);
  await client.refresh();
  return new Set(client.assignment.places.map(({ topic }) => topic));
}
join(topics).then(() => join([topics[0]])).then((read) => process.stdout.write([...read].join(), () => process.exit()));
"""


def test_an_older_replica_leaves_an_added_topic_alone(shipping):  # noqa: F811
    added = shipping.name
    shipping.admin.create_topics([NewTopic(added, PARTITIONS)])[added].result(PATIENCE)
    shipping.wait(lambda: added in shipping.admin.list_topics(timeout=PATIENCE).topics, "Kafka creates the topic")
    line = ["new-node", "-e", TWO_REPLICAS, shipping.bootstrap, shipping.name, TOPIC, added]
    folder = Language("typescript").build / "work"
    assert subprocess.check_output(line, cwd=folder, text=True, timeout=PATIENCE) == TOPIC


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
