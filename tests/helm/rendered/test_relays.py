"""Several relays in one release, and relays without a group."""

from __future__ import annotations

import re

import pytest
import yaml
from rendering import CHART, named, of_kind, pods, render, settings_of

ALONE = yaml.safe_load((CHART / "ci/relays-alone.yaml").read_text(encoding="utf-8"))
THREE = {
    **ALONE,
    "relay": {
        "enabled": True,
        "tls": True,
        "config": {**ALONE["relay"]["config"], "database": {"conninfo": "dbname=shop"}},
    },
    "tls": {"existingSecret": "certificates"},
}
NAMES = ["shop-relay", "shop-relay-orders", "shop-relay-orders-old"]


@pytest.fixture(scope="module")
def three() -> list[dict]:
    return render(THREE)


def test_a_relay_has_its_own_values_and_the_defaults_of_the_first(three):
    settings = [settings_of(three, name, "relay.yaml") for name in NAMES]
    assert [one["database"]["conninfo"] for one in settings] == [
        "dbname=shop",
        "host=db dbname=orders",
        "mysql://relay@old/orders",
    ]
    assert all(one["kafka"] == ALONE["relay"]["config"]["kafka"] for one in settings)
    assert [named(three, "Deployment", name)["spec"]["replicas"] for name in NAMES] == [2, 2, 0]


def test_a_relay_reads_its_token_from_the_secret_that_the_values_name(three):
    assert "token_file" not in settings_of(three, "shop-relay", "relay.yaml")["http"]
    objects = render({**THREE, "relay": {**THREE["relay"], "tokenSecret": "repairs"}})
    for name in NAMES:
        pod = named(objects, "Deployment", name)["spec"]["template"]["spec"]
        [volume] = [one["name"] for one in pod["volumes"] if one.get("secret", {}).get("secretName") == "repairs"]
        [folder] = [one["mountPath"] for one in pod["containers"][0]["volumeMounts"] if one["name"] == volume]
        assert settings_of(objects, name, "relay.yaml")["http"]["token_file"] == f"{folder}/token"


def test_a_relay_can_switch_a_default_off_or_be_switched_off():
    items = render(
        {**THREE, "relays": {"orders": {**ALONE["relays"]["orders"], "tls": False}, "off": {"enabled": False}}}
    )
    assert [item["metadata"]["name"] for item in of_kind(items, "Deployment")] == NAMES[:2]
    assert ["certificate_file" in settings_of(items, name, "relay.yaml")["http"] for name in NAMES[:2]] == [True, False]


@pytest.mark.parametrize("kind", ["Deployment", "Service", "PodDisruptionBudget", "PodMonitor", "NetworkPolicy"])
def test_no_selector_takes_the_pods_of_another_relay(three, kind):
    for name in NAMES:
        spec = named(three, kind, name)["spec"]
        selector = spec.get("selector") or spec["podSelector"]
        labels = selector.get("matchLabels", selector)
        assert [owner for owner, pod in pods(three) if pod["metadata"]["labels"].items() >= labels.items()] == [
            f"Deployment {name}"
        ]


def test_a_relay_that_works_does_not_silence_the_alerts_of_another(three):
    groups = named(three, "PrometheusRule")["spec"]["groups"]
    assert len({group["name"] for group in groups}) == len(NAMES)
    for name, group in zip(NAMES, groups, strict=True):
        (pattern,) = set(re.findall(r'pod=~"([^"]+)"', " ".join(rule["expr"] for rule in group["rules"])))
        assert [other for other in NAMES if re.fullmatch(pattern, f"{other}-6d4b75cb6d-x7k2p")] == [name]


def test_without_a_group_there_are_only_relays():
    """And no certificates are demanded."""
    items = render(ALONE, "--is-upgrade")
    assert [item["kind"] for item in items if "relay" not in item["metadata"]["name"]] == ["PrometheusRule"]


def test_a_running_group_is_not_deleted_by_one_value(cluster):
    running = {"acceptUnencryptedTraffic": True}
    cluster.install(running)
    assert "replicas set to 0 first" in cluster.refusal(ALONE)
    cluster.install({**running, "replicas": 0})
    assert not of_kind(cluster.upgrade(ALONE), "StatefulSet")
