"""Topics that are missing, on brokers that make topics by themselves, as brokers do by default."""

import re

import pytest
from conftest import SOON_BACK, Outbox, assert_in_order
from kafka import KafkaBroker
from relay_process import probe
from stack import SOURCE, wait_until


@pytest.fixture(scope="module")
def generous_kafka():
    """It creates the topics that clients ask about, if they let it, and ends connections that are idle for a second."""
    with KafkaBroker({**SOON_BACK, "auto.create.topics.enable": "true", "connections.max.idle.ms": "1000"}) as broker:
        yield broker


@pytest.fixture
def outbox(postgres, generous_kafka, tmp_path):
    made = Outbox(postgres, generous_kafka, tmp_path)
    yield made
    postgres.drop_database(made.database)


def topics(outbox):
    return [name for name in probe("topics", outbox.kafka.bootstrap).splitlines() if not name.startswith("__")]


def test_missing_topic_is_reported_and_not_made(outbox):
    """Neither by the first look, nor when the relay asks whether the brokers are back, nor by the next relay."""
    topic, missing = outbox.topic(), f"t{outbox.number}.typing-mistake"

    def is_reported(relay):
        return "Unknown topic" in relay.get("/v1/outbox")[1]["troubles"].get(f"topic {missing}", "")

    with outbox.relay() as relay:
        outbox.publish_many(missing, 10)
        outbox.publish_many(topic, 10)
        wait_until(lambda: is_reported(relay) and outbox.outstanding() == 10, relay.log)
        outbox.kafka.kill()
        wait_until(lambda: "kafka" in relay.reasons(), relay.log)
        outbox.kafka.start()
        wait_until(lambda: relay.reasons() == {}, relay.log)
        outbox.publish_many(topic, 10, start=10)
        wait_until(lambda: is_reported(relay) and outbox.outstanding() == 10, relay.log)
        assert relay.terminate() == 0
    with outbox.relay() as relay:
        wait_until(lambda: is_reported(relay), relay.log)
        assert topics(outbox) == [f"outbox.event.{topic}"]
        outbox.topic("typing-mistake")
        outbox.wait_empty(relay.log)
    assert_in_order(outbox.records(missing), 10)
    assert_in_order(outbox.records(topic), 20)


def test_idle_connection_that_is_ended_is_no_trouble(outbox):
    """Brokers do so after ten minutes, or when they are told to: the relay stays ready, and nobody is woken."""
    topic = outbox.topic()

    def complaints():
        with outbox.relay(log__level="debug", **{"kafka__properties.log_level": "7"}) as relay:
            outbox.publish(topic, "key", "one")
            outbox.wait_empty(relay.log)
            wait_until(lambda: "Disconnected" in relay.log(), relay.log)
            outbox.publish(topic, "key", "two")
            outbox.wait_empty(relay.log)
            assert relay.reasons() == {}
            return [line for line in relay.log().splitlines() if '"warning"' in line]

    # This broker may also end a connection just when a row is on its way, and a warning is right then.
    # A relay that complains about idle connections does so every time.
    assert (complaints() and complaints() and complaints()) == []


def test_many_missing_topics_delay_no_other(outbox):
    """One question about all of them, not one for each whenever another one is met; and none of them is made."""
    topic = outbox.topic()
    for number in range(60):
        outbox.publish(f"t{outbox.number}.missing-{number}", "key", "waits")
    outbox.publish(topic, "key", "healthy")
    with outbox.relay() as relay:
        wait_until(lambda: outbox.outstanding() == 60, relay.log)
        assert relay.metric("topic_questions_total") < 60
        troubles = relay.get("/v1/outbox")[1]["troubles"]
        assert len([name for name in troubles if "missing" in name]) == 60
        assert not [name for name in topics(outbox) if "missing" in name]
        outbox.topic("missing-59")
        wait_until(lambda: outbox.outstanding() == 59, relay.log)


def test_topic_that_is_deleted_stays_deleted(outbox):
    """The producer knows it, and asks about it again and again."""
    topic = outbox.topic()
    with outbox.relay() as relay:
        outbox.publish_many(topic, 10)
        outbox.wait_empty(relay.log)
        probe("delete", outbox.kafka.bootstrap, f"outbox.event.{topic}")
        outbox.publish_many(topic, 10, start=10)
        wait_until(lambda: f"topic {topic}" in relay.get("/v1/outbox")[1]["troubles"], relay.log)
        assert f"outbox.event.{topic}" not in topics(outbox)
        assert outbox.outstanding() == 10


def test_brokers_make_topics_for_those_who_want_it(outbox):
    """By the property that librdkafka has for it."""
    topic = f"t{outbox.number}.fresh"
    with outbox.relay(**{"kafka__properties.allow.auto.create.topics": "true"}) as relay:
        outbox.publish_many(topic, 100)
        outbox.wait_empty(relay.log)
    assert_in_order(outbox.records(topic), 100)


@pytest.mark.parametrize("policy", ["block", "skip"])
def test_events_for_a_topic_that_cannot_exist_are_dead(outbox, policy):
    """No cluster can have it, so nobody waits for it: neither their keys nor other topics. They can be given up."""
    topic = outbox.topic()
    too_long = "x" * 240  # with the prefix of the topic rule
    outbox.publish_many("Customer Orders", 1500, keys=1)
    outbox.publish(too_long, "key-0", "long")
    outbox.publish_many(topic, 100)
    with outbox.relay(policy__on_refused=policy) as relay:
        outbox.wait_empty(relay.log)
        assert relay.reasons() == {}
        assert relay.metric("producer_resets_total") == 0
        dead = outbox.execute("SELECT topic, convert_from(payload, 'UTF8'), reason FROM concordat_outbox_dead ORDER BY id")
        assert dead[:-1] == [("Customer Orders", str(number), "TOPIC_EXCEPTION") for number in range(1500)]
        assert dead[-1] == (too_long, "long", "TOPIC_EXCEPTION")
        _, body = relay.get("/v1/outbox/dead?limit=1")
        row, = body["dead"]
        assert "no topic can be called 'outbox.event.Customer Orders'" in row["detail"]
        assert relay.post("/v1/outbox/dead/drop", {"id": row["id"]})[0] == 200
        assert not [name for name in relay.get("/v1/outbox")[1]["troubles"] if "Customer" in name]
    assert_in_order(outbox.records(topic), 100)


def test_events_of_a_missing_topic_can_be_given_up(outbox):
    """By the documented statement, while a relay holds them."""
    text = (SOURCE / "docs" / "operating" / "relay.md").read_text(encoding="utf-8")
    statement, = re.findall(r"```sql\n(WITH .*?)```", text, re.DOTALL)
    missing = f"t{outbox.number}.typing-mistake"
    with outbox.relay() as relay:
        outbox.publish_many(missing, 10)
        wait_until(lambda: f"topic {missing}" in relay.get("/v1/outbox")[1]["troubles"], relay.log)
        outbox.execute(statement.replace("'typing-mistake'", f"'{missing}'"))
        assert outbox.outstanding() == 0
        dead = relay.get("/v1/outbox/dead")[1]["dead"]
        assert len(dead) == 10
        assert relay.post("/v1/outbox/dead/replay", {"id": dead[0]["id"]})[0] == 200
        assert outbox.outstanding() == 1
