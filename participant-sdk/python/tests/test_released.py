"""Programs and databases of version 0.4.0 work with this library."""

import asyncio
import contextlib
import json
import logging
import sys
import wsgiref.simple_server
from types import SimpleNamespace

import flask
import psycopg
import pytest
from concordat_sdk import Participants, Refused, current_branch, schema_sql
from concordat_sdk.recovery import Recovery
from concordat_sdk.store import run
from concordat_sdk.testing import Rehearsal
from support import INSERT, ORDER, SOURCE, orders_on, released, rows, send
from test_frameworks import prepare_and_commit

EXAMPLES = "participant-sdk/python/examples"


def execute(text):
    names = {"__name__": __name__}
    exec(compile(text, "released", "exec"), names)  # noqa: S102
    return names


@pytest.fixture
def environment(monkeypatch, node, url):
    """The examples do not listen, and their coordinator is the node."""
    node.answers = [(200, {"state": "committed", "outcome": "committed"})]
    monkeypatch.setenv("PORT", "1")
    monkeypatch.setenv("CONCORDAT_COORDINATORS", node.url)
    monkeypatch.setattr(flask.Flask, "run", lambda *_, **__: None)
    monkeypatch.setattr(wsgiref.simple_server, "make_server", lambda *_: SimpleNamespace(serve_forever=lambda: None))


@pytest.mark.usefixtures("environment")
def test_the_released_examples_run(database, node, monkeypatch, capsys):
    orders = execute(released(f"{EXAMPLES}/orders.py"))
    Rehearsal(orders["service"]).step("orders", ORDER).undo()
    orders["service"].stop()
    orders["engine"].dispose()
    monkeypatch.setattr(sys, "argv", ["checkout.py", "x", "lamp", "1"])
    execute(released(f"{EXAMPLES}/checkout.py"))
    assert capsys.readouterr().out == "committed\n"

    async def serve():
        example = execute(released(f"{EXAMPLES}/orders_async.py").replace("http://127.0.0.1:8700", node.url))
        async with example["lifespan"](example["app"]):
            await prepare_and_commit(example["app"])

    asyncio.run(serve())
    assert rows(database) == [("A-1", 1)]


@pytest.mark.usefixtures("environment")
@pytest.mark.parametrize("read", [released, lambda path: (SOURCE / path).read_text()], ids=["released", "present"])
def test_the_inventory_runs(read):
    inventory = execute(read(f"{EXAMPLES}/inventory.py"))
    with pytest.raises(Refused, match="out of stock"):
        Rehearsal(inventory["service"]).prepare("inventory", {"sku": "lamp", "quantity": 1})
    inventory["service"].stop()
    if "pool" in inventory:
        inventory["pool"].close()


@pytest.fixture
def own_store(url):
    """The released store for psycopg has only the three required methods, like a store that a user wrote."""
    return execute(released("participant-sdk/python/src/concordat_sdk/psycopg.py"))["PsycopgStore"](
        lambda: psycopg.connect(url)
    )


def test_a_store_with_three_methods_works(own_store, database):
    service = Participants(own_store)
    service.on("orders")(lambda connection, order: connection.execute(INSERT.format(**order)) and None)
    Rehearsal(service).prepare("orders", ORDER).commit()
    Rehearsal(service).step("orders", ORDER | {"order": "A-2"})
    assert (service.problem(), rows(database)) == (None, [("A-1", 1), ("A-2", 1)])


def test_the_origin_of_an_error_counts_more_than_the_word_of_a_store(own_store):
    service = Participants(own_store)

    @service.on("orders")
    def place(connection, breaks):
        if breaks:
            connection.close()
        raise psycopg.OperationalError("of another database")

    assert json.loads(send(service, "prepare", payload=False).body)["vote"] == "no"
    assert send(service, "prepare", payload=True).status == 503


@pytest.mark.parametrize("quantity", [1, "NULL"])
def test_a_store_that_rolls_back_silently_has_not_committed(own_store, database, url, quantity):
    @contextlib.contextmanager
    def transaction():
        with contextlib.closing(psycopg.connect(url)) as connection, contextlib.suppress(Exception):
            yield connection

    own_store.transaction = transaction
    service = Participants(own_store)
    service.on("orders")(lambda connection, order: connection.execute(INSERT.format(**order)) and None)
    reply = send(service, "commit-one-phase", payload=ORDER | {"quantity": quantity})
    assert (json.loads(reply.body).get("outcome"), rows(database)) == (None if quantity == 1 else "aborted", [])


def test_released_functions_work_and_newer_ones_need_no_restart(empty_url, caplog):
    service, heard = orders_on(empty_url), []
    service.on("hooks")(lambda *_: current_branch().after_commit(lambda: heard.append("commit")))
    with psycopg.connect(empty_url, autocommit=True) as database, caplog.at_level(logging.WARNING):
        for path in sorted((SOURCE / "migrations/participant").glob("*.up.sql"))[:16]:
            database.execute(path.read_text())
        assert service.problem() is service.problem() is None
        database.execute(f"COMMIT PREPARED 'concordat:{Rehearsal(service).prepare('hooks', None).xid}:0'")
        recovery = Recovery(service._runtime)
        run(recovery.poll())
        service.stop()
        assert (heard, caplog.text.count("functions are old")) == (["commit"], 1)
        database.execute(schema_sql())
        run(recovery.poll())
    assert service._runtime.database.is_current
