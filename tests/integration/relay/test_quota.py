"""A quota of the cluster on what a producer may send: the broker answers nothing for seconds, and nothing is wrong."""

import re

from conftest import assert_in_order
from stack import wait_until

# What 600 kB in the ten seconds that brokers look at are too much for: the next answer comes five seconds later.
BYTES_PER_SECOND = 40_000


def test_quota_is_heeded_and_named(outbox):
    """The relay stays ready, says what holds it back, and keeps its producer: a new one would send events again."""
    topic = outbox.topic(partitions=1)
    client = f"client-{outbox.number}"
    outbox.kafka.limit_producer(client, BYTES_PER_SECOND)
    options = {"kafka__properties.client.id": client, "kafka__stall_timeout": "1s"}
    with outbox.relay(**options) as relay:
        outbox.publish_many(topic, 30, size=20_000)
        told = relay.told("quota")["message"]
        assert re.search(r"broker \S*127\.0\.0\.1:\d+\S* takes nothing for \d+ ms: a quota", told)
        outbox.publish_many(topic, 10, start=30)
        wait_until(lambda: relay.metric("rows_at_kafka") > 0, relay.log)

        def is_through():
            reasons, troubles = relay.reasons(), relay.get("/v1/outbox")[1]["troubles"]
            if outbox.outstanding() == 0:
                return True
            assert reasons == {} and "quota" in troubles
            return False

        wait_until(is_through, relay.log)
        assert relay.metric("throttled_seconds_total") > 1
        assert relay.metric("producer_resets_total") == 0
    assert_in_order(outbox.records(topic), 40)
