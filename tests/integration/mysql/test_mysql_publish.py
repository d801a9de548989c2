"""concordat::outbox::publish() on MySQL and MariaDB."""

import re

import pytest
from event_vectors import check_publish


@pytest.fixture
def large_packets(database):
    with database.server.packets_of(4 << 20):
        yield


def test_the_shared_vectors(database, large_packets):
    database.server.apply_schema(database.name)
    service = database.service()

    def send(xid, event):
        voted = service.ask("prepare", xid, {"steps": [{"publish": event}]})
        if voted.vote != "yes":
            return voted.reason
        assert service.ask("commit", xid).status == 200
        return ""

    def take_rows():
        rows = database.execute("SELECT event_id, event_key, payload FROM concordat_outbox")
        database.execute("DELETE FROM concordat_outbox")
        return rows

    assert check_publish(send, take_rows) == re.findall(r"published (\S+)", service.log_text())
