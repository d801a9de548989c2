"""An open cluster is the operator's explicit choice, and an open release can be closed without a 401."""

from __future__ import annotations

import pytest
from known_cluster import Cluster
from rendering import CHART, HELM, named, objects_in, of_kind, refusal, render, run, secrets, settings_of

OPEN = {"acceptUnencryptedTraffic": True}
CLOSING = {"access": {"generate": True, "notYetRequired": True}}
OWN_CERTIFICATES = {"tls": {"existingSecret": "own"}}


def claim_class(items: list[dict]) -> str | None:
    return named(items, "PersistentVolumeClaim", "shop-backups")["spec"].get("storageClassName")


@pytest.mark.parametrize("tls", [{"existingSecret": "own"}, {"issuerRef": {"name": "company"}}])
@pytest.mark.parametrize(
    "more", [{}, OPEN, {"image": {"tag": "0.9.0"}}, {"extraEnvFrom": [{"secretRef": {"name": "x"}}]}]
)
def test_certificates_without_tokens_need_their_own_value(tls: dict, more: dict) -> None:
    assert "access.notYetRequired=true" in refusal({"tls": tls, **more})
    settings = settings_of(render({"tls": tls, "access": {"notYetRequired": True}, **more}))
    assert settings["api"]["insecure"]
    assert "accept_plain" not in settings["tls"]


def test_an_open_release_is_closed_by_the_steps_that_the_refusal_names(cluster: Cluster) -> None:
    cluster.install(OPEN)
    for forgotten in ({}, {"access": {"generate": True}, "tls": {"phase": "accept"}, **OPEN}):
        assert "access.notYetRequired=true, acceptUnencryptedTraffic=true and tls.phase=accept" in cluster.refusal(
            forgotten
        )
    for phase in ("accept", "prefer"):
        items = cluster.upgrade({**CLOSING, **OPEN, "tls": {"phase": phase}})
        assert "access_file" not in settings_of(items)["api"]
        cluster.hold(items)
    closed = cluster.upgrade({"access": {"generate": True}, "tls": {"phase": "require"}})
    assert settings_of(closed)["api"]["access_file"]
    assert not settings_of(closed)["api"]["insecure"]
    assert secrets(closed) == secrets(items)


def test_a_release_with_tls_is_closed_without_plain_http(cluster: Cluster) -> None:
    cluster.install({**OWN_CERTIFICATES, "access": {"notYetRequired": True}})
    closed = {**OWN_CERTIFICATES, "access": {"generate": True}}
    said = cluster.refusal(closed)
    assert "access.notYetRequired=true" in said
    assert "tls.phase" not in said
    cluster.hold(cluster.upgrade(OWN_CERTIFICATES | CLOSING))
    assert settings_of(cluster.upgrade(closed))["api"]["access_file"]


def test_forgotten_values_revoke_no_service(cluster: Cluster) -> None:
    cluster.hold(cluster.upgrade({"access": {"services": {"order": "order.shop.svc"}}}))
    assert "would revoke the tokens" in cluster.refusal({})
    for meant in ({"generate": True}, {"services": {"order": None}}):
        assert "shop-service-order" not in secrets(cluster.upgrade({"access": meant}))


@pytest.mark.parametrize("value", [OPEN, OWN_CERTIFICATES, {"access": {"existingSecret": "own"}, **OWN_CERTIFICATES}])
def test_no_other_value_deletes_the_generated_credentials(cluster: Cluster, value: dict) -> None:
    cluster.hold(cluster.upgrade({"replicas": 1}))
    assert "set access.generate to true" in cluster.refusal({"replicas": 1, **value})


def test_backups_are_on_only_with_nodes_and_generated_credentials() -> None:
    assert of_kind(render({}), "CronJob")
    relays = {
        "group": {"enabled": False},
        "relay": {"enabled": True, "config": {"kafka": {"bootstrap_servers": "k:1"}}},
    }
    from_init = {"access": {"initSecret": "nodes", "operatorTokenSecret": "operator"}}
    for values in (OPEN, from_init, {"backup": {"enabled": False}}, {**relays, "access": {"generate": True}}):
        assert not of_kind(render(values), "CronJob"), values


def test_default_backups_take_the_nodes_storage_class_and_no_claim_changes_its_own(cluster: Cluster) -> None:
    fast, asked = {"storage": {"storageClassName": "fast"}}, {"backup": {"enabled": True}}
    assert claim_class(render(fast)) == "fast"
    assert claim_class(render({**fast, "backup": {"storageClassName": "far"}})) == "far"
    for first, then, kept in ((fast, fast | asked, "fast"), (fast | asked, fast, None)):
        cluster.install(first)
        assert claim_class(cluster.upgrade(then)) == kept


def test_the_chart_never_writes_the_record_of_the_cluster() -> None:
    items = render({})
    name = named(items, "StatefulSet")["metadata"]["annotations"]["concordat/cluster-record"]
    assert "annotations" not in named(items, "ConfigMap", name)["metadata"]
    writes = [rule for rule in named(items, "Role")["rules"] if rule["verbs"] != ["get"]]
    assert [(rule["resources"], rule["resourceNames"]) for rule in writes] == [(["configmaps"], [name])]


def test_helm_needs_no_role_for_generated_credentials(cluster: Cluster) -> None:
    items = cluster.upgrade({"resize": {"by": "jobs"}})
    assert "shop-operator" in secrets(items)
    assert not of_kind(items, "Role")
    assert "concordat/cluster-record" not in named(items, "StatefulSet")["metadata"]["annotations"]


def test_kubectl_never_has_to_change_a_job() -> None:
    migrations = [{"name": "orders", "database": "host=db", "existingSecret": "owner"}]
    before, after = (render({"migrations": migrations, "image": {"tag": tag}}) for tag in ("0.10.0", "0.10.1"))
    old = {job["metadata"]["name"]: job["spec"] for job in of_kind(before, "Job")}
    assert all(old.get(job["metadata"]["name"], job["spec"]) == job["spec"] for job in of_kind(after, "Job"))


@pytest.mark.parametrize("namespace", ["1234", "y"])
def test_a_namespace_stays_text(namespace: str) -> None:
    text = run(HELM, "template", "shop", CHART, "--namespace", namespace, "--kube-version", "1.34.0")
    assert f"namespace: {namespace}" not in text
    assert {binding["subjects"][0]["namespace"] for binding in of_kind(objects_in(text), "RoleBinding")} == {namespace}
