"""As much of a Kubernetes API as helm asks while it renders an upgrade, and as the job for credentials uses."""

from __future__ import annotations

import os
from pathlib import Path

import yaml
from rendering import CHART, HELM, named, objects_in, of_kind, render, run
from stub import Stub

CONCORDAT = Path(os.environ["CONCORDAT_BUILD_DIR"]) / "bin/concordat"
KINDS = {
    "v1": ("Service", "ConfigMap", "Pod", "ServiceAccount", "PersistentVolumeClaim", "Secret"),
    "apps/v1": ("StatefulSet", "Deployment"),
    "batch/v1": ("Job", "CronJob"),
    "networking.k8s.io/v1": ("NetworkPolicy", "Ingress"),
    "rbac.authorization.k8s.io/v1": ("Role", "RoleBinding"),
    "policy/v1": ("PodDisruptionBudget",),
    "monitoring.coreos.com/v1": ("ServiceMonitor", "PodMonitor", "PrometheusRule"),
}
PLURALS = {"NetworkPolicy": "networkpolicies", "Ingress": "ingresses"}


def resource(kind: str) -> dict:
    return {"name": PLURALS.get(kind, kind.lower() + "s"), "namespaced": True, "kind": kind, "verbs": ["get", "list"]}


def group(version: str) -> dict:
    names = {"groupVersion": version, "version": version.split("/")[1]}
    return {"name": version.split("/")[0], "versions": [names], "preferredVersion": names}


class Cluster:
    """Holds the objects of a release that runs."""

    def __init__(self, folder: Path) -> None:
        self.answers: dict[str, dict] = {
            "/version": {"major": "1", "minor": "34", "gitVersion": "v1.34.0"},
            "/api/v1/namespaces/shop/secrets": {"apiVersion": "v1", "kind": "SecretList", "items": []},
            "/api": {"kind": "APIVersions", "versions": ["v1"]},
            "/apis": {"kind": "APIGroupList", "groups": [group(version) for version in KINDS if "/" in version]},
        }
        for version, kinds in KINDS.items():
            found = {"kind": "APIResourceList", "groupVersion": version, "resources": [resource(kind) for kind in kinds]}
            self.answers[self.path_of(version)] = found
        self.granted: list[str] = []  # the paths that the job may use
        self.granted_by_teams: list[str] = []
        self.before_write = lambda _path: None
        self.server = Stub(self._answer, keep_alive=True).start()
        self.access = folder / "kubeconfig"
        self.access.write_text(yaml.safe_dump({
            "apiVersion": "v1", "kind": "Config", "current-context": "here",
            "clusters": [{"name": "here", "cluster": {"server": self.server.url}}],
            "contexts": [{"name": "here", "context": {"cluster": "here", "user": "tester"}}],
            "users": [{"name": "tester", "user": {}}]}), encoding="utf-8")
        self.access.chmod(0o600)

    @staticmethod
    def path_of(version: str) -> str:
        return f"/apis/{version}" if "/" in version else f"/api/{version}"

    def install(self, values: Path | dict, chart: Path = CHART) -> None:
        """What the chart makes of the values is there, and every pod is ready."""
        self.hold(render(values, chart=chart))

    def hold(self, items: list[dict]) -> None:
        """These objects are there, and every pod is ready."""
        for item in items:
            if item["kind"] == "StatefulSet":
                item["status"] = dict.fromkeys(("readyReplicas", "updatedReplicas"), item["spec"]["replicas"])
            if item["apiVersion"] in KINDS:
                namespace = item["metadata"].setdefault("namespace", "shop")
                item["metadata"].setdefault("resourceVersion", "2")
                folder = f"{self.path_of(item['apiVersion'])}/namespaces/{namespace}/{resource(item['kind'])['name']}"
                self.answers[f"{folder}/{item['metadata']['name']}"] = item

    def lose(self, *ordinals: int) -> None:
        """These pods are not ready, and the others are."""
        stateful_set = self.answers["/apis/apps/v1/namespaces/shop/statefulsets/shop"]
        replicas = stateful_set["spec"]["replicas"]
        stateful_set["status"]["readyReplicas"] = replicas - len(ordinals)
        for ordinal in range(1, replicas + 1):
            self.answers[f"/api/v1/namespaces/shop/pods/shop-{ordinal}"] = {
                "apiVersion": "v1", "kind": "Pod", "metadata": {"name": f"shop-{ordinal}"},
                "status": {"conditions": [{"type": "Ready", "status": str(ordinal not in ordinals)}]}}

    def upgrade(self, values: dict, chart: Path = CHART) -> list[dict]:
        """The objects of an upgrade, rendered in the sight of those that are there."""
        text = run(HELM, "template", "shop", chart, "--namespace", "shop", "--is-upgrade", "--dry-run=server",
                   "--disable-openapi-validation", "--values", "-", text=yaml.safe_dump(values), KUBECONFIG=str(self.access))
        return objects_in(text)

    def sync(self, values: dict) -> list[dict]:
        """Renders without the cluster, and runs the job for credentials. Returns the objects and the job's Secrets."""
        items = render(values)
        (job,) = (job for job in of_kind(items, "Job") if "credentials" in job["metadata"]["name"])
        (rule,) = named(items, "Role", "shop-credentials")["rules"]
        self.granted = [f"/api/v1/namespaces/shop/secrets/{name}" for name in rule["resourceNames"]] + self.granted_by_teams
        pod = job["spec"]["template"]["spec"]
        for container in pod.get("initContainers", []) + pod["containers"]:
            self.run_container(container)
        return items + [self.answers[path] for path in self.granted if path in self.answers]

    def run_container(self, container: dict) -> None:
        arguments = container["command"][-2:] + container["args"]
        run(CONCORDAT, "--server", self.server.url, *(word.replace("$$", "$") for word in arguments))

    def _answer(self, method: str, target: str, headers, body: dict) -> tuple[int, dict]:
        path = target.split("?")[0]
        if "Helm" not in headers.get("User-Agent", "") and path not in self.granted:
            return 403, {"kind": "Status", "reason": "Forbidden", "message": "forbidden"}
        if method == "PATCH":
            assert headers["Content-Type"] == "application/apply-patch+yaml"
            self.before_write(path)
            stored = self.answers.get(path, body)["metadata"]["resourceVersion"]
            if body["metadata"]["resourceVersion"] != stored:
                return 409, {"kind": "Status", "reason": "Conflict", "message": "the object has been modified"}
            body["metadata"] |= {"resourceVersion": str(int(stored) + 1), "namespace": path.split("/")[4]}
            self.answers[path] = body
        missing = {"kind": "Status", "status": "Failure", "reason": "NotFound", "code": 404}
        return (200, self.answers[path]) if path in self.answers else (404, missing)

    def refusal(self, values: dict, deploy=None) -> str:
        try:
            (deploy or self.upgrade)(values)
        except AssertionError as error:
            return str(error)
        raise AssertionError(f"the chart takes {values}")

    def close(self) -> None:
        self.server.close()
