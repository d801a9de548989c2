"""Who reaches whom: addresses, probes, monitors, network policies and gateways."""

from __future__ import annotations

import pytest
from rendering import named, of_kind, render, settings_of

OPEN = {"acceptUnencryptedTraffic": True, "access": {"notYetRequired": True}}
TLS = {"tls": {"existingSecret": "certificates"}, **OPEN}
RELAY = {"enabled": True, "config": {"kafka": {"bootstrap_servers": "kafka:9092"}}}
WATCHED = {"metrics": {"serviceMonitor": {"enabled": True}}}


def probes(items: list[dict], kind: str, name: str) -> set[str]:
    container = named(items, kind, name)["spec"]["template"]["spec"]["containers"][0]
    return {probe["httpGet"]["scheme"] for key, probe in container.items() if key.endswith("Probe")}


@pytest.mark.parametrize("relay", [
    pytest.param({**RELAY, "tls": True, "tlsSecret": "relay"}, id="a Secret"),
    pytest.param({**RELAY, "config": {**RELAY["config"], "http": {"certificate_file": "/etc/concordat/secrets/tls.crt"}}}, id="its own"),
])
def test_a_relay_with_a_certificate_is_probed_and_read_by_tls(relay):
    items = render({**TLS, **WATCHED, "relay": relay})
    assert settings_of(items, "shop-relay", "relay.yaml")["http"]["certificate_file"].endswith("/tls.crt")
    assert probes(items, "Deployment", "shop-relay") == {"HTTPS"}
    endpoint = named(items, "PodMonitor", "shop-relay")["spec"]["podMetricsEndpoints"][0]
    assert endpoint["scheme"] == "https"
    assert endpoint["tlsConfig"]["serverName"] == "shop-relay.shop.svc"


def test_a_relay_without_one_is_probed_without_tls():
    """Even when the nodes have certificates."""
    items = render({**TLS, **WATCHED, "relay": RELAY})
    assert probes(items, "Deployment", "shop-relay") == {"HTTP"}
    assert probes(items, "StatefulSet", "shop") == {"HTTPS"}
    assert "scheme" not in named(items, "PodMonitor", "shop-relay")["spec"]["podMetricsEndpoints"][0]


@pytest.mark.parametrize(("address", "node", "relay"), [
    ("0.0.0.0", "0.0.0.0:8700", "0.0.0.0"), ("[::]", "[::]:8700", "::"), ("::", "[::]:8700", "::"),
])
def test_nodes_and_relays_listen_where_the_values_say(address, node, relay):
    items = render({**TLS, "listenAddress": address, "relay": RELAY})
    assert settings_of(items)["api"]["listen"] == node
    assert settings_of(items)["log"]["peer_listen"] == node.replace("8700", "8701")
    assert settings_of(items, "shop-relay", "relay.yaml")["http"]["address"] == relay


def test_prometheus_shows_the_viewers_token():
    items = render({**TLS, **WATCHED, "access": {"existingSecret": "callers", "viewerTokenSecret": "viewer"}})
    endpoint = named(items, "ServiceMonitor")["spec"]["endpoints"][0]
    assert endpoint["authorization"] == {"credentials": {"name": "viewer", "key": "token"}}


def test_monitors_take_what_a_platform_adds():
    more = {"scrapeTimeout": "5s", "tlsConfig": {"insecureSkipVerify": True}}
    items = render({**TLS, "metrics": {"serviceMonitor": {"enabled": True, "endpoint": more}}})
    endpoint = named(items, "ServiceMonitor")["spec"]["endpoints"][0]
    assert endpoint["scrapeTimeout"] == "5s"
    assert endpoint["tlsConfig"]["insecureSkipVerify"] is True
    assert endpoint["tlsConfig"]["serverName"] == "shop.shop.svc"


def test_a_network_policy_can_be_extended():
    mesh = {"ports": [{"port": 15008}]}
    database = {"to": [{"ipBlock": {"cidr": "10.0.0.0/8"}}], "ports": [{"port": 5432}]}
    clients = [{"podSelector": {"matchLabels": {"app": "prometheus"}}}]
    items = render({**TLS, "relay": RELAY, "networkPolicy": {"extraIngress": [mesh], "egress": [database], "relayClients": clients}})
    assert mesh in named(items, "NetworkPolicy")["spec"]["ingress"]
    assert mesh in named(items, "NetworkPolicy", "shop-relay")["spec"]["ingress"]
    assert {"from": clients, "ports": [{"port": "http"}]} in named(items, "NetworkPolicy", "shop-relay")["spec"]["ingress"]
    assert database in named(items, "NetworkPolicy", "shop-egress")["spec"]["egress"]
    nodes = named(items, "NetworkPolicy", "shop-kubernetes")["spec"]
    assert nodes["podSelector"]["matchLabels"]["app.kubernetes.io/component"] == "coordinator"
    assert {port["port"] for port in nodes["egress"][0]["ports"]} == {443, 6443}


def test_only_the_nodes_reach_the_peer_port_unless_the_values_add_a_rule():
    items = render({**TLS, "relay": RELAY})
    assert len(of_kind(items, "NetworkPolicy")) == 1
    rules = named(items, "NetworkPolicy")["spec"]["ingress"]
    assert [rule for rule in rules if {"port": "peer"} in rule["ports"]] == [rules[0]]
    assert rules[0]["from"][0]["podSelector"]["matchLabels"]["app.kubernetes.io/component"] == "coordinator"


def test_a_gateway_leads_to_the_service():
    gateway = {"name": "public", "namespace": "gateways"}
    route = {"enabled": True, "parentRefs": [gateway], "hostnames": ["transactions.example.com"], "caConfigMap": "authority"}
    items = render({**TLS, "httpRoute": route})
    spec = named(items, "HTTPRoute")["spec"]
    assert spec["parentRefs"] == [gateway]
    assert spec["rules"][0]["backendRefs"] == [{"name": "shop", "port": 8700}]
    assert int(spec["rules"][0]["timeouts"]["request"].removesuffix("s")) > 60  # api.max_wait
    assert named(items, "BackendTLSPolicy")["spec"]["validation"]["hostname"] == "shop.shop.svc"
    plain = render({"acceptUnencryptedTraffic": True, "httpRoute": route})
    assert not of_kind(plain, "BackendTLSPolicy")


def test_a_pod_that_stops_has_time_to_drain():
    items = render({**TLS, "drainNotice": "45s", "config": {"node": {"drain_deadline": "1m"}}})
    assert named(items, "StatefulSet")["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] > 105


def test_further_objects_may_use_the_names_of_the_release():
    items = render({**TLS, "extraObjects": [{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "{{ .Release.Name }}-more"}}]})
    assert named(items, "ConfigMap", "shop-more")


HOSTS = [f"{name}.shop.svc" for name in ("shop", "shop-1", "shop-2", "shop-3", "shop-4", "shop-5")]
ISSUED = {"issuerRef": {"name": "company"}, "clusterDomain": ""}


@pytest.mark.parametrize(("values", "names"), [
    ({"tls": ISSUED, "relay": RELAY}, HOSTS),
    ({"tls": {"issuerRef": ISSUED["issuerRef"]}}, [*HOSTS, *(f"{host}.cluster.local" for host in HOSTS)]),
    ({"tls": ISSUED, "relay": {**RELAY, "tls": True}}, HOSTS),
    ({"tls": {**ISSUED, "wildcard": True, "clusterDomain": "north"}}, ["*.shop.svc", "*.shop.svc.north"]),
])
def test_the_certificate_names_only_the_hosts_that_use_it(values, names):
    assert set(named(render(values | OPEN), "Certificate", "shop")["spec"]["dnsNames"]) == {*names, "localhost"}


@pytest.mark.parametrize(("tls", "own", "secret"), [(ISSUED, "", "shop-relay-certificates"), (TLS["tls"], "its-own", "its-own")])
def test_a_relay_does_not_get_the_nodes_key(tls, own, secret):
    items = render({**OPEN, "tls": tls, "relay": {**RELAY, "tls": True, "tlsSecret": own}})
    volumes = named(items, "Deployment", "shop-relay")["spec"]["template"]["spec"]["volumes"]
    assert [volume["secret"]["secretName"] for volume in volumes if "secret" in volume] == [secret]
    issued = [one["spec"] for one in of_kind(items, "Certificate") if one["spec"]["secretName"] == secret]
    assert [(one["dnsNames"][0], one["usages"]) for one in issued] == ([] if own else [("shop-relay.shop.svc", ["server auth"])])


def test_a_wildcard_of_an_earlier_chart_stays_until_the_values_end_it(cluster):
    issued = {"name": "shop-certificates", "annotations": {"cert-manager.io/alt-names": "*.shop.svc,localhost"}}
    cluster.hold([{"apiVersion": "v1", "kind": "Secret", "metadata": issued}])
    for wish, names in (({}, ["*.shop.svc"]), ({"wildcard": False}, HOSTS)):
        assert named(cluster.upgrade({**OPEN, "tls": {**ISSUED, **wish}}), "Certificate")["spec"]["dnsNames"] == [*names, "localhost"]


def test_helm_test_asks_the_service_and_every_pod():
    """Behind the service alone, it could not see that pods belong to different groups."""
    command = named(render(TLS), "Pod", "shop-selftest")["spec"]["containers"][0]["command"]
    servers = [command[place + 1] for place, word in enumerate(command) if word == "--server"]
    assert servers == [f"https://{name}.shop.svc:8700" for name in ("shop", "shop-1", "shop-2", "shop-3")]


def test_changed_secrets_reach_running_nodes():
    """Kubernetes never updates a file that is mounted with subPath."""
    items = render({**TLS, "access": {"existingSecret": "callers", "groupSecret": "group"}})
    pod = named(items, "StatefulSet")["spec"]["template"]["spec"]
    secrets = {volume["name"] for volume in pod["volumes"] if "secret" in volume}
    assert len(secrets) == 3
    assert secrets <= {mount["name"] for mount in pod["containers"][0]["volumeMounts"] if "subPath" not in mount}
