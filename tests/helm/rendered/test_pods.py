"""Every pod that the chart makes can be shaped by values, and starts in a namespace with a quota and restricted pods."""

from __future__ import annotations

import pytest
from rendering import CHART, SHOP, of_kind, pods, render

TEAM = {"example.com/team": "money"}
EXTRAS = {
    "podLabels": {"own": "label"}, "podAnnotations": {"own": "annotation"}, "podSpec": {"runtimeClassName": "gvisor"},
    "priorityClassName": "own", "serviceAccountName": "own", "nodeSelector": {"own": "pool"},
    "tolerations": [{"key": "own", "operator": "Exists"}], "affinity": {"nodeAffinity": {}},
    "extraEnv": [{"name": "OWN", "value": "1"}], "extraEnvFrom": [{"secretRef": {"name": "own"}}],
    "extraVolumes": [{"name": "own", "secret": {"secretName": "own"}}],
    "extraVolumeMounts": [{"name": "own", "mountPath": "/own"}], "extraContainers": [{"name": "own", "image": "own"}],
    "resources": {"requests": {"cpu": "1", "memory": "1Gi"}, "limits": {"cpu": "1", "memory": "1Gi"}},
}
ALL = {
    "resize": {"by": "jobs"}, "acceptUnencryptedTraffic": True, "commonLabels": TEAM, "commonAnnotations": TEAM,
    "migrations": [{"name": "orders", "database": "dbname=orders", "existingSecret": "owner"}],
    "relay": {"enabled": True, "config": {"kafka": {"bootstrap_servers": "kafka:9092"}}},
}
KINDS = {"nodes": "StatefulSet", "relay": "Deployment", "jobs": "Job"}


def made(values: dict) -> dict[str, dict]:
    """An upgrade has them all: nodes, relays, the jobs for members and tables, and the test."""
    found = dict(pods(render(values, "--is-upgrade")))
    assert {name.split()[0] for name in found} == {"StatefulSet", "Deployment", "Job", "Pod"}
    assert len(found) == 7
    return found


@pytest.mark.parametrize("part", KINDS)
def test_each_kind_of_pod_can_be_shaped(part):
    """Jobs and `helm test` have their values in common."""
    values = {**ALL, **EXTRAS} if part == "nodes" else {**ALL, part: {**ALL.get(part, {}), **EXTRAS}}
    for name, pod in made(values).items():
        spec, main = pod["spec"], pod["spec"]["containers"][0]
        is_meant = name.split()[0] == KINDS[part] or (part == "jobs" and name.startswith("Pod "))
        seen = {
            "podLabels": pod["metadata"]["labels"].get("own") == "label",
            "podAnnotations": pod["metadata"].get("annotations", {}).get("own") == "annotation",
            "podSpec": spec.get("runtimeClassName") == "gvisor",
            "affinity": spec.get("affinity") == EXTRAS["affinity"],
            "extraEnv": EXTRAS["extraEnv"][0] in main.get("env", []),
            "extraEnvFrom": main.get("envFrom") == EXTRAS["extraEnvFrom"],
            "extraVolumes": EXTRAS["extraVolumes"][0] in spec.get("volumes", []),
            "extraVolumeMounts": EXTRAS["extraVolumeMounts"][0] in main.get("volumeMounts", []),
            "extraContainers": spec["containers"][1:] == EXTRAS["extraContainers"],
            "resources": main["resources"] == EXTRAS["resources"],
        }
        assert seen == dict.fromkeys(seen, is_meant), name
        for placement in ("priorityClassName", "serviceAccountName", "nodeSelector", "tolerations"):
            assert (spec.get(placement) == EXTRAS[placement]) == (is_meant or part == "nodes"), f"{name}: {placement}"


def test_labels_and_annotations_of_the_release_are_on_everything():
    items = render(ALL, "--is-upgrade")
    for metadata in [item["metadata"] for item in items] + [pod["metadata"] for pod in made(ALL).values()]:
        assert metadata["labels"].items() >= TEAM.items()
        assert metadata["annotations"].items() >= TEAM.items()


def test_labels_of_the_release_reach_nothing_that_never_changes():
    """A selector or a claim's template with them would refuse every upgrade that changes them."""
    for item in of_kind(render(ALL), "StatefulSet") + of_kind(render(ALL), "Deployment"):
        assert TEAM.keys().isdisjoint(item["spec"]["selector"]["matchLabels"])
        assert "labels" not in item["spec"].get("volumeClaimTemplates", [{"metadata": {}}])[0]["metadata"]


def test_values_cannot_take_a_pod_from_its_selector():
    stolen = {"app.kubernetes.io/component": "other", "app.kubernetes.io/instance": "other"}
    items = render({**ALL, "commonLabels": stolen, "podLabels": stolen})
    for item in of_kind(items, "StatefulSet") + of_kind(items, "Deployment"):
        assert item["spec"]["template"]["metadata"]["labels"].items() >= item["spec"]["selector"]["matchLabels"].items()


def test_a_quota_on_all_resources_admits_every_pod():
    """Nodes and relays have no limit of processor time unless the values give one; jobs do."""
    limited = {"limits": {"cpu": "1"}}
    for name, pod in made({**ALL, "resources": limited, "relay": {**ALL["relay"], "resources": limited}}).items():
        for container in pod["spec"]["containers"]:
            for part in ("requests", "limits"):
                assert set(container["resources"][part]) == {"cpu", "memory"}, f"{name}: {part}"


VOLUMES = {"configMap", "csi", "downwardAPI", "emptyDir", "ephemeral", "persistentVolumeClaim", "projected", "secret"}


@pytest.mark.parametrize("values", [ALL, CHART / "ci/everything.yaml", CHART / "ci/restore.yaml", {}], ids=["all", "everything", "restore", "shop"])
def test_pods_are_as_restricted_as_pod_security_wants(values):
    """The rules of the level `restricted`."""
    for name, pod in pods(render(values, "--is-upgrade", chart=CHART if values else SHOP)):
        spec = pod["spec"]
        assert spec["securityContext"]["runAsNonRoot"], name
        assert spec["securityContext"]["seccompProfile"]["type"] == "RuntimeDefault", name
        assert not any(spec.get(shared) for shared in ("hostNetwork", "hostPID", "hostIPC")), name
        assert all((set(volume) - {"name"}) <= VOLUMES for volume in spec.get("volumes", [])), name
        for container in spec["containers"] + spec.get("initContainers", []):
            security = container["securityContext"]
            assert security["allowPrivilegeEscalation"] is False, name
            assert security["capabilities"] == {"drop": ["ALL"]}, name


def test_the_platform_may_choose_the_user():
    for name, pod in made({**ALL, "podSecurityContext": {"runAsUser": None}}).items():
        assert pod["spec"]["securityContext"].get("runAsUser") is None, name
        assert pod["spec"]["securityContext"]["runAsNonRoot"] is True, name


def test_one_switch_omits_all_ids_in_a_wrapping_chart():
    """Helm 4 does not pass a null on to a subchart."""
    for name, pod in pods(render({"concordat": {"omitUserIds": True}}, chart=SHOP)):
        assert pod["spec"]["securityContext"].keys().isdisjoint({"runAsUser", "runAsGroup", "fsGroup"}), name


def test_the_pod_of_helm_test_stays_for_its_logs():
    assert made(ALL)["Pod shop-selftest"]["metadata"]["annotations"]["helm.sh/hook-delete-policy"] == "before-hook-creation"


def test_a_container_may_write_when_the_values_say_so():
    for name, pod in made({**ALL, "containerSecurityContext": {"readOnlyRootFilesystem": False}}).items():
        assert pod["spec"]["containers"][0]["securityContext"]["readOnlyRootFilesystem"] is False, name


def test_tables_are_not_made_before_the_objects_that_their_job_needs():
    """An ordinary job makes them, because Helm may wait for a relay before it runs the hook."""
    def hooks(values: dict, *options: str) -> dict[str, str]:
        jobs = [job["metadata"] for job in of_kind(render(values, *options), "Job")]
        return {job["annotations"].get("helm.sh/hook", ""): job["name"] for job in jobs if "schema" in job["name"]}

    own = {**ALL, "extraObjects": [{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "owner"}}]}
    assert set(hooks(ALL)) == {"pre-install,post-upgrade"}
    assert set(hooks(own)) == {"", "post-install,post-upgrade"}
    assert set(hooks(own, "--is-upgrade")) == {"", "post-install,post-upgrade"}
    assert set(hooks(ALL, "--is-upgrade")) == {"", "pre-install,post-upgrade"}
    assert hooks(own)[""] != hooks({**own, "image": {"tag": "0.10.1"}})[""]


def test_a_slow_node_or_relay_is_not_killed():
    found = dict(pods(render(ALL)))
    for name in ("StatefulSet shop", "Deployment shop-relay"):
        container = found[name]["spec"]["containers"][0]
        assert container["startupProbe"]["periodSeconds"] * container["startupProbe"]["failureThreshold"] >= 300
        assert container["livenessProbe"]["timeoutSeconds"] >= 5


def test_a_migration_grants_privileges_to_its_roles():
    grants = {"service": ["shop", "a $(b)"], "relay": "relay"}
    migration = {"name": "orders", "database": "dbname=orders", "existingSecret": "owner", "grants": grants}
    items = render({"acceptUnencryptedTraffic": True, "migrations": [migration]})
    (job,) = (pod for name, pod in pods(items) if name.startswith("Job shop-schema-orders"))
    assert job["spec"]["containers"][0]["command"][-6:] == [
        "--grant", "relay=relay", "--grant", "service=shop", "--grant", "service=a $$(b)"]
