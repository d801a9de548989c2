"""Logins that lack rights: relay and inbox name all of them at once, and go on when they are granted."""

import re

import pytest
from relay_process import Relay, Worker
from rights import printed_grants, rights_of
from stack import wait_until


@pytest.fixture
def bare(outbox):
    """Two logins without any right."""
    outbox.make_effect_table()
    for role in ("shop", "relay"):
        outbox.execute(f"CREATE ROLE {role} LOGIN")
    yield outbox
    for role in ("shop", "relay"):
        outbox.execute(f"DROP OWNED BY {role}; DROP ROLE {role}")


def url_of(outbox, role):
    return outbox.url.replace("concordat@", f"{role}@")


def named(sentence):
    """{(right, table or sequence)} that a message says are lacking."""
    return {(right, name)
            for rights, name in re.findall(r"((?:[A-Z]+, )*[A-Z]+) on ([a-z_]+)", sentence) for right in rights.split(", ")}


def test_relay_names_all_rights_that_it_lacks(bare):
    """What blocks it first; what it needs for refused rows and for operators once it can work."""
    topic = bare.topic()
    bare.publish(topic, "key", "payload")
    with Relay(bare.folder, url_of(bare, "relay"), bare.kafka.bootstrap) as relay:
        wait_until(lambda: relay.event("lease_database"), relay.log)
        needed = named(relay.event("lease_database")["message"])
        assert named(relay.reasons()["database"]) == needed
        for right, name in needed:
            bare.execute(f"GRANT {right} ON {name} TO relay")
        bare.wait_empty(relay.log)
        for_later = named(relay.event("rights")["message"])
        assert needed | for_later == rights_of("relay")


def test_relay_notices_that_the_sequence_may_no_longer_be_read(bare):
    """Newer servers answer as if no event had ever been written."""
    topic = bare.topic()
    bare.execute(printed_grants())
    with Relay(bare.folder, url_of(bare, "relay"), bare.kafka.bootstrap) as relay:
        relay.wait_ready()
        bare.execute("REVOKE SELECT ON SEQUENCE concordat_outbox_id_seq FROM relay")
        bare.publish(topic, "key", "payload")
        wait_until(lambda: "lacks SELECT on concordat_outbox_id_seq" in relay.reasons().get("database", ""), relay.log)
        bare.execute(printed_grants())
        bare.wait_empty(relay.log)


def test_inbox_names_all_rights_that_it_lacks(bare):
    """Before there is any message."""
    topic = bare.topic()
    bare.execute("GRANT INSERT ON effect TO shop; GRANT USAGE ON SEQUENCE effect_n_seq TO shop")
    with Worker(bare.folder, bare.kafka.bootstrap, url_of(bare, "shop"), f"outbox.event.{topic}") as worker:
        wait_until(lambda: "trouble" in worker.log(), worker.log)
        assert "trouble the role shop lacks SELECT, INSERT on concordat_inbox\n" in worker.log()
        bare.execute(printed_grants())
        with bare.relay():
            bare.publish(topic, "key", "payload")
            wait_until(lambda: bare.execute("SELECT value FROM effect") == [("payload",)], worker.log)
