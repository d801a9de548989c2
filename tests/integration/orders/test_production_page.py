"""The commands of "Going to production", on separate machines, where `concordat check` waives nothing."""

import json
import re
import ssl
from pathlib import Path

import manual
import node_routes
import psycopg
from database_servers import Pair
from hosts import Hosts
from kafka import KafkaBroker
from machines import in_own_network
from reference_installation import AS_OPERATOR, TOPIC, start_kafka
from relay_process import records
from slow_reader import read_slowly
from stack import call, trust, wait_until

PAGE = "docs/operating/production.md"
MACHINES = ("admin", "node-1", "node-2", "node-3", "order-1", "inventory-1", "relay-1", "db-1", "db-2")


def test_the_page_has_seven_steps():
    assert re.findall(r"^## (\d+)\. ", (manual.SOURCE / PAGE).read_text(), re.MULTILINE) == list("1234567")


def assert_closed(files: Path) -> None:
    """The relay and the services serve neither a caller without credentials, nor one with another service's."""
    trust(ssl.create_default_context(cafile=files / "ca/ca.pem"))

    def status(method: str, url: str, file: str | None, header: str = "Authorization") -> int:
        value = ("Bearer " if header == "Authorization" else "") + (files / file).read_text().strip() if file else ""
        return call(method, url, {} if method == "POST" else None, headers={header: value} if file else {}).status

    table = (manual.SOURCE / "participant-sdk/relay/status_server.cpp").read_text()
    routes = [(method, re.sub("/$", "/1", path)) for method, path in re.findall(r'\{"([A-Z]+)", "(/[^"]*)"', table)]
    figures = {"/livez", "/readyz", "/metrics", "/v1/outbox", "/v1/outbox/leases"}  # They show no row.
    for file in (None, "services/order/token", "services/order/secret", "operator/relay-token"):
        served = {path for method, path in routes if status(method, f"https://relay-1:9464{path}", file) != 401}
        assert served == ({path for _, path in routes} if file == "operator/relay-token" else figures), file

    for name, other in (("order", "inventory"), ("inventory", "order")):
        for method, path in (("POST", "/stray/0/prepare"), ("POST", ":batch"), ("GET", "/facts")):
            url = f"https://{name}-1:8080/v1/branches{path}"
            for file in (None, f"services/{other}/secret", f"services/{other}/token"):
                assert [status(method, url, file, header) for header in ("Authorization", "Concordat-Secret")] == [
                    401
                ] * 2
        assert status("GET", f"https://{name}-1:8080/v1/branches/facts", f"services/{name}/secret") == 200

    tls, node = ssl.create_default_context(cafile=files / "ca/ca.pem"), "https://node-1:8700"
    assert set(node_routes.answers(node, None, tls)) == node_routes.routes_of(node_routes.PUBLIC)
    token = (files / "services/inventory/token").read_text().strip()
    found = node_routes.answers(node, token, tls, xid="order-first-2pc", name="order")
    del found["POST /v1/transactions/{xid}/branches"]  # A finished transaction takes no branch from any caller.
    assert set(found) == node_routes.routes_of(node_routes.PUBLIC, node_routes.FOR_ANY_SERVICE)

    lists = "https://node-1:8700/v1/transactions"
    callers = (None, "services/order/token", "monitoring/token", "operator/token")
    assert [status("GET", lists, file) for file in callers] == [401, 403, 200, 200]


@in_own_network
def test_the_shop_goes_to_production(tmp_path):
    hosts = Hosts(tmp_path, MACHINES, own_name="kafka-1")
    with KafkaBroker(start=False) as broker:
        Pair(hosts, has_tls=True)
        start_kafka(broker)
        commands = "\n".join(manual.blocks(PAGE, "sh"))
        assert "concordat check\n" in commands
        assert manual.block(PAGE, '"outcome"') in hosts.run("admin", commands)

        def select(database, query):
            return hosts.run("admin", f"psql -At -h db-1 -U postgres {database} -c '{query}'").strip()

        wait_until(lambda: select("orders", "TABLE pg_prepared_xacts") == "", "all branches have ended")
        assert (select("inventory", "TABLE stock"), select("orders", "TABLE customer_balance")) == ("lamp|8", "ada|60")
        wait_until(lambda: select("orders", "TABLE concordat_outbox") == "", hosts.log_tails)
        events = {json.loads(record["value"])["order"] for record in records(broker.bootstrap, TOPIC)}
        assert events == {"order-first-2pc", "order-first-3pc"}

        assert_closed(tmp_path / "admin/etc/concordat")

        # Only the roles of the page have TCP limits. Other sessions have the kernel's.
        silence = "SELECT concordat_silent_client_seconds()"
        assert int(select("orders", silence)) >= 925
        as_service = "PGPASSWORD=$(cat /etc/concordat/services/order/password) psql -At -h db-1 -U order_service"
        assert hosts.run("admin", f"{as_service} orders -c '{silence}'") == "11\n"
        password = hosts.run("admin", "cat /etc/concordat/services/order/password").strip()
        with psycopg.connect(host="db-1", dbname="orders", user="order_service", password=password) as connection:
            read_slowly(connection)

        # The service that was added later is a known caller.
        as_payment = "concordat --token-file /etc/concordat/services/payment/token participant list"
        assert "inventory" in hosts.run("admin", f"{AS_OPERATOR}until {as_payment}; do sleep 0.2; done")
        wait_until(lambda: "advice" not in hosts.run("admin", f"{AS_OPERATOR}concordat check"), "no advice is left")
