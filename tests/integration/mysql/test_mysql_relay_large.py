"""The relay on MySQL and MariaDB with large events, and beside a relay that cannot reach Kafka."""

from deliveries import assert_in_order
from relay_process import MockCluster, Relay
from stack import wait_until


def test_large_events_keep_their_order_within_the_window(outbox):
    topic = outbox.topic()
    sizes = [200_000] * 60 + [0, 5000, 0, 0] * 150 + [200_000] * 10
    with outbox.server.packets_of(64 << 20):
        outbox.publish(*((topic, f"key-{n % 7}", str(n).ljust(size, ".")) for n, size in enumerate(sizes)))
        with outbox.relay(pipeline__window_bytes=1 << 20) as relay:
            outbox.wait_until_left(0, relay)
            assert relay.metric("read_total") == len(sizes) and relay.metric("swept_total") == 0
    assert_in_order(outbox.records(topic), len(sizes))


def test_a_relay_that_loses_kafka_hands_its_keys_over_and_takes_them_back(outbox):
    topic = outbox.topic()
    patient = {"lease__duration": "120s", "database__timeout": "60s", "kafka__stall_timeout": "1s"}
    with (
        MockCluster(2, f"outbox.event.{topic}") as mock,
        outbox.relay() as healthy,
        Relay(outbox.folder, outbox.url, mock.bootstrap, **patient) as cut,
    ):
        wait_until(lambda: cut.metric("buckets_owned") == 32, cut.log)
        mock.order("down")
        outbox.publish(*((topic, f"key-{n}", str(n)) for n in range(200)))
        outbox.wait_until_left(0, cut)
        assert cut.told("relay_stands_aside") and healthy.metric("buckets_owned") == 64
        mock.order("up")
        wait_until(lambda: cut.metric("buckets_owned") == 32, cut.log)
    assert_in_order(outbox.records(topic), 200)
