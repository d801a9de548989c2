"""The example shop on a cluster: installed by one command, tested, and installed again.

The tests continue with one release, in their order.
"""

from __future__ import annotations

import json
from collections.abc import Iterator

import pytest
from cluster import CHART, IMAGE, PATIENTLY
from installed_shop import Shop, image, installed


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


def test_a_new_installation_continues_with_the_old_volumes(shop):
    """Although all its passwords, tokens and certificates are new."""
    before = shop.order()
    shop.helm("uninstall", "shop", "--cascade", "foreground", *PATIENTLY)
    shop.install()
    assert shop.knows(shop.order())
    assert shop.knows(before)
