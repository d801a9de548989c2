"""The chart of the example shop. tests/kubernetes installs it."""

from __future__ import annotations

import os
from pathlib import Path

import kubernetes_validate
import needs
import pytest
import released
import yaml
from rendering import (
    HELM,
    OLDEST,
    SHOP,
    SOURCE,
    holders,
    named,
    needed_secrets,
    of_kind,
    pods,
    refusal,
    render,
    run,
    secrets,
)

CONCORDAT = Path(os.environ["CONCORDAT_BUILD_DIR"]) / "bin/concordat"
OWN_SERVERS = yaml.safe_load((SHOP / "ci/own-servers.yaml").read_text(encoding="utf-8"))


@pytest.fixture(scope="module")
def shop() -> list[dict]:
    return render({}, chart=SHOP)


def test_lint_and_kubernetes_have_no_complaint(shop):
    run(HELM, "lint", "--strict", SHOP)
    for item in shop:
        kubernetes_validate.validate(item, OLDEST, strict=True)


def test_it_makes_every_secret_that_it_needs(shop):
    assert set(secrets(shop)) - needed_secrets(shop) == {"shop-ca", "shop-seed", "shop-viewer"}
    assert needed_secrets(shop) <= set(secrets(shop))


def test_a_quota_on_all_resources_admits_every_pod(shop):
    for name, pod in pods(shop):
        for container in pod["spec"]["containers"] + pod["spec"].get("initContainers", []):
            assert [set(container["resources"][part]) for part in ("requests", "limits")] == [{"cpu", "memory"}] * 2, (
                name
            )


def test_no_hook_waits_for_the_servers_or_is_waited_for(shop):
    assert {item["metadata"].get("annotations", {}).get("helm.sh/hook") for item in shop} == {None, "test"}


@pytest.mark.parametrize("name", ["order", "inventory"])
def test_credentials_are_those_that_the_command_would_make(shop, name, tmp_path):
    made = secrets(shop)
    own = made[f"shop-{name}"]
    (tmp_path / "group").write_text(made["shop-group"]["secret"], encoding="utf-8")
    (tmp_path / "token").write_text(own["token"], encoding="utf-8")
    assert (
        run(CONCORDAT, "participant", "secret", name, "--group-secret-file", tmp_path / "group").strip()
        == own["secret"]
    )
    roles = ["--role", "client"] * (name == "order") + ["--role", "participant"]
    assert (
        run(CONCORDAT, "--token-file", tmp_path / "token", "access", "token", name, *roles)
        in made["shop-callers"]["access"]
    )


def test_no_two_secrets_are_alike(shop):
    texts = [
        text
        for items in (shop, render({}, chart=SHOP))
        for secret in secrets(items).values()
        for key, text in secret.items()
        if key != "ca.crt"
    ]
    assert len(set(texts)) == len(texts)


def test_an_upgrade_keeps_secrets_and_pods(cluster, shop):
    cluster.hold(of_kind(shop, "Secret"))
    upgraded = cluster.upgrade({}, SHOP)
    assert secrets(upgraded) == secrets(shop)
    assert dict(pods(upgraded)) == dict(pods(shop))


@pytest.mark.parametrize("commit", released.since("0.5.0"))
@pytest.mark.sampled("commit", keep=2)
def test_a_released_shop_keeps_its_credentials(cluster, commit, tmp_path):
    """Also with --reuse-values, which replaces the new defaults by the old ones."""
    needs.history(commit)
    run("git", "-C", SOURCE, "archive", "--output", tmp_path / "charts.tar", commit, "helm")
    run("tar", "-xf", tmp_path / "charts.tar", "-C", tmp_path)
    before = render({}, chart=tmp_path / "helm/shop")
    old = secrets(before)
    seeded = secrets(
        render({"seed": old["shop-seed"]["seed"], "concordat": {"tls": {"existingSecret": "own"}}}, chart=SHOP)
    )
    assert {name: seeded[name] for name in old if name in seeded} == {
        name: data for name, data in old.items() if "ca.crt" not in data
    }

    cluster.hold(of_kind(before, "Secret"))
    run("cp", "--recursive", SOURCE / "helm", tmp_path / "reused")
    for name in ("shop", "concordat"):
        run("cp", tmp_path / "helm" / name / "values.yaml", tmp_path / "reused" / name)
    for chart in (SHOP, tmp_path / "reused/shop"):
        upgraded = cluster.upgrade({}, chart)
        assert secrets(upgraded).items() >= old.items()
        assert needed_secrets(upgraded) <= set(secrets(upgraded))


def test_its_check_accepts_what_one_database_server_lacks(shop):
    command = named(shop, "Pod", "shop-check")["spec"]["containers"][0]["command"]
    assert command[-3:] == ["check", "--accept", "no-standby,no-archive,no-restore-point,no-backup"]


def test_with_a_seed_and_certificates_it_renders_alike_without_a_cluster():
    """As Argo CD does it."""
    values = {"seed": "sixteen-letters!", "concordat": {"tls": {"existingSecret": "own"}}}
    assert render(values, chart=SHOP) == render(values, chart=SHOP)


def test_with_existing_secrets_it_renders_alike_and_needs_no_seed(shop):
    items = render({"existingSecrets": True}, chart=SHOP)
    assert items == render({"existingSecrets": True}, chart=SHOP)
    assert not secrets(items)
    assert needed_secrets(items) <= set(secrets(render({}, "--show-only", "templates/secrets.yaml", chart=SHOP)))


def test_helm_does_not_delete_the_secrets_that_it_has_made(cluster):
    metadata = {"name": "shop-seed", "annotations": {"meta.helm.sh/release-name": "shop"}}
    cluster.hold([{"apiVersion": "v1", "kind": "Secret", "metadata": metadata}])
    with pytest.raises(AssertionError, match="set existingSecrets to false"):
        cluster.upgrade({"existingSecrets": True}, SHOP)


def test_only_nodes_have_their_key_and_their_names(shop):
    issued = render({"concordat": {"tls": {"existingSecret": "", "issuerRef": {"name": "company"}}}}, chart=SHOP)
    for items in (shop, issued):
        assert holders(items, "shop-certificates") == {"StatefulSet shop"}
        assert holders(items, "shop-order-tls") == {"Deployment shop-order"}
    assert named(issued, "Certificate", "shop-order")["spec"]["secretName"] == "shop-order-tls"
    for secret, own, other in (("certificates", "shop-5", "shop-order"), ("order-tls", "shop-order", "shop-5")):
        text = run(
            "openssl", "x509", "-noout", "-ext", "subjectAltName", text=secrets(shop)[f"shop-{secret}"]["tls.crt"]
        )
        assert f"DNS:{own}.shop.svc" in text and other not in text and "*" not in text


def test_services_keep_a_certificate_that_the_chart_cannot_replace(cluster, shop):
    """That of chart 0.5.0, or the user's."""
    cluster.hold([named(shop, "Secret", "shop-certificates")])
    upgraded = cluster.upgrade({}, SHOP)
    assert "Deployment shop-order" in holders(upgraded, "shop-certificates")
    assert needed_secrets(upgraded) <= set(secrets(upgraded))
    own = render({"order": {"tlsSecret": "orders"}, "concordat": {"tls": {"existingSecret": "own"}}}, chart=SHOP)
    assert holders(own, "own") == {"StatefulSet shop", "Deployment shop-inventory"}


def test_new_passwords_reach_the_server_and_its_clients(shop):
    other = render({}, chart=SHOP)
    for kind, name in (
        ("StatefulSet", "postgres"),
        ("Deployment", "order"),
        ("Deployment", "inventory"),
        ("Deployment", "shipping"),
    ):
        assert (
            named(shop, kind, f"shop-{name}")["spec"]["template"]
            != named(other, kind, f"shop-{name}")["spec"]["template"]
        )


def test_with_servers_of_its_user_it_brings_none():
    items = render(OWN_SERVERS, chart=SHOP)
    assert not [word for word in ("shop-postgres", "shop-kafka") if word in yaml.safe_dump(items)]
    assert needed_secrets(items) - set(secrets(items)) == {"orders-login", "inventory-login", "shipping-login"}


@pytest.mark.parametrize(
    ("values", "value"),
    [
        ({"postgres": {"enabled": False}}, "concordat.relay.config.database.conninfo"),
        ({**OWN_SERVERS, "inventory": {}}, "inventory.database"),
        ({"kafka": {"enabled": False}}, "concordat.relay.config.kafka.bootstrap_servers"),
        ({"order": OWN_SERVERS["order"]}, "concordat.relay.config.database.conninfo"),
        ({"shipping": OWN_SERVERS["shipping"]}, "concordat.relay.config.kafka.bootstrap_servers"),
        ({"seed": "shop"}, "seed"),
        ({"concordat": {"access": {"existingSecret": "own"}}}, "concordat.access.existingSecret"),
        (
            {"concordat": {"tls": {"existingSecret": ""}, "acceptUnencryptedTraffic": True}},
            "concordat.tls.existingSecret",
        ),
        ({"concordat": {"group": {"enabled": False}, "backup": {"enabled": False}}}, "concordat.group.enabled"),
    ],
)
def test_a_contradiction_names_the_value(values, value):
    said = [line for line in refusal(values, chart=SHOP).splitlines() if "Error: " in line]
    assert len(said) == 1
    assert value in said[0]
