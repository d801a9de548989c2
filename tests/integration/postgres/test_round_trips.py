"""What the C++ SDK sends to PostgreSQL for a branch, as a relay between the two sees it."""

import re
import select
import socket
import socketserver
import threading

import pytest
from stack import SOURCE
from test_sessions import run
from use_stories import FIRST

SYNC = b"S\0\0\0\4"  # The message that ends a round trip.
TAKE = "UPDATE item SET value = value - 1 WHERE name = $1"


@pytest.fixture
def relayed(database):
    """A service, and the bytes that it has sent to its database."""
    sent = bytearray()

    class Relay(socketserver.BaseRequestHandler):
        def handle(self):
            with socket.create_connection(("127.0.0.1", database.cluster.port)) as server:
                other = {self.request: server, server: self.request}
                while data := (ready := select.select(list(other), [], [])[0][0]).recv(65536):
                    if ready is self.request:
                        sent.extend(data)
                    other[ready].sendall(data)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Relay) as relay:
        threading.Thread(target=relay.serve_forever, args=(0.01,), daemon=True).start()
        url = database.url.replace(f":{database.cluster.port}/", f":{relay.server_address[1]}/")
        service = database.service(url=url, connections=1)
        yield service, sent
        service.stop()
        relay.shutdown()


@pytest.mark.parametrize("ending", ["yes", "one phase"])
def test_a_branch_that_reads_nothing_takes_one_round_trip(database, relayed, ending):
    service, sent = relayed
    database.execute("INSERT INTO item VALUES ('lamp', 4)")
    forms = [TAKE, f"WITH one AS (SELECT 1) {TAKE}", f"{TAKE} AND name <> '; RETURNING'", f"{TAKE} RETURNING name;"]
    service.abort("first")
    sent.clear()
    run(service, "x", ending, *({"require": form, "values": ["lamp"], "reason": "none"} for form in forms))
    assert sent.count(SYNC) == 1
    service.commit("x")
    assert database.execute("SELECT value FROM item") == [(0,)]


def test_the_source_lists_the_statements_of_a_first_prepare(database):
    source = (SOURCE / "participant-sdk/src/postgres/protocol/first_phase.cpp").read_text(encoding="utf-8")
    listed = [line.strip() for line in re.findall(r"^//     ([^…\n-]*)", source, re.MULTILINE)]
    database.execute(f"ALTER DATABASE {database.name} SET log_statement = 'all'")
    service = database.service(connections=1)
    assert service.prepare("x", {"add": "SELECT 1"}, context={"use": FIRST}).vote == "yes"
    logged = re.findall(r"LOG:  execute [^:]+: (.*)", database.cluster.log.read_text(errors="replace"))[-len(listed) :]
    assert [one[: len(start)] for one, start in zip(logged, listed, strict=True)] == listed
    assert logged[0] == "BEGIN"
