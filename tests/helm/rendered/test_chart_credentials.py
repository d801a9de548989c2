"""The two safe set-ups: credentials that the chart generates, and those of `concordat init`."""

from __future__ import annotations

import copy
from contextlib import closing
from pathlib import Path

import pytest
from known_cluster import CONCORDAT, Cluster
from rendering import SHOP, holders, named, needed_secrets, of_kind, pods, refusal, render, run, secrets, settings_of

RELAY = {"enabled": True, "config": {"kafka": {"bootstrap_servers": "kafka:9092"}}}
FROM_INIT = {"access": {"initSecret": "nodes", "operatorTokenSecret": "operator"}}


def values(**services: object) -> dict:
    return {"access": {"services": {"order": "order.shop.svc", **services}}, "relay": RELAY}


@pytest.fixture(scope="module", params=["upgrade", "sync"])
def generated(request, tmp_path_factory) -> list[dict]:
    """A new release, whose Secrets are from Helm or from the job."""
    with closing(Cluster(tmp_path_factory.mktemp("cluster"))) as empty:
        return getattr(empty, request.param)(values())


@pytest.fixture(params=["upgrade", "sync"])
def deploy(request, cluster: Cluster):
    """Helm and the job keep each other's Secrets by the same rules."""
    return getattr(cluster, request.param)


def without(items: list[dict], *names: str) -> list[dict]:
    return [copy.deepcopy(item) for item in of_kind(items, "Secret") if item["metadata"]["name"] not in names]


def changed(before: list[dict], after: list[dict]) -> set[str]:
    """Returns the names of the Secrets that were added, removed or changed."""
    old, new = secrets(before), secrets(after)
    return {name for name in old | new if old.get(name) != new.get(name)}


def hosts_of(secret: dict[str, str]) -> set[str]:
    text = run("openssl", "x509", "-noout", "-ext", "subjectAltName", text=secret["tls.crt"])
    return set(text.splitlines()[1].strip().split(", "))


def test_the_defaults_switch_every_safety_option_on(generated: list[dict]) -> None:
    for items in (generated, render(FROM_INIT)):
        settings = settings_of(items)
        assert not settings["api"]["insecure"]
        assert all(
            (settings["api"]["access_file"], settings["participants"]["secret_file"], settings["tls"]["ca_file"])
        )
    assert {"certificate_file", "token_file"} <= set(settings_of(generated, "shop-relay", "relay.yaml")["http"])
    assert needed_secrets(generated) <= set(secrets(generated))


@pytest.mark.parametrize(
    ("image", "may_be_old"),
    [
        ({}, False),
        ({"tag": "0.10.1"}, False),
        ({"tag": "0.9.0"}, True),
        ({"tag": "stable"}, True),
        ({"digest": "sha256:" + "0" * 64}, True),
    ],
)
def test_only_an_image_that_may_be_old_is_told_to_protect_names_and_owners(image: dict, may_be_old: bool) -> None:
    for items in (render({**FROM_INIT, "image": image}), render({"concordat": {"image": image}}, chart=SHOP)):
        settings = settings_of(items)
        assert settings["api"].get("enforce_owners", False) == may_be_old
        assert settings["participants"].get("protect_names", False) == may_be_old


def test_the_chart_keeps_the_default_order_of_prepares_unless_it_is_set(generated: list[dict]) -> None:
    assert "transactions" not in settings_of(generated)
    assert "transactions" not in settings_of(render(FROM_INIT))
    parallel = {**FROM_INIT, "config": {"transactions": {"prepare_in_order": False}}}
    assert settings_of(render(parallel))["transactions"] == {"prepare_in_order": False}


def test_explicit_values_win(cluster: Cluster) -> None:
    items = cluster.upgrade(
        {
            **values(),
            "image": {"tag": "0.9.0"},
            "config": {"api": {"enforce_owners": False}},
            "relay": {**RELAY, "tls": False, "tokenSecret": "own"},
        }
    )
    assert not settings_of(items)["api"]["enforce_owners"]
    assert "certificate_file" not in settings_of(items, "shop-relay", "relay.yaml")["http"]
    assert needed_secrets(items) - set(secrets(items)) == {"own"}


def test_only_the_nodes_have_their_keys_and_no_pod_has_that_of_the_ca(generated: list[dict]) -> None:
    assert holders(generated, "shop-certificates") == holders(generated, "shop-group") == {"StatefulSet shop"}
    assert holders(render({**FROM_INIT, "backup": {"enabled": True}}), "nodes") == {"StatefulSet shop"}
    assert not holders(generated, "shop-ca")


def test_no_two_credentials_are_alike(deploy, generated: list[dict]) -> None:
    both = [*secrets(generated).values(), *secrets(deploy(values())).values()]
    texts = [text for secret in both for key, text in secret.items() if key != "ca.crt"]
    assert len(set(texts)) == len(texts)


def test_a_resize_keeps_all_credentials(cluster: Cluster, deploy, generated: list[dict]) -> None:
    cluster.hold(without(generated))
    assert not changed(generated, deploy({**values(), "replicas": 5}))
    assert "DNS:shop-5.shop.svc" in hosts_of(secrets(generated)["shop-certificates"])


def test_a_certificate_is_renewed_without_its_token(cluster: Cluster, deploy, generated: list[dict]) -> None:
    stored = without(generated)
    del named(stored, "Secret", "shop-service-order")["metadata"]["annotations"]["concordat/hosts"]
    cluster.hold(stored)
    old, new = (secrets(items)["shop-service-order"] for items in (generated, deploy(values())))
    assert {key for key in old if old[key] != new[key]} == {"tls.crt", "tls.key"}


def test_a_new_service_fits_the_running_nodes(cluster: Cluster, deploy, generated: list[dict], tmp_path: Path) -> None:
    cluster.hold(without(generated))
    upgraded = deploy(values(stock=["stock.depot.svc", "192.0.2.7"]))
    assert changed(generated, upgraded) == {"shop-callers", "shop-service-stock"}
    before, after = ([pod for pod in pods(items) if "credentials" not in pod[0]] for items in (generated, upgraded))
    assert dict(after) == dict(before)

    old, stock = secrets(generated), secrets(upgraded)["shop-service-stock"]
    for name, text in {"ca": old["shop-certificates"]["ca.crt"], "group": old["shop-group"]["secret"], **stock}.items():
        (tmp_path / name).write_text(text, encoding="utf-8")
    run("openssl", "verify", "-x509_strict", "-CAfile", tmp_path / "ca", tmp_path / "tls.crt")
    assert hosts_of(stock) == {
        "DNS:localhost",
        "DNS:stock.depot.svc",
        "DNS:stock.depot.svc.cluster.local",
        "IP Address:192.0.2.7",
    }
    assert (
        run(CONCORDAT, "participant", "secret", "stock", "--group-secret-file", tmp_path / "group").strip()
        == stock["secret"]
    )
    line = run(
        CONCORDAT,
        "--token-file",
        tmp_path / "token",
        "access",
        "token",
        "stock",
        "--role",
        "client",
        "--role",
        "participant",
    )
    assert line in secrets(upgraded)["shop-callers"]["access"]


def test_new_hosts_change_only_their_certificates(cluster: Cluster, deploy, generated: list[dict]) -> None:
    cluster.hold(without(generated))
    upgraded = deploy({**values(order="order.example"), "tls": {"extraHosts": ["nodes.example"]}})
    assert changed(generated, upgraded) == {"shop-certificates", "shop-service-order"}
    assert "DNS:nodes.example" in hosts_of(secrets(upgraded)["shop-certificates"])
    assert "DNS:order.example" in hosts_of(secrets(upgraded)["shop-service-order"])


def test_a_deleted_secret_or_a_removed_service_loses_its_token(cluster: Cluster, deploy, generated: list[dict]) -> None:
    cluster.hold(without(generated, "shop-operator"))
    upgraded = deploy(values(order=None))
    assert changed(generated, upgraded) == {"shop-callers", "shop-operator", "shop-service-order"}
    before, after = (set(secrets(items)["shop-callers"]["access"].splitlines()) for items in (generated, upgraded))
    assert [line.split()[2] for line in before & after] == ["viewer"]


def test_a_lost_ca_is_not_replaced_silently(cluster: Cluster, deploy, generated: list[dict]) -> None:
    cluster.hold(without(generated, "shop-ca"))
    assert changed(generated, deploy(values())) == {"shop-ca"}
    assert "shop-ca is missing" in cluster.refusal(values(stock="stock.shop.svc"), deploy)


def test_a_new_ca_signs_every_certificate(cluster: Cluster, deploy, generated: list[dict]) -> None:
    cluster.hold(without(generated, "shop-ca", "shop-certificates"))
    assert changed(generated, deploy(values())) == {
        "shop-ca",
        "shop-certificates",
        "shop-relay-certificates",
        "shop-service-order",
    }


def test_running_nodes_get_no_second_ca(cluster: Cluster) -> None:
    own, closing = {"tls": {"existingSecret": "own"}}, {"access": {"generate": True, "notYetRequired": True}}
    cluster.install(own | {"access": {"notYetRequired": True}})
    assert "would not trust" in cluster.refusal(closing)
    assert "shop-operator" in secrets(cluster.upgrade(closing | own))
    assert "shop-ca" in secrets(cluster.upgrade({**values(), "replicas": 0}))


def test_relays_alone_get_no_tokens_for_nodes(deploy) -> None:
    assert not secrets(render({"group": {"enabled": False}, "relay": RELAY}))
    items = deploy({"access": {"generate": True}, "group": {"enabled": False}, "relay": RELAY})
    assert {name for name, data in secrets(items).items() if "ca.crt" not in data} == {"shop-relay-token"}


def test_cert_manager_replaces_only_the_certificates(deploy) -> None:
    access = {"generate": True, **values()["access"]}
    items = deploy({**values(), "access": access, "tls": {"issuerRef": {"name": "company"}}})
    assert {key for secret in secrets(items).values() for key in secret} == {"access", "secret", "token"}
    assert needed_secrets(items) - set(secrets(items)) == {
        item["spec"]["secretName"] for item in of_kind(items, "Certificate")
    }


def test_a_service_in_another_namespace_gets_its_secret_and_nothing_else(cluster: Cluster, deploy) -> None:
    cluster.granted_by_teams = ["/api/v1/namespaces/team/secrets/shop-service-order"]
    items = deploy(
        {"access": {**values(stock="stock.shop.svc")["access"], "copyTo": {"order": "team", "stock": "shop"}}}
    )
    here, there = ([item for item in items if item["metadata"]["namespace"] == name] for name in ("shop", "team"))
    assert secrets(there) == {"shop-service-order": secrets(here)["shop-service-order"]}
    assert len(of_kind(items, "Secret")) == len(secrets(here)) + 1


def test_a_failed_copy_fails_the_job_and_names_the_role(cluster: Cluster) -> None:
    cluster.granted_by_teams = ["/api/v1/namespaces/depot/secrets/shop-service-stock"]
    access = {**values(stock="stock.depot.svc")["access"], "copyTo": {"order": "team", "stock": "depot"}}
    said = cluster.refusal({"access": access}, cluster.sync)
    assert "--namespace team --role shop-service-order --serviceaccount shop:shop-credentials" in said
    assert cluster.granted_by_teams[0] in cluster.answers


def test_a_copy_that_is_repeated_does_not_undo_a_later_rendering(cluster: Cluster) -> None:
    earlier = {"access": {**values()["access"], "copyTo": {"order": "team"}}}
    cluster.refusal(earlier, cluster.sync)
    cluster.granted_by_teams = ["/api/v1/namespaces/team/secrets/shop-service-order"]
    later = copy.deepcopy(cluster.sync(values(stock="stock.shop.svc")))
    (job,) = (pod for name, pod in pods(render(earlier)) if "credentials" in name)
    assert job["spec"]["restartPolicy"] == "OnFailure"
    cluster.run_container(*job["spec"]["containers"])
    assert not changed(later, [cluster.answers[path] for path in cluster.granted])


def test_a_rendering_without_a_cluster_is_the_same_each_time() -> None:
    first = render(values())
    assert first == render(values())
    assert not secrets(first)


def test_another_service_changes_an_object_that_is_no_hook() -> None:
    """Otherwise Argo CD starts no sync, and a removed service keeps its token."""
    assert named(render(values()), "StatefulSet") != named(render(values(order=None)), "StatefulSet")


def test_a_second_job_writes_nothing(cluster: Cluster) -> None:
    first = copy.deepcopy(cluster.sync(values()))
    assert cluster.sync(values()) == first


def test_a_revoked_token_does_not_return_with_its_service(cluster: Cluster) -> None:
    first = secrets(cluster.sync(values()))["shop-service-order"]["token"]
    cluster.sync(values(order=None))
    assert secrets(cluster.sync(values()))["shop-service-order"]["token"] != first


def test_a_job_does_not_overwrite_what_another_has_just_stored(cluster: Cluster, generated: list[dict]) -> None:
    cluster.before_write = lambda _: cluster.hold(without(generated))
    assert "has been modified" in cluster.refusal(values(), cluster.sync)
    cluster.before_write = lambda _: None
    assert not changed(generated, cluster.sync(values()))


@pytest.mark.parametrize(
    ("more", "arguments"),
    [
        ({}, ["check"]),
        ({"backup": {"enabled": True}}, ["check", "--accept", "no-backup"]),
        ({"replicas": 1, "test": {"accept": ["no-standby"]}}, ["check", "--accept", "no-standby,no-spare-node"]),
    ],
)
def test_helm_test_accepts_only_what_the_values_ask_for(more: dict, arguments: list[str]) -> None:
    command = named(render(FROM_INIT | more), "Pod", "shop-check")["spec"]["containers"][0]["command"]
    assert command[command.index("check") :] == arguments


def test_other_releases_keep_their_test() -> None:
    for given in ({"acceptUnencryptedTraffic": True}, {**FROM_INIT, "test": {"check": False}}):
        assert [pod["metadata"]["name"] for pod in of_kind(render(given), "Pod")] == ["shop-selftest"]


@pytest.mark.parametrize(
    ("given", "message"),
    [
        (values(operator="ops.shop.svc"), "choose another name"),
        (values(stock="shop-4.shop.svc"), "act as a node"),
        (values(stock="*.shop.svc"), "schema"),
        ({**values(stock="nodes.example"), "tls": {"extraHosts": ["nodes.example"]}}, "act as a node"),
        ({**FROM_INIT, "relay": {**RELAY, "tls": True}}, "set relay.tlsSecret"),
        ({**FROM_INIT, "relay": {**RELAY, "tokenSecret": "nodes"}}, "set relay.tokenSecret"),
        (
            {"access": {"generate": True}, "tls": {"existingSecret": "own"}, "relay": {**RELAY, "tls": True}},
            "set relay.tlsSecret",
        ),
        ({"access": {"copyTo": {"order": "team"}}}, "set access.services.order"),
        ({"image": {"tag": "0.9.0"}}, "lacks its command"),
        ({"access": {"initSecret": "nodes"}}, "in access.operatorTokenSecret"),
        (values(Stock="stock.shop.svc"), "schema"),
        ({"access": {"initSecret": "nodes", "services": {"order": "order.shop.svc"}}}, "set access.generate to true"),
        ({"access": {"generate": True, "existingSecret": "own"}}, "remove access.existingSecret"),
        ({"access": {"initSecret": "nodes", "groupSecret": "own"}}, "remove access.groupSecret"),
        ({**FROM_INIT, "tls": {"extraHosts": ["nodes.example"]}}, "tls.extraHosts applies only"),
    ],
)
def test_unsafe_or_contradictory_values_are_refused(given: dict, message: str) -> None:
    assert message in refusal(given)
