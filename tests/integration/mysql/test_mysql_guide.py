"""The example with which docs/guides/mysql.md begins."""

from guide_snippets import order_lamps_twice, python_example
from mysql_server import PASSWORD
from stack import Cluster, call, free_ports, wait_until

PATIENCE = 120


def test_the_example_gives_its_results_on_mysql(servers, tmp_path):
    server, (port,) = servers("mysql"), free_ports(1)
    server.create_database("stock")
    server.apply_schema("stock")
    server.execute("stock", "CREATE TABLE stock (sku varchar(100) PRIMARY KEY, quantity int NOT NULL)")
    server.execute("stock", "INSERT INTO stock VALUES ('lamp', 10)")
    with Cluster(1, tmp_path) as cluster:
        cluster.start()
        (node,) = cluster.urls
        login = {"MYSQL_TCP_PORT": str(server.port), "MYSQL_PWD": PASSWORD}
        service = python_example(
            "stock_on_mysql", tmp_path / "log", PORT=str(port), CONCORDAT_COORDINATORS=node, **login
        )
        service.start()
        try:
            service.wait_for_url(f"{node}/v1/participants/stock", PATIENCE)
            wait_until(lambda: call("GET", f"http://127.0.0.1:{port}/").status, "it listens", PATIENCE)
            order_lamps_twice("mysql", node, lambda: server.execute("stock", "SELECT quantity FROM stock")[0][0])
        finally:
            service.kill()
