"""What an inbox knows of the past: ids for some days, and positions for ever."""

import json
import time

import pytest
from relay_process import probe
from stack import wait_until

DAY_MS = 24 * 60 * 60 * 1000


@pytest.fixture
def effects(outbox):
    """The outbox with the table that inbox_worker writes to."""
    outbox.make_effect_table()
    return outbox


def send(outbox, topic, *values, age_days=0, **headers):
    """A record for each value, in one partition."""
    stamp = {"timestamp": int(time.time() * 1000) - age_days * DAY_MS} if age_days else {}
    probe("send", outbox.kafka.bootstrap, f"outbox.event.{topic}",
          *(json.dumps({"value": value, "headers": headers, **stamp}) for value in values))


def acted_on(outbox):
    return [value for (value,) in outbox.execute("SELECT value FROM effect ORDER BY n")]


def handle(outbox, topic, *expected, arguments=()):
    """Runs a consumer until it has acted on these and no others; its counts."""
    with outbox.worker(topic, *arguments) as worker:
        wait_until(lambda: acted_on(outbox)[-1:] == [expected[-1]], worker.log)
        counts = worker.terminate()
    assert acted_on(outbox) == list(expected)
    return counts


def make_again(outbox, topic):
    name = f"outbox.event.{topic}"
    probe("delete", outbox.kafka.bootstrap, name)
    wait_until(lambda: name not in probe("topics", outbox.kafka.bootstrap).split(), "the topic to be gone")
    outbox.topic(topic.split(".", 1)[1], partitions=1)


def test_no_effect_twice_when_ids_and_offsets_are_forgotten(effects):
    """Kafka keeps records for longer than the inbox keeps ids, and offsets of a stopped group for less long than records."""
    topic = effects.topic(partitions=1, retention_ms=-1)
    send(effects, topic, "one", "two", age_days=10)
    handle(effects, topic, "one", "two")
    effects.execute("UPDATE concordat_inbox_id SET day = day - 10; SELECT concordat_inbox_maintain()")
    assert effects.execute("SELECT 1 FROM concordat_inbox_id") == []
    send(effects, topic, "three")
    # A new group has no offsets, like one whose offsets have expired.
    assert handle(effects, topic, "one", "two", "three", arguments=["--group", "again"])["duplicates"] == 2
    assert effects.execute("SELECT next_offset, skipped FROM concordat_inbox_position") == [(3, 2)]


def test_topic_that_is_made_again_is_another_one(effects):
    """Its records have the offsets of earlier ones, and some may tell of times whose ids are forgotten."""
    topic = effects.topic(partitions=1)
    send(effects, topic, "one", "two", "three", "four")
    handle(effects, topic, "one", "two", "three", "four")
    make_again(effects, topic)
    send(effects, topic, "first")
    waited = {"outbox-created-at": str(int(time.time() * 1000) - 20 * DAY_MS)}
    send(effects, topic, "second", "third", **waited)
    handle(effects, topic, "one", "two", "three", "four", "first", "second", "third")
    assert effects.execute("SELECT next_offset FROM concordat_inbox_position") == [(3,)]


def test_ids_are_those_of_their_source_and_topic(effects):
    """Two sources number their events from 1, and so do two topics; a repeat is known all the same."""
    topic, other = effects.topic(partitions=1), effects.topic("other", partitions=1)
    for source in ("/north", "/south", "/north"):
        send(effects, topic, source, ce_id="1", ce_source=source)
    send(effects, other, "elsewhere", ce_id="1", ce_source="/north")
    with effects.worker(topic, "--topic", f"outbox.event.{other}") as worker:
        wait_until(lambda: len(acted_on(effects)) == 3, worker.log)
        assert worker.terminate()["duplicates"] == 1
    assert sorted(acted_on(effects)) == ["/north", "/south", "elsewhere"]
