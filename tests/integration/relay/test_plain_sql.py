"""Events that a service writes with plain SQL: what it types is what consumers read."""

import re

import pytest
from stack import SOURCE, wait_until

PAGE = (SOURCE / "docs" / "guides" / "events.md").read_text(encoding="utf-8")
CALL, = re.findall(r"```sql\n(SELECT concordat_publish\(.*?\);)\n```", PAGE, re.DOTALL)
# Each would be another text, or none, in the notation that PostgreSQL has for bytes.
TEXTS = [r'{"folder":"C:\\data","say":"\"hi\"\n","name":"\u00e4 ä €"}', r"\x41", r"\101", "\\", ""]
WAYS = {
    "function": "SELECT concordat_publish(%s, %s, %s)",
    "named parameters": "SELECT concordat_publish(topic => %s, payload => %s, key => %s)",
    "converted": "INSERT INTO concordat_outbox (topic, payload, key) VALUES (%s, convert_to(%s, 'UTF8'), convert_to(%s, 'UTF8'))",
    "view": "INSERT INTO concordat_outbox_debezium (aggregatetype, payload, aggregateid) VALUES (%s, %s, %s)",
}


@pytest.mark.parametrize("way", WAYS)
def test_text_stays_as_it_was_typed(outbox, way):
    """As a parameter of a driver, and as a literal in the statement."""
    topic = outbox.topic(partitions=1)
    for text in TEXTS:
        outbox.execute(WAYS[way], (topic, text, text))
        outbox.execute(WAYS[way].replace("%s", "'{}'").format(topic, text, text))
    with outbox.relay() as relay:
        outbox.wait_empty(relay.log)
    found = outbox.records(topic)
    assert [(record["key"], record["value"]) for record in found] == [(text, text) for text in TEXTS for _ in range(2)]


def test_documented_call_publishes_what_it_says(outbox):
    """The one that services copy."""
    topic = outbox.topic()
    [(event,)] = outbox.execute(CALL.replace("'order'", f"'{topic}'"))
    with outbox.relay(envelope__type_header="type") as relay:
        outbox.wait_empty(relay.log)
    record, = outbox.records(topic)
    assert (record["key"], record["value"]) == ("ada", r'{"folder":"C:\\data"}')
    assert sorted(map(tuple, record["headers"])) == [("id", str(event)), ("type", "order.placed")]


def test_function_refuses_a_topic_that_cannot_exist(outbox):
    """The writer learns of it, not an operator."""
    with outbox.connect() as connection, pytest.raises(Exception, match="topic may hold letters"):
        connection.execute("SELECT concordat_publish('Customer Orders', '{}')")


def test_misread_text_is_told_once(outbox):
    """It is published as it is stored: the relay cannot know that nobody meant it."""
    topic = outbox.topic(partitions=1)
    typed = r'{"folder":"C:\\data"}'
    for _ in range(2):
        outbox.execute("INSERT INTO concordat_outbox (topic, payload) VALUES (%s, %s)", (topic, typed))
    with outbox.relay() as relay:
        outbox.wait_empty(relay.log)
        told = relay.told("payload_misread")
        wait_until(lambda: relay.terminate() == 0, relay.log)
        assert relay.events("payload_misread") == [told]
    assert told["topic"] == topic
    assert "concordat_publish()" in told["message"]
    assert [record["value"] for record in outbox.records(topic)] == [r'{"folder":"C:\data"}'] * 2
