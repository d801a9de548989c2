"""concordat::outbox::publish() on MySQL and MariaDB."""

import re

from event_vectors import check_publish


def test_the_shared_vectors(database, request):
    database.server.apply_schema(database.name)
    ((usual,),) = database.execute("SELECT @@GLOBAL.max_allowed_packet")
    request.addfinalizer(lambda: database.execute(f"SET GLOBAL max_allowed_packet = {usual}"))
    database.execute("SET GLOBAL max_allowed_packet = 4194304")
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
