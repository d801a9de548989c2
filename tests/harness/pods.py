"""A StatefulSet whose pods are processes of this machine, and as much of Kubernetes' API as they ask for.

    with Pods(5, folder) as pods:       # five nodes have an address
        pods.scale(3)                   # whoever changes the number: pods are started, or asked to stop
"""

from __future__ import annotations

import signal
from pathlib import Path

from stack import Cluster, Node
from stub import Stub

TOKEN = "token-of-the-pods"
SET = "/apis/apps/v1/namespaces/shop/statefulsets/nodes"
RECORD = "/api/v1/namespaces/shop/configmaps/nodes-cluster"
CLUSTER_ID = "concordat/cluster-id"


class Pods(Cluster):
    """Nodes 1 to `most`, of which as many run as there are replicas."""

    def __init__(self, most: int, folder: Path, settings: dict[str, str] | None = None) -> None:
        self.replicas = 0
        self.refusal = 0  # status with which the API server answers instead
        self.annotations = {"concordat/cluster-record": "nodes-cluster"}  # of the StatefulSet
        self.record: dict[str, str] | None = {}  # the annotations of that ConfigMap, unless it is missing
        self.server = Stub(self._answer, keep_alive=True).start()
        (folder / "token").write_text(f"{TOKEN}\n", encoding="utf-8")
        super().__init__(most, folder, {
            "kubernetes.stateful_set": "shop/nodes", "kubernetes.api": self.server.url,
            "kubernetes.credentials": str(folder), **(settings or {})})
        self.all = self.nodes
        self.nodes = []

    def scale(self, replicas: int) -> list[Node]:
        """Returns those that were asked to stop; they need not have ended."""
        goes = self.stop_beyond(replicas)
        self.nodes = self.all[:replicas]
        for node in self.nodes:
            if not node.is_running():
                node.start()
        return goes

    def stop_beyond(self, replicas: int) -> list[Node]:
        """Pods that should run and do not stay as they are."""
        self.replicas = replicas
        goes = [node for node in self.all[replicas:] if node.is_running()]
        for node in goes:
            node.send_signal(signal.SIGTERM)
        return goes

    def close(self) -> None:
        self.nodes = self.all
        super().close()
        self.server.close()

    def _answer(self, method: str, path: str, headers, body) -> tuple[int, dict]:
        is_allowed = (method, path) in (("GET", SET), ("GET", RECORD), ("PATCH", RECORD))
        if self.refusal or headers["Authorization"] != f"Bearer {TOKEN}" or not is_allowed:
            return self.refusal or 403, {"kind": "Status", "message": "refused"}
        if path == SET:
            return 200, {"kind": "StatefulSet", "metadata": {"name": "nodes", "annotations": self.annotations},
                         "spec": {"replicas": self.replicas, "ordinals": {"start": 1}}}
        if self.record is None:
            return 404, {"kind": "Status", "message": 'configmaps "nodes-cluster" not found'}
        if method == "PATCH" and headers["Content-Type"] == "application/merge-patch+json":
            self.record |= body["metadata"]["annotations"]
        return 200, {"kind": "ConfigMap", "metadata": {"name": "nodes-cluster", "annotations": self.record}}
