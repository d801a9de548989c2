"""What users expect from other charts: explicit namespaces, and disruption budgets that they can change."""

from __future__ import annotations

from rendering import CHART, SHOP, of_kind, render


def budgets(values: dict) -> dict[str, dict]:
    found = of_kind(render({"existingSecrets": True, **values}, chart=SHOP), "PodDisruptionBudget")
    return {
        item["metadata"]["name"]: {key: value for key, value in item["spec"].items() if key != "selector"}
        for item in found
    }


def test_every_object_has_the_namespace() -> None:
    items = render(CHART / "ci/everything.yaml", "--set", "extraObjects=null") + render({}, chart=SHOP)
    assert {item["metadata"].get("namespace") for item in items} == {"shop"}


def test_only_unready_nodes_may_block_a_drain() -> None:
    others = {"maxUnavailable": 1, "unhealthyPodEvictionPolicy": "AlwaysAllow"}
    nodes = {**others, "unhealthyPodEvictionPolicy": "IfHealthyBudget"}
    assert budgets({}) == {"shop": nodes, "shop-relay": others, "shop-order": others, "shop-inventory": others}


def test_a_budget_can_be_changed_or_switched_off() -> None:
    off = {"podDisruptionBudget": {"enabled": False}}
    values = {
        "order": off,
        "inventory": {"podDisruptionBudget": {"maxUnavailable": 0}},
        "concordat": {"podDisruptionBudget": {"minAvailable": "51%"}, "relay": off},
    }
    assert budgets(values) == {
        "shop": {"minAvailable": "51%", "unhealthyPodEvictionPolicy": "IfHealthyBudget"},
        "shop-inventory": {"maxUnavailable": 0, "unhealthyPodEvictionPolicy": "AlwaysAllow"},
    }
