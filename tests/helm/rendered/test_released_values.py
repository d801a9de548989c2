"""Values of the last released chart give the same release as before, and Kubernetes takes what they change."""

from __future__ import annotations

import re
import subprocess
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

import needs
import pytest
import released
import yaml
from known_cluster import Cluster
from rendering import CHART, SOURCE, of_kind, render, run, settings_of

LAST = released.RELEASES[-1].commit
CHANGEABLE = {"replicas", "template", "updateStrategy", "persistentVolumeClaimRetentionPolicy", "minReadySeconds", "ordinals"}


def examples(chart: Path) -> dict[str, dict]:
    """Its defaults, and each file of values that came with it."""
    defaults = yaml.safe_load((chart / "values.yaml").read_text(encoding="utf-8"))
    own = {path.name: yaml.safe_load(path.read_text(encoding="utf-8")) for path in (chart / "ci").glob("*.yaml")}
    return {"values.yaml": {**defaults, "acceptUnencryptedTraffic": True}, **own}


@dataclass(frozen=True)
class Upgrade:
    """What the released chart made of these values, and what this one makes of them."""

    chart: Path
    values: dict
    before: list[dict]
    after: list[dict]


@pytest.fixture(scope="module")
def upgrades(tmp_path_factory) -> dict[str, Upgrade]:
    needs.history(LAST)
    folder = tmp_path_factory.mktemp("released")
    archive = subprocess.run(["git", "-C", SOURCE, "archive", LAST, "helm/concordat"], capture_output=True, check=True)
    subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)
    chart = folder / "helm/concordat"
    with closing(Cluster(folder)) as cluster:
        return {name: Upgrade(chart, values, render(values, chart=chart), cluster.upgrade(values))
                for name, values in examples(chart).items()}


def what_never_changes(items: list[dict]) -> dict[str, object]:
    """Kubernetes refuses an upgrade that touches these, or makes new objects beside the old ones."""
    found: dict[str, object] = {}
    for item in of_kind(items, "StatefulSet"):
        fixed = {name: value for name, value in item["spec"].items() if name not in CHANGEABLE}
        for claim in fixed["volumeClaimTemplates"]:
            claim.pop("apiVersion", None)  # Kubernetes adds both itself
            claim.pop("kind", None)
        found[item["metadata"]["name"]] = fixed
    for item in of_kind(items, "Deployment"):
        found[item["metadata"]["name"]] = item["spec"]["selector"]
    return found


def test_an_upgrade_with_old_values_changes_nothing_that_is_fixed(upgrades):
    for name, upgrade in upgrades.items():
        assert what_never_changes(upgrade.after) == what_never_changes(upgrade.before), name


def names(items: list[dict]) -> set[tuple[str, str]]:
    """Without the digest in a job's name, which changes with its pod, and so with every image."""
    return {(item["kind"], re.sub(r"-[0-9a-f]{8}$", "", item["metadata"]["name"])) for item in items}


def test_old_values_keep_every_object(upgrades):
    for name, upgrade in upgrades.items():
        missing = names(upgrade.before) - names(upgrade.after)
        if missing:  # only a job that the released chart, too, runs at the installation alone
            assert {kind for kind, _ in missing} == {"Job"}, name
            assert not missing & names(render(upgrade.values, "--is-upgrade", chart=upgrade.chart)), name


def test_old_values_keep_the_settings_of_nodes(upgrades):
    for name, upgrade in upgrades.items():
        if not of_kind(upgrade.before, "StatefulSet"):  # a release of relays alone
            assert not of_kind(upgrade.after, "StatefulSet"), name
            continue
        before, after = settings_of(upgrade.before), settings_of(upgrade.after)
        for section, settings in (upgrade.values.get("config") or {}).items():
            assert after[section].items() >= settings.items(), name
        assert after["node"]["cluster_name"] == before["node"]["cluster_name"]


@pytest.mark.parametrize("commit", released.since("0.3.0"), ids=released.VERSIONS.get)
@pytest.mark.sampled("commit", keep=4)
def test_values_that_are_reused_do_not_need_those_of_this_version(commit, tmp_path):
    """`helm upgrade --reuse-values` takes the old defaults in the place of the new ones. So a release can store those of any chart."""
    needs.history(commit)
    chart = tmp_path / "concordat"
    run("cp", "--recursive", CHART, chart)
    old = run("git", "-C", SOURCE, "show", f"{commit}:helm/concordat/values.yaml")
    (chart / "values.yaml").write_text(old, encoding="utf-8")
    for example in sorted((CHART / "ci").glob("*-nodes.yaml")):
        assert of_kind(render(example, "--is-upgrade", chart=chart), "StatefulSet")
