"""Scheduled backups, the restore, and a group that pauses."""

from __future__ import annotations

import manual
import pytest
import yaml
from rendering import CHART, named, of_kind, pods, render, run

PLAIN = {"acceptUnencryptedTraffic": True}
BACKUP = {**PLAIN, "backup": {"enabled": True}}
RESTORE = {**BACKUP, "restore": {"file": "shop-latest.state"}}
WAYS = ["nodes", "jobs"]


def backup_pod(items: list[dict]) -> dict:
    return dict(pods(items))["CronJob shop-backup"]["spec"]


def restore_job(items: list[dict]) -> dict:
    return next(job for job in of_kind(items, "Job") if "restore" in job["metadata"]["name"])


def claims_of(pod: dict) -> set[str]:
    return {
        volume["persistentVolumeClaim"]["claimName"]
        for volume in pod.get("volumes", [])
        if "persistentVolumeClaim" in volume
    }


def claim(name: str) -> dict:
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name}}


def test_a_backup_has_the_authority_and_the_token():
    pod = backup_pod(render(CHART / "ci/everything.yaml"))
    save = (pod.get("initContainers") or pod["containers"])[0]
    secrets = {volume["name"]: volume["secret"]["secretName"] for volume in pod["volumes"] if "secret" in volume}
    folders = {mount["mountPath"]: secrets.get(mount["name"]) for mount in save["volumeMounts"]}
    files = {
        flag: save["command"][save["command"].index(flag) + 1].rpartition("/") for flag in ("--ca", "--token-file")
    }
    assert [(folders[folder], key) for folder, _, key in files.values()] == [
        ("shop-certificates", "ca.crt"),
        ("operator", "token"),
    ]


def test_sidecars_start_before_a_backup_and_other_containers_after_it():
    jobs = {"podSpec": {"initContainers": [{"name": "proxy"}]}, "extraContainers": [{"name": "upload"}]}
    pod = backup_pod(render({**BACKUP, "jobs": jobs}))
    assert [container["name"] for container in pod["initContainers"]] == ["proxy", "save"]
    assert [container["name"] for container in pod["containers"]] == ["upload"]


def test_containers_for_backups_run_only_there_and_only_ours_gets_the_token():
    values = yaml.safe_load(manual.block("docs/operating/kubernetes-operations.md", "extraContainers"))
    values["backup"]["enabled"] = True
    access = {"existingSecret": "callers", "operatorTokenSecret": "operator"}
    items = render({**PLAIN, **values, "access": access, "jobs": {"extraEnv": [{"name": "TZ", "value": "UTC"}]}})
    assert [name for name, pod in pods(items) if "upload" in yaml.safe_dump(pod)] == ["CronJob shop-backup"]
    [save], (upload, point) = backup_pod(items)["initContainers"], backup_pod(items)["containers"]
    assert [mount["mountPath"] for mount in upload["volumeMounts"]] == ["/backups"]
    assert "command" not in upload and upload["securityContext"] == save["securityContext"]
    assert [point[part] for part in ("image", "command", "volumeMounts")] == [
        save[part] for part in ("image", "command", "volumeMounts")
    ]
    assert point["args"][0] == "restore-point" and point["args"][point["args"].index("--keep") + 1] == "24"
    assert [variable["name"] for variable in point["env"]] == ["TZ", "ORDERS"]


def test_the_command_prunes():
    [save] = backup_pod(render(BACKUP))["containers"]
    assert save["args"] == ["cluster", "save", "/backups/shop-latest.state", "--keep", "24"]


def test_backups_outlive_the_release():
    assert (
        named(render(BACKUP), "PersistentVolumeClaim", "shop-backups")["metadata"]["annotations"][
            "helm.sh/resource-policy"
        ]
        == "keep"
    )
    own = render({**PLAIN, "backup": {"enabled": True, "existingClaim": "own"}})
    assert not of_kind(own, "PersistentVolumeClaim")
    assert claims_of(backup_pod(own)) == {"own"}


@pytest.mark.parametrize("values", [BACKUP, RESTORE], ids=["backup", "restore"])
def test_every_claim_is_used_at_once(values):
    """`helm --wait` waits for a claim that binds only with its first pod, and runs no hook meanwhile."""
    items = render(values)
    jobs = [job for job in of_kind(items, "Job") if "helm.sh/hook" not in job["metadata"].get("annotations", {})]
    used = set().union(*(claims_of(pod["spec"]) for _, pod in pods(jobs)))
    assert {item["metadata"]["name"] for item in of_kind(items, "PersistentVolumeClaim")} == used != set()


def test_an_alert_tells_of_backups_that_fail(tmp_path):
    rule = named(render(CHART / "ci/everything.yaml"), "PrometheusRule", "shop-backup")
    (tmp_path / "rules.yaml").write_text(yaml.safe_dump(rule["spec"]), encoding="utf-8")

    def case(succeeded_at: int | None, alerts: int) -> dict:
        times = {"schedule": 1000, "successful": succeeded_at}
        series = [
            {
                "series": f'kube_cronjob_status_last_{name}_time{{namespace="shop",cronjob="shop-backup"}}',
                "values": f"{time}x40",
            }
            for name, time in times.items()
            if time
        ]
        count = {
            "expr": 'count(ALERTS{alertstate="firing"}) or vector(0)',
            "eval_time": "35m",
            "exp_samples": [{"labels": "{}", "value": alerts}],
        }
        return {"interval": "1m", "input_series": series, "promql_expr_test": [count]}

    tests = {"rule_files": ["rules.yaml"], "tests": [case(1005, 0), case(400, 1), case(None, 1)]}
    (tmp_path / "tests.yaml").write_text(yaml.safe_dump(tests), encoding="utf-8")
    assert "SUCCESS" in run("promtool", "test", "rules", tmp_path / "tests.yaml")


@pytest.mark.parametrize("by", WAYS)
@pytest.mark.parametrize("stop", [{"replicas": 0}, RESTORE], ids=["pause", "restore"])
def test_a_stopped_group_is_not_asked(stop, by):
    items = render({**BACKUP, **stop, "resize": {"by": by}}, "--is-upgrade")
    assert named(items, "StatefulSet")["spec"]["replicas"] == 0
    assert named(items, "CronJob", "shop-backup")["spec"]["suspend"] is True
    assert {pod["metadata"]["labels"]["app.kubernetes.io/component"] for _, pod in pods(items)} <= {
        "coordinator",
        "backup",
        "restore",
    }


def test_only_the_job_restores():
    """No restart of a node can repeat it, and no later upgrade, because nodes run only without the value."""
    assert (
        named(render(RESTORE), "StatefulSet")["spec"]["template"]
        == named(render(BACKUP), "StatefulSet")["spec"]["template"]
    )
    assert "--restore" not in yaml.safe_dump(render(BACKUP, "--is-upgrade"))
    assert restore_job(render(RESTORE)) == restore_job(render(RESTORE, "--is-upgrade"))
    assert "ttlSecondsAfterFinished" not in restore_job(render(RESTORE))["spec"]


def test_the_restored_volume_is_one_that_a_node_can_use():
    placement = {"nodeSelector": {"pool": "money"}, "affinity": {"nodeAffinity": {}}}
    items = render(
        {**RESTORE, **placement, "storage": {"storageClassName": "fast"}, "jobs": {"nodeSelector": {"pool": "jobs"}}}
    )
    made = named(items, "PersistentVolumeClaim", "data-shop-1")
    assert made["spec"] == named(items, "StatefulSet")["spec"]["volumeClaimTemplates"][0]["spec"]
    assert made["metadata"]["annotations"]["helm.sh/resource-policy"] == "keep"
    assert restore_job(items)["spec"]["template"]["spec"].items() >= placement.items()


def test_a_restore_is_refused_while_the_group_has_volumes(cluster):
    cluster.install(BACKUP)
    cluster.hold([claim("data-shop-1"), claim("data-shop-5")])
    assert "(data-shop-1 data-shop-5): remove restore.file. The chart's recover.sh" in cluster.refusal(RESTORE)


def test_a_rollback_to_a_restore_replaces_no_log_and_blocks_no_upgrade(cluster):
    cluster.install(RESTORE)
    cluster.hold([claim("data-shop-2")])
    assert "--replace" not in yaml.safe_dump(restore_job(render(RESTORE)))
    assert named(cluster.upgrade(BACKUP), "StatefulSet")["spec"]["replicas"] == 3


def test_nodes_start_only_after_the_restore(cluster):
    cluster.install(RESTORE)
    assert "has not restored the group" in cluster.refusal(BACKUP)
    corrected = cluster.upgrade({**RESTORE, "restore": {"file": "other.state"}})
    assert restore_job(corrected)["metadata"]["name"] != restore_job(render(RESTORE))["metadata"]["name"]
    cluster.hold([*corrected, {**restore_job(corrected), "status": {"succeeded": 1}}])
    assert named(cluster.upgrade(BACKUP), "StatefulSet")["spec"]["replicas"] == 3


def test_without_a_role_a_job_adds_the_other_nodes_after_a_restore(cluster):
    by_jobs = {"resize": {"by": "jobs"}}
    items = render({**RESTORE, **by_jobs})
    cluster.hold([*items, {**restore_job(items), "status": {"succeeded": 1}}])
    assert [job["metadata"]["name"] for job in of_kind(cluster.upgrade({**PLAIN, **by_jobs}), "Job")] == ["shop-grow-1"]


@pytest.mark.parametrize("by", WAYS)
def test_a_pause_ends_with_a_majority(cluster, by):
    """It changes no members, so it needs no operator's token."""
    values = {**PLAIN, "resize": {"by": by}, "access": {"existingSecret": "callers"}}
    cluster.install(values)
    for _ in range(2):
        cluster.hold(cluster.upgrade({**values, "replicas": 0}))
    assert named(cluster.upgrade(values), "StatefulSet")["spec"]["replicas"] == 3
    assert "set replicas to 3" in cluster.refusal({**PLAIN, "resize": {"by": by}, "replicas": 1})


def test_a_weak_group_can_pause(cluster):
    values = {**PLAIN, "resize": {"by": "jobs"}}
    cluster.install(values)
    cluster.lose(1)
    assert named(cluster.upgrade({**values, "replicas": 0}), "StatefulSet")["spec"]["replicas"] == 0
