"""The life of a release on a cluster: installed, restarted, resized, damaged, upgraded, each while orders come in. What
a cluster must have, and how to run this: docs/internals/testing.md."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path

import pytest
from cluster import CHART, IMAGE, Release, run, unique
from stack import wait_until

# A client that repeats nothing may see one failure in so many.
ORDERS_FOR_A_FAILURE = 1000
LONGEST_WAIT = 3  # seconds from a request to its outcome, repetitions included, while the number of pods changes

RESOURCES = {"resources": {"requests": {"cpu": "100m", "memory": "128Mi"}, "limits": {"cpu": "2", "memory": "1Gi"}}}
PLAIN = {"acceptUnencryptedTraffic": True, **RESOURCES}
VALUES = {"tls": {"existingSecret": "certificates"}, "access": {"notYetRequired": True}, **RESOURCES}


def is_right(report: dict) -> bool:
    """Every order has an outcome, and everybody knows the same one."""
    return (report["without outcome"] == 0 and not report["contradictions"] and report["outcomes"]["committed"] > 0
            and sum(report["outcomes"].values()) == report["sent"])


@pytest.fixture(scope="module")
def shop(tmp_path_factory):
    """Three nodes with certificates."""
    release = Release(unique("shop"))
    release.prepare(tmp_path_factory.mktemp("certificates"))
    yield release
    release.remove()


@pytest.fixture
def start(tmp_path: Path) -> Iterator[Callable[..., Release]]:
    """A release of its own for one test."""
    release = Release(unique("shop"))

    def begin(values: dict, chart: Path = CHART, image: str = IMAGE, has_certificates: bool = True) -> Release:
        release.prepare(tmp_path)
        installed = replace(release, has_certificates=has_certificates)
        installed.install(chart, values, image)
        installed.register_participants()
        return installed

    yield begin
    release.remove()


def test_first_order_after_the_installation(shop):
    began = time.monotonic()
    shop.install(CHART, VALUES)
    print(f"three pods ready {time.monotonic() - began:.1f} s after helm install began")
    assert "no member" not in shop.concordat("cluster", "status", codes=(0, 7))
    shop.register_participants()
    assert is_right(shop.order("first", 1))
    print(f"first orders {time.monotonic() - began:.1f} s after helm install began")
    assert "Phase:          Succeeded" in run("helm", "test", shop.name, "--namespace", shop.name)
    assert shop.voters() == [1, 2, 3]


def test_nobody_notices_a_rollout(shop):
    with shop.orders("rollout") as report:
        shop.kubectl("rollout", "restart", f"statefulset/{shop.name}")
        shop.kubectl("rollout", "status", f"statefulset/{shop.name}", "--timeout=85s")
    assert is_right(report)
    assert report["repeated"] * ORDERS_FOR_A_FAILURE <= report["sent"]


def test_nobody_notices_a_drained_machine(shop):
    busy = shop.read("pod", "customers")["spec"]["nodeName"]
    machines = {pod["spec"]["nodeName"] for pod in shop.read("pods", "-l", "app.kubernetes.io/component=coordinator")["items"]}
    machine = min(machines - {busy})
    with shop.orders("drain") as report:
        run("kubectl", "drain", machine, "--ignore-daemonsets", "--delete-emptydir-data", "--timeout=50s")
    run("kubectl", "uncordon", machine)
    wait_until(lambda: shop.voters() == [1, 2, 3], "three nodes vote again", 180)
    assert is_right(report)
    assert report["repeated"] * ORDERS_FOR_A_FAILURE <= report["sent"]


def test_a_lost_volume_heals(shop):
    """The volume's claim goes with the pod; the new pod has an empty one and is taken in again."""
    with shop.orders("volume") as report:
        shop.kubectl("delete", "persistentvolumeclaim", f"data-{shop.name}-2", "--wait=false")
        shop.kubectl("delete", "pod", f"{shop.name}-2")
        wait_until(lambda: shop.voters() == [1, 2, 3], "the new node votes", 140)
    assert is_right(report)


def test_the_group_follows_the_pods(start):
    """Whoever changes their number: an upgrade, a rollback, kubectl, rendered manifests."""
    release = start({**VALUES, "replicas": 1})
    steps = [
        (3, lambda: release.upgrade({**VALUES, "replicas": 3})),
        (5, lambda: release.upgrade({**VALUES, "replicas": 5})),
        (1, lambda: release.roll_back(1)),
        (3, lambda: release.roll_back(2)),
        (5, lambda: release.roll_back(3)),
        (3, lambda: release.scale(3)),
        (1, lambda: release.scale(1)),
        (3, lambda: release.apply({**VALUES, "replicas": 3})),
        (1, lambda: release.apply({**VALUES, "replicas": 1})),
        (3, lambda: release.upgrade({**VALUES, "replicas": 3})),
    ]
    waits = []
    for number, (count, change) in enumerate(steps, 1):
        with release.orders(f"step-{number}-to-{count}") as report:
            change()
            wait_until(lambda wanted=count: release.has(wanted), f"step {number}: the group has {count} nodes", 180)
        assert is_right(report)
        waits.append(report["slowest"])
    assert max(waits) < LONGEST_WAIT, waits
    assert release.is_committed("step-1-to-3-1")


@pytest.mark.parametrize("has_tls", [False, True])
def test_an_open_release_is_closed_while_orders_come(start, has_tls):
    """By the manual's steps. Clients get their credentials before the last upgrade."""
    opened = VALUES if has_tls else PLAIN
    release = start(opened, has_certificates=has_tls)
    access = {"generate": True, "services": {"customers": "customers.example"}}
    with pytest.raises(AssertionError, match="would lock their clients out"):
        release.upgrade({**opened, "access": access})
    closing = {**opened, "access": {**access, "notYetRequired": True}}
    steps = [closing] if has_tls else [{**closing, "tls": {"phase": phase}} for phase in ("accept", "prefer")]
    certificates = "certificates" if has_tls else f"{release.name}-certificates"
    known = replace(release, has_certificates=True, certificates=certificates, sends_tokens=True)
    closed = {**opened, "access": access, "acceptUnencryptedTraffic": False}
    for number, (clients, values) in enumerate([*((release, step) for step in steps), (known, closed)]):
        with clients.orders(f"closing-{number}") as report:
            clients.upgrade(values)
        assert is_right(report)
        assert not [trouble for trouble in report["troubles"] if trouble.startswith("40")]
    assert known.voters() == [1, 2, 3]
    with pytest.raises(AssertionError, match="unauthenticated"):
        replace(known, sends_tokens=False).concordat("participant", "list")


def test_an_earlier_release_is_upgraded_with_its_own_values(start, earlier):
    chart, image = earlier
    release = start(PLAIN, chart, image, has_certificates=False)
    before = release.order("before")
    with release.orders("upgrade") as report:
        release.upgrade(PLAIN)
    assert is_right(before)
    assert is_right(report)
    release.scale(1)
    wait_until(lambda: release.has(1), "one node is left", 180)
    assert release.is_committed("before-1")
