"""Upgrades that see what runs: from plain to TLS, other numbers of nodes, larger volumes."""

from __future__ import annotations

import pytest
from rendering import named, of_kind, render, settings_of

BY_JOBS = {"resize": {"by": "jobs"}}
PLAIN = {"acceptUnencryptedTraffic": True, "access": {"notYetRequired": True}, **BY_JOBS}
TLS = {"existingSecret": "certificates"}


def with_phase(phase: str) -> dict:
    return {**PLAIN, "tls": {**TLS, "phase": phase}}


STEPS = [PLAIN, with_phase("accept"), with_phase("prefer"), with_phase("require")]
NAMES = ["plain", "accept", "prefer", "require"]


def takes(settings: dict, url: str) -> bool:
    """Whether a node with these settings answers a call by this URL."""
    if url.startswith("https://"):
        return bool(settings["tls"].get("certificate_file"))
    return not settings["tls"].get("certificate_file") or bool(settings["tls"].get("accept_plain"))


@pytest.mark.parametrize("steps", [STEPS, STEPS[::-1]], ids=["to TLS", "back"])
def test_on_the_way_to_tls_old_and_new_pods_understand_each_other(cluster, steps):
    """Nodes call each other, and the jobs call nodes that are still old."""
    cluster.install(steps[0])
    before = settings_of(cluster.upgrade(steps[0]))
    for step in steps[1:]:
        items = cluster.upgrade(step)
        after = settings_of(items)
        assert takes(before, after["node"]["members"][0]["api_url"])
        assert takes(after, before["node"]["members"][0]["api_url"])
        command = named(items, "Job", "shop-shrink")["spec"]["template"]["spec"]["containers"][0]["command"]
        assert all(takes(before, word) and takes(after, word) for word in command if "://" in word)
        cluster.install(step)
        before = after


@pytest.mark.parametrize(("old", "new", "advice"), [
    ("plain", "prefer", "accept"), ("plain", "require", "accept"), ("accept", "require", "prefer"),
    ("require", "accept", "prefer"), ("require", "plain", "prefer"), ("prefer", "plain", "accept"),
])
def test_a_step_that_is_left_out_is_named(cluster, old, new, advice):
    cluster.install(STEPS[NAMES.index(old)])
    assert f'set tls.phase to "{advice}"' in cluster.refusal(STEPS[NAMES.index(new)])


def test_a_step_waits_for_the_one_before(cluster):
    """Some pods would be two steps behind."""
    cluster.install(with_phase("accept"))
    cluster.answers["/apis/apps/v1/namespaces/shop/statefulsets/shop"]["status"]["updatedReplicas"] = 1
    assert "kubectl rollout status" in cluster.refusal(with_phase("prefer"))
    assert cluster.upgrade({**with_phase("accept"), "image": {"tag": "0.10.1"}})
    assert cluster.upgrade(PLAIN)


def test_a_group_of_which_no_node_is_ready_may_change_at_once(cluster):
    cluster.install(PLAIN)
    for answer in cluster.answers.values():
        answer.pop("status", None)
    assert settings_of(cluster.upgrade(with_phase("require")))["tls"]["certificate_file"]


def test_a_single_node_is_upgraded_without_jobs(cluster):
    cluster.install({**PLAIN, "replicas": 1})
    assert not of_kind(cluster.upgrade({**PLAIN, "tls": TLS, "replicas": 1}), "Job")
    assert of_kind(cluster.upgrade({**PLAIN, "replicas": 3}), "Job")


def by_nodes(values: dict) -> dict:
    return {name: value for name, value in values.items() if name != "resize"}


def test_another_number_of_pods_changes_nothing_else(cluster):
    """So it does not matter who changes it, no pod restarts, and a rollback is no more than that."""
    one, five = ([item for item in render({**by_nodes(PLAIN), "replicas": count}) if item["kind"] != "Pod"] for count in (1, 5))
    named(one, "StatefulSet")["spec"]["replicas"] = 5
    assert one == five
    cluster.install({**by_nodes(CALLERS), "replicas": 5})
    assert not of_kind(cluster.upgrade({**by_nodes(CALLERS), "replicas": 1}), "Job")


def test_an_upgrade_stops_no_pod_while_another_is_down(cluster):
    values = by_nodes(PLAIN)
    newer = {**values, "image": {"tag": "0.10.1"}}
    cluster.install(values)
    cluster.lose(1)
    assert "Pod shop-1 is not ready" in cluster.refusal(newer)
    assert cluster.upgrade({**values, "replicas": 5})
    by_hand = {**newer, "updateStrategy": {"type": "OnDelete"}}
    assert cluster.upgrade(by_hand)
    cluster.install(by_hand)
    cluster.lose(2)
    assert "Pod shop-2 is not ready" in cluster.refusal(newer)


@pytest.mark.parametrize("down", [(3,), (1, 2)], ids=["it is replaced first", "no majority"])
def test_an_upgrade_may_repair_pods_that_are_down(cluster, down):
    cluster.install(by_nodes(PLAIN))
    cluster.lose(*down)
    assert cluster.upgrade({**by_nodes(PLAIN), "image": {"tag": "0.10.1"}})


def test_nodes_that_do_not_follow_the_pods_yet_are_resized_by_jobs(cluster):
    """They are those of an earlier chart."""
    cluster.install(PLAIN)
    assert not of_kind(cluster.upgrade(by_nodes(PLAIN)), "Job")
    for replicas in (1, 5):
        assert of_kind(cluster.upgrade({**by_nodes(PLAIN), "replicas": replicas}), "Job")
    cluster.install(CALLERS)
    assert "access.operatorTokenSecret" in cluster.refusal({**by_nodes(CALLERS), "replicas": 5})


def test_the_way_back_to_jobs_needs_no_token_for_the_same_number(cluster):
    cluster.install(by_nodes(CALLERS))
    assert not of_kind(cluster.upgrade(CALLERS), "Job")


def accounts(items: list[dict]) -> tuple[str, str, list[str]]:
    """The account of the nodes' pods, the one that has their Role, and those that the chart makes."""
    used = named(items, "StatefulSet")["spec"]["template"]["spec"].get("serviceAccountName", "default")
    made = [item["metadata"]["name"] for item in of_kind(items, "ServiceAccount")]
    return used, named(items, "RoleBinding")["subjects"][0]["name"], made


def test_only_the_account_of_the_nodes_has_their_role(cluster):
    values, own = by_nodes(PLAIN), ("shop-node", "shop-node", ["shop-node"])
    assert accounts(render(values)) == own
    assert accounts(render({**values, "serviceAccountName": "given"})) == ("given", "given", [])
    cluster.install(values)
    assert accounts(cluster.upgrade(values)) == own
    cluster.install({**values, "serviceAccountName": "default"})  # as an earlier chart
    assert accounts(cluster.upgrade(values)) == ("default", "default", [])
    assert accounts(cluster.upgrade({**values, "serviceAccountName": "shop-node"})) == own


def retention(items: list[dict]) -> dict[str, str]:
    return named(items, "StatefulSet")["spec"]["persistentVolumeClaimRetentionPolicy"]


@pytest.mark.parametrize("by", ["nodes", "jobs"])
@pytest.mark.parametrize("asked", ["", "Delete"])
def test_scaling_never_deletes_volumes(cluster, by, asked):
    """A policy outlives its upgrade. Delete was the default of earlier charts, so reused values may have it."""
    values = {**PLAIN, "resize": {"by": by}, "storage": {"retention": {"whenScaled": asked}}}
    cluster.install(values)
    for replicas in (1, 3, 5):
        kept = retention(cluster.upgrade({**values, "replicas": replicas}))
        assert kept == {"whenDeleted": "Retain", "whenScaled": "Retain"}


@pytest.mark.parametrize("image", [{}, {"tag": "0.9.0"}, {"tag": "stable"}, {"digest": "sha256:" + "0" * 64}])
def test_nodes_that_jobs_resize_rejoin_with_kept_volumes(image):
    assert settings_of(render({**PLAIN, "image": image}))["node"]["rejoin"] is True


def test_an_upgrade_that_adds_pods_asks_no_node_before(cluster):
    """After a rollback from three nodes to one the group cannot answer until the others are back."""
    cluster.install({**PLAIN, "replicas": 1})
    assert [job["metadata"]["name"] for job in of_kind(cluster.upgrade({**PLAIN, "replicas": 3}), "Job")] == ["shop-grow-1"]
    cluster.install({**PLAIN, "replicas": 3})
    for replicas in (1, 3):
        assert named(cluster.upgrade({**PLAIN, "replicas": replicas}), "Job", "shop-shrink")


def test_no_job_of_an_earlier_revision_undoes_an_upgrade(cluster):
    """A rollback runs its job again, and `cluster resize 1` would remove the members that come back later."""
    cluster.install(PLAIN)
    jobs = of_kind(cluster.upgrade({**PLAIN, "replicas": 1}), "Job")
    assert [job["metadata"]["name"] for job in jobs] == ["shop-shrink"]
    grow = named(cluster.upgrade(PLAIN), "Job", "shop-grow-1")
    assert grow["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] == 1


CALLERS = {"tls": TLS, "access": {"existingSecret": "callers"}, **BY_JOBS}


def test_an_upgrade_that_changes_no_members_needs_no_token(cluster):
    cluster.install(CALLERS)
    assert not of_kind(cluster.upgrade({**CALLERS, "image": {"tag": "0.10.1"}}), "Job")


def test_another_number_of_nodes_asks_for_the_token_by_name(cluster):
    cluster.install(CALLERS)
    assert "access.operatorTokenSecret" in cluster.refusal({**CALLERS, "replicas": 5})
    known = {**CALLERS, "replicas": 5, "access": {**CALLERS["access"], "operatorTokenSecret": "operator"}}
    assert of_kind(cluster.upgrade(known), "Job")


@pytest.mark.parametrize("wanted", [3, 5])
def test_pods_that_others_added_or_stopped_ask_for_the_token_too(cluster, wanted):
    """`kubectl scale` has changed the pods and not the group."""
    cluster.install(CALLERS)
    cluster.answers["/apis/apps/v1/namespaces/shop/statefulsets/shop"]["spec"]["replicas"] = 5
    assert "access.operatorTokenSecret" in cluster.refusal({**CALLERS, "replicas": wanted})


def test_a_larger_volume_does_not_stop_an_upgrade(cluster):
    """Kubernetes refuses every change of a claim's template."""
    cluster.install({**PLAIN, "storage": {"size": "10Gi", "storageClassName": "fast"}})
    before = cluster.answers["/apis/apps/v1/namespaces/shop/statefulsets/shop"]
    after = named(cluster.upgrade({**PLAIN, "storage": {"size": "20Gi"}}), "StatefulSet")
    assert after["spec"]["volumeClaimTemplates"] == before["spec"]["volumeClaimTemplates"]


def test_a_statefulset_that_was_taken_away_comes_back_with_larger_volumes(cluster):
    claim = named(cluster.upgrade({**PLAIN, "storage": {"size": "20Gi"}}), "StatefulSet")["spec"]["volumeClaimTemplates"][0]
    assert claim["spec"]["resources"]["requests"]["storage"] == "20Gi"


def test_a_stored_level_is_accepted_and_changes_no_setting():
    assert settings_of(render(PLAIN, "--set", "level=6")) == settings_of(render(PLAIN))
