"""A change of login and a failover do no harm. Each scene starts its own services."""

import contextlib
from functools import partial

import needs
import pytest
import stage
from movable_address import MovableAddress
from mysql_server import MysqlServer
from replicas import library_stores
from stack import call
from stage import new_id, repeat
from test_old_schemas import create

pytestmark = pytest.mark.timeout(func_only=True)


@pytest.fixture
def with_own_logins(server_of, group, tmp_path):
    database = partial(create, installed=None, granted=None)
    with library_stores(["postgresql"], server_of, group, group.url, tmp_path, "-login", database) as stores:
        for store in stores:
            store.service.wait_for_url(f"{store.url}/readyz", stage.START_SECONDS)
        yield stores


def test_a_branch_of_another_login_is_left_to_its_owner(with_own_logins):
    def scene(store):
        for decision, verb in (("commit", "COMMIT"), ("abort", "ROLLBACK")):
            xid = new_id()
            store.dialect.prepare(xid, {"operation": "prepare", "epoch": 1}, f"INSERT INTO note VALUES ('{xid}')")
            answer = store.send(decision, xid)
            assert answer.status == 503, answer.text
            assert store.prepared() == [store.dialect.gid(xid)]
            store.dialect.end(verb, store.dialect.gid(xid))
            store.end(decision, xid)
            assert store.notes(xid) == [""] * (decision == "commit")
        assert store.sql("SELECT kind FROM concordat_alarm") == []

    stage.play(with_own_logins, "a_branch_of_another_login_is_left_to_its_owner", scene)


@pytest.fixture(params=["mysql", "mariadb"])
def on_a_reader(request, server_of, group, tmp_path):
    """Stores whose address leads to a server with innodb_read_only, as Aurora's readers have. `read_only` is off."""
    kind = request.param
    if kind == "mysql":
        needs.mysql()
    with contextlib.ExitStack() as stack:
        reader = stack.enter_context(MysqlServer(kind, "--skip-log-bin"))
        address = stack.enter_context(MovableAddress(server_of(kind).port))

        def on_both(store):
            store.dialect.create()
            type(store.dialect)(reader, store.database).create()
            return reader.url(store.database, address.port)

        stores = stack.enter_context(library_stores([kind], server_of, group, group.url, tmp_path, "-reader", on_both))
        reader.terminate()
        reader.command.append("--innodb-read-only")
        reader.start()
        for store in stores:
            store.service.wait_for_url(f"{store.url}/readyz", stage.START_SECONDS)
        address.point_to(reader.port)
        address.cut()
        yield stores, address


def test_a_service_leaves_a_reader(on_a_reader):
    stores, address = on_a_reader
    xid = new_id()

    def on_the_reader(store):
        repeat(lambda: call("GET", f"{store.url}/readyz"), lambda one: one.status != 200 and "read-only" in one.text)
        for operation in ("prepare", "commit-one-phase", "commit", "abort") * stage.POOL:
            answer = store.send(operation, xid, payload={"do": [["insert", xid]]})
            assert answer.status in (500, 503), answer.text

    def on_the_primary(store):
        store.prepare(xid, ["insert", xid])
        store.end("commit", xid)
        assert store.items(xid) == [xid]
        store.service.wait_for_url(f"{store.url}/readyz")

    stage.play(stores, "a_service_leaves_a_reader", on_the_reader)
    address.point_to(stores[0].dialect.server.port)
    stage.play(stores, "a_service_leaves_a_reader", on_the_primary)
