"""The sample of docs/guides/migrating.md: one transaction through Spring Boot, Go and Django."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from guide_snippets import results
from language import Language
from postgres import PostgresCluster
from stack import SOURCE, Cluster, Program, call, free_ports, wait_until

pytestmark = pytest.mark.timeout(func_only=True)  # the builds have their own limit

SERVICES = ("order", "stock", "account")
START_SECONDS = 300
QUICK_JVM = ("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xms128m", "-Xmx384m")
DJANGO = (
    f"PYTHONPATH={SOURCE}/participant-sdk/python/src:{SOURCE}/participant-sdk/examples/purchase/account",
    "DJANGO_SETTINGS_MODULE=accounts.settings",
    sys.executable,
)


def built(name: str) -> Path:
    language = Language(name)
    language.install()
    return language.build


@pytest.fixture
def databases(new_database: Callable[..., str]) -> dict[str, str]:
    """Empty databases, because each service installs its tables."""
    return {name: new_database("template1") for name in SERVICES}


@pytest.fixture
def shop(postgres: PostgresCluster, coordinator: Cluster, databases: dict[str, str], tmp_path: Path) -> Iterator[str]:
    """Runs the three services, and yields the URL of the order service."""
    jars, programs = built("java") / "purchase", built("go") / "bin"
    ports = dict(zip(SERVICES, free_ports(3), strict=True))
    urls = {name: f"http://127.0.0.1:{port}" for name, port in ports.items()}
    server, node = urlsplit(postgres.url()), coordinator.urls[0]
    shared = [f"PGHOST={server.hostname}", f"PGPORT={server.port}", f"PGUSER={server.username}"]
    shared += [f"CONCORDAT_COORDINATORS={node}", f"STOCK_URL={urls['stock']}", f"ACCOUNT_URL={urls['account']}"]
    env = {name: ["env", *shared, f"PGDATABASE={databases[name]}", f"PORT={ports[name]}"] for name in SERVICES}
    commands = {
        "order": [*QUICK_JVM, "-cp", f"{jars}/*:{jars}/lib/*", "purchase.OrderApplication"],
        "stock": [programs / "stock"],
        "account": [
            *DJANGO,
            "-m",
            "gunicorn",
            "--threads=32",
            "--no-control-socket",
            f"--bind=127.0.0.1:{ports['account']}",
            "accounts.wsgi",
        ],
    }
    subprocess.run([*env["account"], *DJANGO, "-m", "django", "migrate"], check=True, timeout=START_SECONDS)
    services = [Program(name, env[name] + commands[name], tmp_path / f"{name}.log") for name in SERVICES]

    def serves(name: str) -> bool:
        return call("GET", f"{node}/v1/participants/{name}").status == 200 and call("GET", urls[name]).status == 404

    def logs() -> str:
        return "\n".join(service.log_tail() for service in services)

    with ExitStack() as running:
        for service in services:
            service.start()
            running.callback(service.terminate)
        wait_until(lambda: all(map(serves, SERVICES)), "all services have registered and listen", START_SECONDS, logs)
        yield urls["order"]


def test_a_purchase_changes_all_databases_or_none(
    shop: str, postgres: PostgresCluster, databases: dict[str, str]
) -> None:
    postgres.execute(databases["stock"], "INSERT INTO stock VALUES ('lamp', 5, 30)")
    postgres.execute(databases["account"], "INSERT INTO accounts_account VALUES ('ada', 100)")

    def buy(reference: str, quantity: int) -> tuple[int, str]:
        purchase = {"reference": reference, "customer": "ada", "sku": "lamp", "quantity": quantity}
        answer = call("POST", f"{shop}/orders", purchase, timeout=100)
        wait_until(lambda: not any(map(postgres.prepared_transactions, databases.values())), "all branches have ended")
        return answer.status, answer.text.strip()

    for reference, (quantity, *printed) in zip(("first", "second", "third"), results("migrating"), strict=True):
        status, text = buy(reference, int(quantity))
        [(lamps,)] = postgres.execute(databases["stock"], "SELECT quantity FROM stock")
        [(balance,)] = postgres.execute(databases["account"], "SELECT balance FROM accounts_account")
        assert [f"{status} {text}", str(lamps), str(balance)] == printed
    assert buy("first", 1) == (409, "the order exists already, or is incomplete")
    assert postgres.execute(databases["order"], "SELECT reference, quantity, price FROM orders") == [("first", 2, 60)]
    assert postgres.execute(databases["stock"], "SELECT quantity FROM stock") == [(3,)]
    assert postgres.execute(databases["account"], "SELECT balance FROM accounts_account") == [(40,)]
