"""What Helm makes of the chart, seen by those who read it: Kubernetes' schemas, concordatd, Prometheus."""

from __future__ import annotations

import json
import os
from pathlib import Path

import kubernetes_validate
import pytest
import yaml
from rendering import CHART, HELM, NEWEST, OLDEST, SOURCE, named, of_kind, pods, render, run, settings_of

PROGRAMS = Path(os.environ["CONCORDAT_BUILD_DIR"]) / "bin"
EXAMPLES = sorted(path.stem for path in (CHART / "ci").glob("*.yaml"))
# Their schemas are no part of Kubernetes.
FOREIGN = ("monitoring.coreos.com", "cert-manager.io", "gateway.networking.k8s.io")


@pytest.fixture(params=EXAMPLES)
def values(request) -> Path:
    return CHART / "ci" / f"{request.param}.yaml"


def test_lint_has_no_complaint(values):
    run(HELM, "lint", "--strict", CHART, "--values", values)


@pytest.mark.parametrize("version", [OLDEST, NEWEST])
@pytest.mark.parametrize("options", [(), ("--is-upgrade",)], ids=["install", "upgrade"])
@pytest.mark.sampled("version", "options")
def test_kubernetes_knows_every_member(values, version, options):
    items = render(values, *options, version=version)
    known = [item for item in items if not item["apiVersion"].startswith(FOREIGN)]
    assert list(pods(known))
    for item in known:
        kubernetes_validate.validate(item, version, strict=True)


@pytest.fixture(scope="module")
def mounted(tmp_path_factory) -> Path:
    """What a pod sees below /etc/concordat."""
    folder = tmp_path_factory.mktemp("mounted")
    made = folder / "made"
    run(PROGRAMS / "concordat", "tls", "init", made, "--host", "localhost")
    files = {"tls/tls.crt": made / "localhost.pem", "tls/tls.key": made / "localhost.key", "tls/ca.crt": made / "ca.pem"}
    texts = {"access/access": f"token viewer prometheus {'0' * 64}\n", "group/secret": "s" * 43, "secrets/password": "secret"}
    for name, text in {**{name: file.read_text(encoding="utf-8") for name, file in files.items()}, **texts}.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_text(text, encoding="utf-8")
    return folder


IN_A_POD = {"CONCORDAT_NODE__ID": "1", "KUBERNETES_SERVICE_HOST": "10.96.0.1", "KUBERNETES_SERVICE_PORT": "443"}


@pytest.mark.parametrize("phase", ["", "accept", "prefer", "require"])
def test_programs_take_their_settings(values, phase, mounted, tmp_path):
    given = yaml.safe_load(values.read_text(encoding="utf-8"))
    if phase:
        given["tls"] = {"existingSecret": "certificates", "phase": phase}
        given["acceptUnencryptedTraffic"] = phase != "require"
        given["relay"] = {"tlsSecret": "relay", **given.get("relay", {})}
        access = given.setdefault("access", {"existingSecret": "callers"} if phase == "require" else {"notYetRequired": True})
        access["generate"] = "services" in access
    for item in of_kind(render(given), "ConfigMap"):
        for name, text in item.get("data", {}).items():
            program = {"concordatd.yaml": "concordatd", "relay.yaml": "concordat-relay"}.get(name)
            if program:
                file = tmp_path / name
                file.write_text(text.replace("/etc/concordat", str(mounted)), encoding="utf-8")
                run(PROGRAMS / program, "--config", file, "--check-config", **IN_A_POD)


def test_the_job_of_a_recovery_works_without_the_keys_of_a_node(mounted, tmp_path):
    items = render(CHART / "ci/everything.yaml")
    job, claim = (settings_of(items, "shop-recovery", key) for key in ("job", "claim"))
    for item in (job, claim):
        kubernetes_validate.validate(item, OLDEST, strict=True)
    pod = job["spec"]["template"]["spec"]
    assert [volume["secret"]["items"] for volume in pod["volumes"] if "secret" in volume] == [[{"key": "ca.crt", "path": "ca.crt"}]]
    settings = named(items, "ConfigMap")["data"]["concordatd.yaml"].replace("/etc/concordat/tls/ca.crt", str(mounted / "tls/ca.crt"))
    (tmp_path / "concordatd.yaml").write_text(settings.replace("/etc/concordat", str(tmp_path)), encoding="utf-8")
    _, *words = (word.replace("/etc/concordat", str(tmp_path)) for word in pod["containers"][0]["command"])
    (tmp_path / "data").mkdir(exist_ok=True)
    assert "has no log" in run(PROGRAMS / "concordatd", *words, "--data", tmp_path / "data", "--set-aside", "any", **IN_A_POD)


def test_it_can_be_a_dependency(tmp_path):
    parent = tmp_path / "shop"
    (parent / "charts").mkdir(parents=True)
    (parent / "charts/concordat").symlink_to(CHART)
    (parent / "Chart.yaml").write_text(
        "apiVersion: v2\nname: shop\nversion: 1.0.0\ndependencies:\n  - {name: concordat, version: 0.10.0}\n", encoding="utf-8")
    values = parent / "values.yaml"
    values.write_text("global: {region: north}\nconcordat: {acceptUnencryptedTraffic: true, replicas: 1}\n", encoding="utf-8")
    assert of_kind(render(values, chart=parent), "StatefulSet")[0]["spec"]["replicas"] == 1


def test_claims_name_what_they_are():
    """Kubernetes adds both members itself, and tools that compare would see a difference for ever."""
    claim = named(render(CHART / "ci/three-nodes.yaml"), "StatefulSet")["spec"]["volumeClaimTemplates"][0]
    assert (claim["apiVersion"], claim["kind"]) == ("v1", "PersistentVolumeClaim")


def check_rules(groups: list[dict], folder: Path) -> None:
    file = folder / "rules.yaml"
    file.write_text(yaml.safe_dump({"groups": groups}), encoding="utf-8")
    run("promtool", "check", "rules", file)


def test_prometheus_understands_the_alerts_outside_kubernetes():
    run("promtool", "check", "rules", SOURCE / "docs/operating/alerts.yaml")


def test_alerts_tell_groups_apart():
    """One group that is well does not silence the alert of another."""
    run("promtool", "test", "rules", Path(__file__).parent / "alerts_of_two_groups.yaml")


def test_prometheus_understands_alerts_and_dashboards(tmp_path):
    items = render(CHART / "ci/everything.yaml")
    check_rules([group for rule in of_kind(items, "PrometheusRule") for group in rule["spec"]["groups"]], tmp_path)
    boards = [json.loads(text) for item in of_kind(items, "ConfigMap") for name, text in item.get("data", {}).items() if name.endswith(".json")]
    queries = [target["expr"].replace("$__rate_interval", "1m") for board in boards for panel in board["panels"] for target in panel["targets"]]
    assert len(boards) == 2
    check_rules([{"name": "queries", "rules": [{"record": f"query_{number}", "expr": query} for number, query in enumerate(queries)]}], tmp_path)
