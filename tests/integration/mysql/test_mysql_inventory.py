"""The example's inventory chooses its database by the URL, and takes part in orders beside a service on PostgreSQL."""

import json

import pytest
from postgres import UNSYNCED, PostgresCluster
from stack import Cluster, Program, call, free_ports, program, wait_until


@pytest.fixture(scope="module")
def surroundings(tmp_path_factory):
    with Cluster(1, tmp_path_factory.mktemp("node")) as cluster, PostgresCluster(settings=UNSYNCED) as postgres:
        cluster.start()
        yield cluster, postgres


def test_orders_in_postgresql_and_stock_in_another_database(surroundings, database, tmp_path, monkeypatch):
    cluster, postgres = surroundings
    node, name = cluster.urls[0], database.name
    postgres.create_database(name)
    database.execute("DROP TABLE stock")
    monkeypatch.setenv("INVENTORY_TOPIC", "stock")
    places = dict(zip(("order", "inventory"), free_ports(2), strict=True))
    services = [Program(kind, [program(f"{kind}-service"), "--listen", f"127.0.0.1:{places[kind]}", "--database", url, "--coordinator", node,
                               "--name", f"{kind}-{name}"], tmp_path / f"{kind}.log")
                for kind, url in (("order", postgres.url(name)), ("inventory", database.server.url(name)))]
    stock = f"http://127.0.0.1:{places['inventory']}/stock"

    def order(xid, sku, quantity, amount):
        goods = {"sku": sku, "quantity": quantity}
        body = {"timeout": "60s", "branches": [{"participant": f"order-{name}", "payload": {"customer": "ada", "amount": amount, **goods}},
                                               {"participant": f"inventory-{name}", "payload": goods}]}

        def told():
            answer = call("PUT", f"{node}/v1/transactions/{name}-{xid}", body)
            return answer.status == 200 and answer.json["outcome"]

        outcome = wait_until(told, "the outcome is known")
        wait_until(lambda: call("GET", f"{node}/v1/transactions/{name}-{xid}").member("finished_at"), "all branches have ended")
        return outcome

    try:
        for service in services:
            service.start()
            service.wait_for_url(f"{node}/v1/participants/{service.name}-{name}")
        assert call("PUT", f"{stock}/lamp", {"quantity": 5}).status == 200
        assert call("PUT", f"http://127.0.0.1:{places['order']}/balances/ada", {"balance": 30}).status == 200
        outcomes = [order("a", "lamp", 2, 20), order("b", "lamp", 4, 1), order("c", "lamp", 1, 11), order("d", "Lamp", 1, 1)]
        assert outcomes == ["committed", "aborted", "aborted", "aborted"]
        refused = call("GET", f"{node}/v1/transactions/{name}-b").json
        assert (refused["refusal_code"], refused["details"]) == ("out_of_stock", {"sku": "lamp"})
        events = database.execute("SELECT topic, event_key, type, payload FROM concordat_outbox ORDER BY id")
        assert [(*row[:3], json.loads(row[3])["quantity"]) for row in events] == [
            (b"stock", b"lamp", b"stock.counted", 5), (b"stock", b"lamp", b"stock.taken", 2)]
        database.execute("DROP TABLE concordat_outbox")  # a change without its event is rolled back
        assert call("PUT", f"{stock}/lamp", {"quantity": 9}).status >= 400
        assert call("GET", f"{stock}/lamp").json["quantity"] == 3
        assert postgres.execute(name, "SELECT balance FROM customer_balance") == [(10,)]
        assert [service.terminate() for service in services] == [0, 0]
    finally:
        for service in services:
            service.kill()
