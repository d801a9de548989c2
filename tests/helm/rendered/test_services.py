"""The users' own services: the example values with a Deployment, and the monitors that scrape services."""

import kubernetes_validate
import manual
import pytest
import yaml
from rendering import CHART, NEWEST, SHOP, named, needed_secrets, of_kind, pods, render, run, secrets

PAGE = "docs/operating/kubernetes.md"


@pytest.fixture
def example(cluster) -> list[dict]:
    return cluster.upgrade(yaml.safe_load((CHART / "examples/order-service.yaml").read_text(encoding="utf-8")))


def test_the_example_is_valid_and_needs_only_what_the_manual_names(example: list[dict]) -> None:
    for kind in ("Deployment", "Service", "PodDisruptionBudget"):
        kubernetes_validate.validate(named(example, kind, "order"), NEWEST, strict=True)
    [container] = dict(pods(example))["Deployment order"]["spec"]["containers"]
    variables = {f"{variable['name']}={variable['value']}" for variable in container["env"]}
    assert variables > set(manual.block(PAGE, "SERVICE_LISTEN").split())
    own = {f"orders-{role}" for role in ("owner", "service", "relay", "backup")}
    assert needed_secrets(example) - set(secrets(example)) == own


def test_each_deployment_is_scraped_with_a_name_of_its_certificate(example: list[dict]) -> None:
    shop = render({"concordat": {"metrics": {"serviceMonitor": {"enabled": True}}}}, chart=SHOP)
    for items in (example, shop):
        monitors = [monitor["spec"] for monitor in of_kind(items, "PodMonitor")]
        for name, pod in pods(of_kind(items, "Deployment")):
            labels, [container] = pod["metadata"]["labels"].items(), pod["spec"]["containers"]
            [monitor] = [one for one in monitors if one["selector"]["matchLabels"].items() <= labels]
            [endpoint] = monitor["podMetricsEndpoints"]
            assert endpoint["port"] in [port["name"] for port in container["ports"]], name
            mounted = needed_secrets([{"kind": "Pod", "metadata": {"name": name}, "spec": pod["spec"]}])
            served = [data for secret, data in secrets(items).items() if secret in mounted and "tls.crt" in data]
            assert (endpoint.get("scheme") == "https") == bool(served), name
            for data in served:
                tls = endpoint["tlsConfig"]
                assert secrets(items)[tls["ca"]["secret"]["name"]]["ca.crt"] == data["ca.crt"]
                assert "does match" in run("openssl", "x509", "-checkhost", tls["serverName"], text=data["tls.crt"])


def test_monitors_and_alerts_reach_the_namespaces_of_the_services() -> None:
    stock = {"podLabels": {"app": "stock"}, "port": "http", "namespace": "depot", "endpoint": {"path": "/figures"}}
    on = {"enabled": True}
    metrics = {"serviceMonitor": on, "prometheusRule": on, "services": {"stock": stock, "removed": None}}
    items = render({"acceptUnencryptedTraffic": True, "metrics": metrics})
    [monitor] = of_kind(items, "PodMonitor")
    assert monitor["spec"]["namespaceSelector"] == {"matchNames": ["depot"]}
    assert monitor["spec"]["podMetricsEndpoints"] == [{"port": "http", "path": "/figures", "interval": "15s"}]
    rules = {rule["alert"]: rule["expr"] for rule in named(items, "PrometheusRule")["spec"]["groups"][0]["rules"]}
    for alert in ("BranchInDoubt", "CleanUpBehind", "ConsumerBlocked", "RecordsNotApplied"):
        assert '{namespace=~"shop|depot"}' in rules[f"Concordat{alert}"]
