"""What the TypeScript consumer adds to its Kafka client."""

import subprocess
from contextlib import closing

import pytest
from confluent_kafka.admin import NewTopic
from language import Language
from postgres import PostgresCluster
from test_consumer_scenes import Scenes, add_partition, scenes  # noqa: F401
from test_consumers import PARTITIONS, PATIENCE, TOPIC, Shipping, shipping  # noqa: F401

in_typescript = pytest.mark.parametrize("shipping", ["typescript"], indirect=True)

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


@in_typescript
def test_an_older_replica_leaves_an_added_topic_alone(shipping):  # noqa: F811
    added = shipping.name
    shipping.admin.create_topics([NewTopic(added, PARTITIONS)])[added].result(PATIENCE)
    shipping.wait(lambda: added in shipping.admin.list_topics(timeout=PATIENCE).topics, "Kafka creates the topic")
    line = ["node", "-e", TWO_REPLICAS, shipping.bootstrap, shipping.name, TOPIC, added]
    folder = Language("typescript").build / "work"
    assert subprocess.check_output(line, cwd=folder, text=True, timeout=PATIENCE) == TOPIC


@in_typescript
def test_a_running_consumer_reads_an_added_partition(scenes):  # noqa: F811
    scenes.consumer.start()
    scenes.ship("old")
    add_partition(scenes)  # the client itself would not rebalance
    scenes.ship("new", PARTITIONS)
    scenes.shop.stop()
    assert sorted(scenes.shipments()) == ["new", "old"]


def test_the_oldest_client_reads_a_record(shared_broker, tmp_path):
    with (
        PostgresCluster(settings={"fsync": "off"}) as cluster,
        closing(Shipping("typescript", cluster, shared_broker, tmp_path, "oldest")) as shop,
    ):
        oldest = Scenes(shop)
        oldest.consumer.start()
        oldest.ship("order")
        shop.stop()
        assert list(oldest.shipments()) == ["order"]
