"""The chart of the example shop, installed on the cluster."""

from __future__ import annotations

import json
import os
import re
import time
from collections.abc import Iterator
from contextlib import contextmanager

from cluster import IMAGE, NAMESPACE, PATIENTLY, SOURCE, run, unique

SHOP = SOURCE / "helm/shop"
EXAMPLES_IMAGE = os.environ.get("CONCORDAT_EXAMPLES_IMAGE", "concordat-examples:0.10.0")
NOT_FOUND = 4  # exit code of `concordat`


def image(name: str) -> dict[str, str]:
    repository, _, tag = name.rpartition(":")
    return {"repository": repository, "tag": tag}


class Shop:
    """The release `shop` in a namespace of its own."""

    def __init__(self, has_kafka: bool = True) -> None:
        self.namespace, self.has_kafka = unique("shop"), has_kafka

    def kubectl(self, *words: str, text: str = "") -> str:
        return run("kubectl", "--namespace", self.namespace, *words, text=text, seconds=700)

    def helm(self, *words: str, text: str = "") -> str:
        return run("helm", "--namespace", self.namespace, *words, text=text, seconds=700)

    def install(self) -> None:
        values = {
            "image": image(EXAMPLES_IMAGE),
            "concordat": {"image": image(IMAGE), "backup": {"keep": 2, "schedule": "0 0 29 2 *"}},
        }
        if not self.has_kafka:
            values["concordat"]["relay"] = {"enabled": False}
            values |= {"kafka": {"enabled": False}, "shipping": {"replicas": 0, "brokers": "none:9092"}}
        self.helm("install", "shop", str(SHOP), "--values", "-", *PATIENTLY, text=json.dumps(values))

    def upgrade(self, *options: str) -> None:
        self.helm("upgrade", "shop", str(SHOP), "--reset-then-reuse-values", *options)

    def order(self) -> str:
        """Runs `helm test`, and returns the xid of its order."""
        self.helm("test", "shop", "--timeout", "8m")
        log = self.kubectl("logs", "shop-test-order")
        print(log)
        assert "shipping: 1 shipment of 3" in log
        assert re.search(r"only-known-callers +holds", self.kubectl("logs", "shop-check"))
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
        """Runs the CronJob now, and returns the dated files."""
        job = unique("backup")
        self.kubectl("create", "job", job, "--from=cronjob/shop-backup")
        self.kubectl("wait", f"job/{job}", "--for=condition=complete", "--timeout=3m")
        return re.findall(r"keeps /backups/(\S+)", self.kubectl("logs", f"job/{job}"))

    def record(self) -> str:
        """The id of the cluster that the release remembers."""
        return self.kubectl("get", "configmap", "shop-cluster", "--output", "jsonpath={..concordat/cluster-id}")

    def restarts(self) -> dict[str, int]:
        pods = json.loads(self.kubectl("get", "pods", "--output", "json"))["items"]
        return {
            pod["metadata"]["name"]: count
            for pod in pods
            if (count := sum(container["restartCount"] for container in pod["status"].get("containerStatuses", [])))
        }


@contextmanager
def installed(has_kafka: bool = True) -> Iterator[Shop]:
    made = Shop(has_kafka)
    run("kubectl", "create", "--filename", "-", text=NAMESPACE.replace("NAME", made.namespace))
    try:
        began = time.monotonic()
        made.install()
        print(f"\nthe shop is ready {time.monotonic() - began:.0f} s after helm install began")
        yield made
    finally:
        run("kubectl", "delete", "namespace", made.namespace, "--wait=false")
