"""The example shop on a cluster: installed by one command, tested, and installed again.

The tests continue with one release, in their order.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator

import manual
import pytest
from cluster import CHART, IMAGE, PATIENTLY, SOURCE
from installed_shop import EXAMPLES_IMAGE, Shop, image, installed
from terminal import INSTALL, PAGE, UPGRADE, Terminal


@pytest.fixture(scope="module")
def shop() -> Iterator[Shop]:
    with installed() as made:
        yield made


def test_an_order_is_shipped_without_any_restart(shop):
    assert shop.knows(shop.order())
    assert shop.restarts() == {}


def test_relays_run_without_a_group(shop):
    """For the outboxes of the two other databases."""
    relays = {
        name: {
            "existingSecret": f"shop-{name}-database",
            "config": {"database": {"conninfo": f"postgresql://{name}@shop-postgres/{name}"}},
        }
        for name in ("inventory", "shipping")
    }
    relay = {
        "replicas": 1,
        "resources": {"requests": {"cpu": "10m"}, "limits": {"cpu": "1"}},
        "config": {
            "database": {"password_file": "/etc/concordat/secrets/password"},
            "kafka": {"bootstrap_servers": "shop-kafka:9092"},
        },
    }
    values = {"image": image(IMAGE), "group": {"enabled": False}, "relay": relay, "relays": relays}
    shop.helm("install", "more", str(CHART), "--values", "-", *PATIENTLY, text=json.dumps(values))
    ready = shop.kubectl(
        "get",
        "deployments,statefulsets",
        "--selector",
        "app.kubernetes.io/instance=more",
        "--output",
        "jsonpath={range .items[*]}{.metadata.name}={.status.readyReplicas} {end}",
    )
    shop.helm("uninstall", "more")
    assert ready.split() == ["more-relay-inventory=1", "more-relay-shipping=1"]


def create_database(shop: Shop, name: str) -> None:
    """Creates the roles and business tables that the manual asks for. Each role has the password `trial`."""
    source = (SOURCE / "participant-sdk/examples/order/main.cpp").read_text(encoding="utf-8")
    roles = ("owner", "order_service", "order_relay", "backup")
    script = [
        *(f"CREATE ROLE {role} LOGIN PASSWORD 'trial';" for role in roles),
        f"CREATE DATABASE {name} OWNER owner;",
        f"\\connect {name}",
        "GRANT EXECUTE ON FUNCTION pg_create_restore_point(text), pg_switch_wal() TO backup;",
        *re.findall(r'schema = R"\((.*?)\)";', source, re.DOTALL),
        "; GRANT ALL ON ALL TABLES IN SCHEMA public TO order_service;",
    ]
    psql = ("psql", "--set", "ON_ERROR_STOP=1", "--username", "postgres")
    shop.kubectl("exec", "--stdin", "shop-postgres-0", "--", *psql, text="\n".join(script))


def test_one_upgrade_that_waits_adds_tables_relays_and_a_service(shop, tmp_path):
    """Applies the example values to the manual's first installation, with the shop's PostgreSQL and Kafka."""
    create_database(shop, "example")
    terminal = Terminal(tmp_path)
    values = (CHART / "examples/order-service.yaml").read_text(encoding="utf-8")
    for placeholder, actual in {
        "REGISTRY/concordat-examples:VERSION": EXAMPLES_IMAGE,
        "REGISTRY/concordat": image(IMAGE)["repository"],
        ".shop.svc": f".{terminal.namespace}.svc",
        "@db/orders": f"@shop-postgres.{shop.namespace}.svc/example",
        "kafka:9092": f"shop-kafka.{shop.namespace}.svc:9092",
        "{enabled: true, labels": "{enabled: false, labels",  # the cluster needs no Prometheus Operator
    }.items():
        values = values.replace(placeholder, actual)
    (tmp_path / "values.yaml").write_text(values, encoding="utf-8")
    try:
        terminal.follow(manual.block(PAGE, INSTALL))
        terminal.follow("kubectl label namespace shop pod-security.kubernetes.io/enforce=restricted")
        for role in ("owner", "service", "relay"):
            terminal.follow(f"kubectl create secret generic orders-{role} --from-literal=password=trial")
        accepted = "test.accept={no-standby,no-archive,no-restore-point}"
        terminal.follow(f"{UPGRADE} --values values.yaml --set '{accepted}'")
        terminal.follow("kubectl rollout status deployment/order deployment/shop-relay-orders --timeout=2m")
        assert "Participants: 1" in terminal.follow("helm test shop --logs")
    finally:
        terminal.remove()


def test_a_new_installation_continues_with_the_old_volumes(shop):
    """Although all its passwords, tokens and certificates are new."""
    before = shop.order()
    shop.helm("uninstall", "shop", "--cascade", "foreground", *PATIENTLY)
    shop.install()
    assert shop.knows(shop.order())
    assert shop.knows(before)
