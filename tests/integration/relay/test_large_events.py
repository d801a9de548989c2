"""Events whose payloads take a second poll: they keep their order, and the window bounds their memory."""

from conftest import assert_in_order, first_deliveries, values_by_key
from relay_process import MockCluster
from stack import wait_until
from test_leases import LONG, owners


def test_a_backlog_of_large_events_stays_within_the_window(outbox):
    topic = f"t{outbox.number}.mock"
    outbox.publish_many(topic, 1000, size=200_000)
    with MockCluster(4, f"outbox.event.{topic}") as mock, outbox.relay(bootstrap=mock.bootstrap) as relay:
        outbox.wait_empty(relay.log)
        assert relay.memory_bytes() < 128 << 20


def test_a_large_event_that_commits_late_is_not_overtaken(outbox):
    topic = outbox.topic()
    with outbox.relay() as relay, outbox.connect(autocommit=False) as writer:
        outbox.publish(topic, "ada", "0".ljust(10_000, "."), writer)
        passed = outbox.publish(topic, "ben", "other")
        wait_until(lambda: relay.get("/v1/outbox")[1]["position"] >= passed, relay.log)
        outbox.publish(topic, "ada", "1", writer)
        writer.commit()
        outbox.wait_empty(relay.log)
        assert relay.metric("swept_total") == 0
    assert [value[0] for value in values_by_key(outbox.records(topic))["ada"]] == ["0", "1"]


def test_hand_overs_keep_the_order_of_large_and_small_events(outbox):
    topic, count = outbox.topic(), 0
    with outbox.relay(lease__instance="one", pipeline__window_bytes=1 << 20, **LONG) as one:
        for _ in range(3):
            for size in (100_000, 0, 5000, 0, 100_000):
                outbox.publish_many(topic, 60, keys=20, start=count, size=size)
                count += 60
            with outbox.relay(lease__instance="two", **LONG) as two:
                wait_until(lambda: owners(outbox) == {"one": 32, "two": 32}, one.log)
                assert two.terminate() == 0
        outbox.wait_empty(one.log)
        assert one.metric("swept_total") == 0
    assert_in_order(list(first_deliveries(outbox.records(topic)).values()), count)


def test_large_events_of_a_missing_topic_are_not_fetched(outbox):
    topic, missing = outbox.topic(), f"t{outbox.number}.missing"
    with outbox.relay() as relay:
        outbox.publish(missing, "first", "small")
        relay.told("topic_refused")
        outbox.publish_many(missing, 100, size=10_000)
        outbox.publish(topic, "behind", "small")
        relay.wait_deleted(1)
        assert relay.metric("read_total") < 100
        outbox.topic("missing")
        outbox.wait_empty(relay.log)
    assert_in_order([one for one in outbox.records(missing) if one["key"] != "first"], 100)
