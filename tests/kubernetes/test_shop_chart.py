"""The example shop on a cluster: installed by one command, tested, backed up, restored, and installed again.

The tests continue with one release, in their order.
"""

from __future__ import annotations

import json
import os
import re
import shlex
import time
from collections.abc import Iterator

import pytest
from cluster import CHART, IMAGE, NAMESPACE, PATIENTLY, SOURCE, run, unique
from stack import wait_until

SHOP = SOURCE / "helm/shop"
EXAMPLES_IMAGE = os.environ.get("CONCORDAT_EXAMPLES_IMAGE", "concordat-examples:0.5.0")
NOT_FOUND = 4  # exit code of `concordat`
NODES = "app.kubernetes.io/component=coordinator"


def image(name: str) -> dict[str, str]:
    repository, _, tag = name.rpartition(":")
    return {"repository": repository, "tag": tag}


class Shop:
    """The release `shop` in a namespace of its own."""

    def __init__(self) -> None:
        self.namespace = unique("shop")

    def kubectl(self, *words: str) -> str:
        return run("kubectl", "--namespace", self.namespace, *words, seconds=700)

    def helm(self, *words: str, text: str = "") -> str:
        return run("helm", "--namespace", self.namespace, *words, text=text, seconds=700)

    def install(self) -> None:
        values = {
            "image": image(EXAMPLES_IMAGE),
            "concordat": {"image": image(IMAGE), "backup": {"keep": 2, "schedule": "0 0 29 2 *"}},
        }
        self.helm("install", "shop", str(SHOP), "--values", "-", *PATIENTLY, text=json.dumps(values))

    def upgrade(self, *options: str) -> None:
        self.helm("upgrade", "shop", str(SHOP), "--reset-then-reuse-values", *options)

    def order(self) -> str:
        """Runs `helm test`, and returns the xid of its order."""
        self.helm("test", "shop", "--timeout", "8m")
        log = self.kubectl("logs", "shop-test-order")
        print(log)
        assert "shipping: 1 shipment of 3" in log
        return re.findall(r"order (\S+): committed", log)[0]

    def knows(self, xid: str) -> bool:
        """Asks the group with the credentials of the order service."""
        answer = run(
            "kubectl",
            "--namespace",
            self.namespace,
            "exec",
            "deployment/shop-order",
            "--",
            "/usr/bin/concordat",
            "--server",
            f"https://shop.{self.namespace}.svc:8700",
            "--ca",
            "/etc/shop/tls/ca.crt",
            "--token-file",
            "/etc/shop/own/token",
            "--output",
            "json",
            "txn",
            "get",
            xid,
            codes=(0, NOT_FOUND),
        )
        return bool(answer) and json.loads(answer).get("outcome") == "committed"

    def back_up(self) -> list[str]:
        """Runs the CronJob now, and returns the files that it lists."""
        job = unique("backup")
        self.kubectl("create", "job", job, "--from=cronjob/shop-backup")
        self.kubectl("wait", f"job/{job}", "--for=condition=complete", "--timeout=3m")
        return re.findall(r"/backups/(\S+)", self.kubectl("logs", f"job/{job}", "--container", "keep"))

    def restarts(self) -> dict[str, int]:
        pods = json.loads(self.kubectl("get", "pods", "--output", "json"))["items"]
        return {
            pod["metadata"]["name"]: count
            for pod in pods
            if (count := sum(container["restartCount"] for container in pod["status"].get("containerStatuses", [])))
        }

    def follow(self, command: str) -> None:
        """Runs a command of the manual, changed as the shop's README says."""
        program, *words = shlex.split(
            command.replace("helm/concordat", str(SHOP)).replace("--set ", "--set concordat.")
        )
        run(program, "--namespace", self.namespace, *words, seconds=700)


def steps_of_a_restore() -> list[str]:
    page = (SOURCE / "docs/operating/kubernetes.md").read_text(encoding="utf-8")
    return page.partition("\n## Restore\n")[2].partition("```sh\n")[2].partition("\n```")[0].splitlines()


@pytest.fixture(scope="module")
def shop() -> Iterator[Shop]:
    made = Shop()
    run("kubectl", "create", "--filename", "-", text=NAMESPACE.replace("NAME", made.namespace))
    try:
        began = time.monotonic()
        made.install()
        print(f"\nthe shop is ready {time.monotonic() - began:.0f} s after helm install began")
        yield made
    finally:
        run("kubectl", "delete", "namespace", made.namespace, "--wait=false")


def test_an_order_is_shipped_without_any_restart(shop):
    assert shop.knows(shop.order())
    assert shop.restarts() == {}


def test_only_the_newest_backups_stay(shop):
    first, _, third = (shop.back_up() for _ in range(3))
    assert len(third) == 3
    assert set(first) & set(third) == {"shop-latest.state"}


def test_it_is_restored_from_its_own_backup_and_only_once(shop):
    saved = shop.order()
    shop.back_up()
    lost = shop.order()
    stop, delete, restore, wait, start = steps_of_a_restore()

    with pytest.raises(AssertionError, match="still has volumes"):
        shop.follow(restore)
    shop.follow(stop)
    shop.follow(delete)
    shop.follow(restore.replace("latest", "missing"))
    with pytest.raises(AssertionError, match="has not restored the group"):
        shop.follow(start)
    for command in (restore, wait, start):
        shop.follow(command)

    later = shop.order()
    assert [shop.knows(xid) for xid in (saved, lost, later)] == [True, False, True]
    assert any(name.startswith("shop-latest.state.") for name in shop.back_up()), "the backup that was restored stays"

    # The node that was restored loses its volume, and all nodes restart.
    newest = shop.order()
    shop.upgrade(*PATIENTLY)
    shop.kubectl("delete", "persistentvolumeclaim", "data-shop-1", "--wait=false")
    shop.kubectl("delete", "pods", "--selector", NODES)
    wait_until(
        lambda: shop.kubectl("get", "statefulset", "shop", "--output", "jsonpath={.status.readyReplicas}") == "3",
        "three nodes are ready",
        300,
    )
    assert shop.knows(newest)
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
