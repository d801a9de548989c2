"""As much of a Kubernetes API as helm asks while it renders an upgrade: which objects are there."""

from __future__ import annotations

import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import ClassVar

import yaml
from rendering import CHART, HELM, objects_in, render, run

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
            "/api": {"kind": "APIVersions", "versions": ["v1"]},
            "/apis": {"kind": "APIGroupList", "groups": [group(version) for version in KINDS if "/" in version]},
        }
        for version, kinds in KINDS.items():
            found = {"kind": "APIResourceList", "groupVersion": version, "resources": [resource(kind) for kind in kinds]}
            self.answers[self.path_of(version)] = found
        answers = self.answers

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            disable_nagle_algorithm = True  # Otherwise each lookup waits for a delayed acknowledgement.
            missing: ClassVar[dict] = {"kind": "Status", "status": "Failure", "reason": "NotFound", "code": 404}

            def do_GET(self) -> None:
                answer = answers.get(self.path.split("?")[0])
                body = json.dumps(answer or self.missing).encode()
                self.send_response(200 if answer else 404)
                self.send_header("Content-Type", "application/json")
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            def log_message(self, *_: object) -> None:
                """Tests tell what is wrong."""

        self.server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.thread = threading.Thread(target=self.server.serve_forever)
        self.thread.start()
        self.access = folder / "kubeconfig"
        self.access.write_text(yaml.safe_dump({
            "apiVersion": "v1", "kind": "Config", "current-context": "here",
            "clusters": [{"name": "here", "cluster": {"server": f"http://127.0.0.1:{self.server.server_port}"}}],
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
                folder = f"{self.path_of(item['apiVersion'])}/namespaces/shop/{resource(item['kind'])['name']}"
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

    def refusal(self, values: dict) -> str:
        try:
            self.upgrade(values)
        except AssertionError as error:
            return str(error)
        raise AssertionError(f"the chart takes {values}")

    def stop(self) -> None:
        self.server.shutdown()
        self.thread.join()
        self.server.server_close()
