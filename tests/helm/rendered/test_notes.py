"""What helm says after an installation or an upgrade: commands that work, and what is left to do."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest
import yaml
from rendering import CHART, named, render

TLS = {"tls": {"existingSecret": "certificates"}, "access": {"notYetRequired": True}}
CALLERS = {**TLS, "access": {"existingSecret": "callers"}}
SHOWN = """apiVersion: v1
kind: ConfigMap
metadata: {name: notes}
data: {notes: {{ tpl (.Files.Get "NOTES.txt") . | quote }}}
"""


@pytest.fixture
def chart(tmp_path) -> Path:
    """`helm template` keeps the notes to itself, so here an object has them."""
    copy = tmp_path / "concordat"
    shutil.copytree(CHART, copy)
    shutil.move(copy / "templates/NOTES.txt", copy / "NOTES.txt")
    (copy / "templates/notes.yaml").write_text(SHOWN, encoding="utf-8")
    return copy


def notes_of(items: list[dict]) -> str:
    return next(item["data"]["notes"] for item in items if item["metadata"]["name"] == "notes")


def test_the_restore_of_an_old_backup_has_a_way_out(chart):
    notes = notes_of(render({**TLS, "restore": {"file": "old.state"}}, chart=chart))
    assert "recover.sh --namespace shop --replicas 3 shop backup 1 old.state --accept-age" in notes


def test_without_callers_the_command_runs_in_a_pod(chart):
    notes = notes_of(render(TLS, chart=chart))
    assert "helm test shop --namespace shop" in notes
    command = next(line for line in notes.splitlines() if "cluster status" in line)
    assert "kubectl exec --namespace shop shop-1 -- /usr/bin/concordat --server https://localhost:8700 --ca /etc/" in command


def test_with_callers_the_command_shows_a_token(chart):
    """No pod has one."""
    notes = notes_of(render(CALLERS, chart=chart))
    command = next(line for line in notes.splitlines() if "cluster status" in line)
    assert command.split()[0] == "concordat"
    assert "--token-file TOKEN" in command
    assert "helm test shop" not in notes
    assert "access.operatorTokenSecret" in notes


@pytest.mark.parametrize("way", [
    {"ingress": {"enabled": True}},
    {"httpRoute": {"enabled": True, "parentRefs": [{"name": "public"}]}},
    {"service": {"type": "LoadBalancer"}},
    {"service": {"type": "NodePort"}},
])
def test_published_nodes_without_tokens_get_a_warning(chart, way):
    for values, is_open in ((TLS | way, True), (CALLERS | way, False), (TLS, False)):
        items = render(values, chart=chart)
        assert (f"WARNING: The nodes are published by {next(iter(way))}" in notes_of(items)) == is_open
        assert ("concordat/warning" in named(items, "StatefulSet")["metadata"]["annotations"]) == is_open


def test_monitors_without_a_token_are_told(chart):
    watched = {**CALLERS, "metrics": {"serviceMonitor": {"enabled": True}}}
    assert "access.viewerTokenSecret" in notes_of(render(watched, chart=chart))
    watched["access"] = {"existingSecret": "callers", "viewerTokenSecret": "viewer"}
    assert "access.viewerTokenSecret" not in notes_of(render(watched, chart=chart))


@pytest.mark.parametrize(("phase", "following"), [("accept", "prefer"), ("prefer", "require")])
def test_each_phase_names_the_next_one(chart, phase, following):
    values = {**CALLERS, "acceptUnencryptedTraffic": True, "tls": {"existingSecret": "certificates", "phase": phase}}
    assert f"tls.phase={following}" in notes_of(render(values, chart=chart))


@pytest.mark.parametrize(("size", "is_told"), [("20Gi", True), ("10Gi", False), ("10240Mi", False)])
def test_volumes_that_do_not_grow_by_themselves_are_told(cluster, chart, size, is_told):
    cluster.install({**TLS, "storage": {"size": "10Gi"}})
    notes = notes_of(cluster.upgrade({**TLS, "storage": {"size": size}}, chart))
    assert (f"storage.size is {size}, and new volumes still get 10Gi" in notes) == is_told


def test_revoked_services_are_named(cluster, chart):
    cluster.hold(cluster.upgrade({"access": {"services": {"order": "order.shop.svc", "stock": "stock.shop.svc"}}}))
    notes = notes_of(cluster.upgrade({"access": {"services": {"stock": "stock.shop.svc"}}}, chart))
    assert "has revoked the tokens of: order." in notes


def test_notes_are_text(chart):
    """Nothing of the template's own marks is left, and no line ends in blanks."""
    for example in sorted((CHART / "ci").glob("*.yaml")):
        notes = notes_of(render(yaml.safe_load(example.read_text(encoding="utf-8")), chart=chart))
        assert "{{" not in notes
        assert not [line for line in notes.splitlines() if line != line.rstrip()]
