"""The chart's values, their schema and what they refer to elsewhere in the tree."""

from __future__ import annotations

import os
import re
import subprocess
from pathlib import Path

import jsonschema
import pytest
import yaml

SOURCE = Path(os.environ["CONCORDAT_SOURCE_DIR"])
CHART = SOURCE / "helm/concordat"
SCHEMA = yaml.safe_load((CHART / "values.schema.json").read_text(encoding="utf-8"))
DEFAULTS = yaml.safe_load((CHART / "values.yaml").read_text(encoding="utf-8"))


def merged(over: dict, under: dict) -> dict:
    result = dict(under)
    for key, value in over.items():
        old = result.get(key)
        result[key] = merged(value, old) if isinstance(value, dict) and isinstance(old, dict) else value
    return result


def is_valid(values: dict) -> bool:
    return jsonschema.Draft7Validator(SCHEMA).is_valid(merged(values, DEFAULTS))


def test_schema_is_a_schema():
    jsonschema.Draft7Validator.check_schema(SCHEMA)


def test_default_values_are_valid():
    assert is_valid({})


@pytest.mark.parametrize("file", sorted(path.name for path in (CHART / "ci").glob("*.yaml")))
def test_example_values_are_valid(file):
    assert is_valid(yaml.safe_load((CHART / "ci" / file).read_text(encoding="utf-8")))


def names(schema: dict, path: str = "") -> set[str]:
    """Of all values that a schema names, with those around them."""
    found = set()
    for name, value in schema.get("properties", {}).items():
        found |= {path + name} | names(value, f"{path}{name}.")
    return found


def test_the_schema_names_every_value_and_no_other():
    """A value without a line in values.yaml is documented nowhere."""
    def given(values: dict, path: str = "") -> set[str]:
        found = {path + name for name in values}
        return found.union(*(given(value, f"{path}{name}.") for name, value in values.items() if isinstance(value, dict)))

    known = names(SCHEMA)
    open_ended = tuple(f"{name}." for name in known if not any(other.startswith(f"{name}.") for other in known))
    settings = {name for name in known if name.startswith("config.")}  # docs/reference/concordatd.yaml has them
    assert {name for name in given(DEFAULTS) if not name.startswith(open_ended)} == known - settings


@pytest.mark.parametrize("values", [
    pytest.param({"replicas": 2}, id="even number of replicas"),
    pytest.param({"backup": {"keep": 0}}, id="no backup is kept"),
    pytest.param({"relays": {"Orders": {}}}, id="relay whose name is no label"),
    pytest.param({"relays": {"orders": {"replica": 1}}}, id="unknown value of a relay"),
    pytest.param({"level": 7}, id="unknown level"),
    pytest.param({"replica": 3}, id="unknown value"),
    pytest.param({"config": {"node": {"id": 7}}}, id="node id by hand"),
    pytest.param({"config": {"log": {"fsync": False}}}, id="log without fsync"),
    pytest.param({"config": {"transaction": {}}}, id="unknown section"),
    pytest.param({"storage": {"size": "ten"}}, id="size without unit"),
    pytest.param({"terminationGracePeriodSeconds": 5}, id="grace below the drain deadline"),
    pytest.param({"ports": {"api": 80}}, id="privileged port"),
    pytest.param({"tls": {"phase": "plain"}}, id="unknown phase"),
    pytest.param({"resize": {"by": "hand"}}, id="unknown way to resize"),
    pytest.param({"podLabels": {"team": 7}}, id="label that is no text"),
    pytest.param({"relay": {"podSpec": {"containers": []}}}, id="containers by hand"),
    pytest.param({"jobs": {"replicas": 1}}, id="unknown value of jobs"),
])
def test_wrong_values_are_refused(values):
    assert not is_valid(values)


def test_every_section_of_the_configuration_can_be_set():
    """A new section of concordatd must reach the chart's schema."""
    sample = yaml.safe_load((SOURCE / "docs/reference/concordatd.yaml").read_text(encoding="utf-8"))
    assert set(SCHEMA["properties"]["config"]["properties"]) == set(sample)


@pytest.mark.parametrize("file", ["values.yaml", *(f"ci/{path.name}" for path in (CHART / "ci").glob("*.yaml"))])
def test_settings_in_values_exist(file):
    """A setting that concordatd does not know would keep it from starting."""
    sample = yaml.safe_load((SOURCE / "docs/reference/concordatd.yaml").read_text(encoding="utf-8"))
    values = yaml.safe_load((CHART / file).read_text(encoding="utf-8"))
    for section, settings in (values.get("config") or {}).items():
        assert set(settings) <= set(sample[section])


def test_alerts_use_documented_metrics():
    """An alert on a metric that does not exist never fires."""
    documented = set(re.findall(r"`(concordat_[a-z0-9_]+)", (SOURCE / "docs/reference/metrics.md").read_text(encoding="utf-8")))
    used = set(re.findall(
        r"\b(concordat_[a-z0-9_]+)\{\{", (CHART / "templates/monitoring.yaml").read_text(encoding="utf-8")))
    assert used
    assert used <= documented


def test_every_alert_is_by_group():
    """One Prometheus may watch several groups: a sum over all of them is 0 only when none works."""
    rules = yaml.safe_load((SOURCE / "docs/operating/alerts.yaml").read_text(encoding="utf-8"))
    expressions = [rule["expr"] for group in rules["groups"] for rule in group["rules"]]
    assert expressions
    for expression in expressions:
        assert "by (job, group" in expression
        assert not re.search(r"\b(sum|min|max|avg|count)\b(?! by \(job, group)", expression), expression


def test_every_alert_has_its_chapter():
    """Who is woken finds the place at once."""
    monitoring = (CHART / "templates/monitoring.yaml").read_text(encoding="utf-8")
    page = (SOURCE / "docs/operating/trouble.md").read_text(encoding="utf-8")
    chapters = {match.lower() for match in re.findall(r"^### (\w+)$", page, re.MULTILINE)}
    linked = set(re.findall(r"runbook_url: \{\{ \$runbook \}\}#(concordat\w+)", monitoring))
    assert linked
    assert linked == chapters


def test_the_table_of_values_is_current():
    printed = subprocess.run([SOURCE / "scripts/chart-values"], capture_output=True, text=True, check=True).stdout
    assert printed == (SOURCE / "docs/reference/chart.md").read_text(encoding="utf-8")


def test_grace_period_exceeds_the_drain_deadline():
    sample = yaml.safe_load((SOURCE / "docs/reference/concordatd.yaml").read_text(encoding="utf-8"))
    drain_seconds = int(re.fullmatch(r"(\d+)s", sample["node"]["drain_deadline"])[1])
    assert SCHEMA["properties"]["terminationGracePeriodSeconds"]["minimum"] > drain_seconds
    assert DEFAULTS["terminationGracePeriodSeconds"] > drain_seconds


@pytest.mark.parametrize("name", ["concordat", "shop"])
def test_chart_and_project_have_the_same_version(name):
    chart = yaml.safe_load((SOURCE / "helm" / name / "Chart.yaml").read_text(encoding="utf-8"))
    assert all(needed["version"] == chart["version"] for needed in chart.get("dependencies", []))
    project = re.search(r"^\s+VERSION (\S+)$", (SOURCE / "CMakeLists.txt").read_text(encoding="utf-8"), re.MULTILINE)
    assert chart["version"] == chart["appVersion"] == project[1]


def test_alerts_outside_kubernetes_are_those_of_the_chart():
    """Printed anew by scripts/alert-rules when the chart's change."""
    printed = subprocess.run([SOURCE / "scripts/alert-rules"], text=True, capture_output=True, check=True).stdout
    assert (SOURCE / "docs/operating/alerts.yaml").read_text(encoding="utf-8") == printed
    assert all(rule["expr"] for group in yaml.safe_load(printed)["groups"] for rule in group["rules"])
