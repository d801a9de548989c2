"""An application may stop the service first, and then close its port and drain its requests."""

import threading
from wsgiref.simple_server import WSGIRequestHandler, WSGIServer

import psycopg
import pytest
from concordat_sdk import Participants
from concordat_sdk._internal.shared.http_calls import request
from concordat_sdk.psycopg import PsycopgStore
from concordat_sdk.testing import DevNode, JoinedRehearsal
from stack import wait_until
from support import INSERT, ORDER, orders_on, rows

pytestmark = pytest.mark.usefixtures("concordatd")


def test_a_caller_commits_after_a_stop(url: str, database: psycopg.Connection) -> None:
    store = PsycopgStore(lambda: psycopg.connect(url))
    # With the database's id, which needs feature level 6, a branch votes without a call of the coordinator.
    with DevNode(settings={"node.level": "6"}) as node:
        with WSGIServer(("127.0.0.1", 0), WSGIRequestHandler) as server:
            own_url = f"http://127.0.0.1:{server.server_port}"
            service = Participants(store, name="shop", coordinators=[node.url], url=own_url)
            server.set_app(service.wsgi)
            threading.Thread(target=server.serve_forever, daemon=True).start()
            service.start()
            wait_until(
                lambda: "database" in request("GET", f"{node.url}/v1/participants/shop", {}).body, "it registers"
            )
            service.stop()
            server.shutdown()
        with service.transaction() as tx:
            tx.execute(INSERT.format(**ORDER))
        assert rows(database) == [("A-1", 1)]


def test_a_caller_reaches_its_second_database_after_a_stop(url: str, database: psycopg.Connection) -> None:
    first, second = orders_on(url, name="shop"), orders_on(url, name="ledger")
    second.stop()
    with JoinedRehearsal(first), first.transaction(), second.transaction() as tx:
        tx.execute(INSERT.format(**ORDER))
    assert rows(database) == [("A-1", 1)]
