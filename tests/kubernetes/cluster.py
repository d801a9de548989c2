"""A Kubernetes cluster as a platform team uses it: kubectl, helm, and a pod that orders while things change."""

from __future__ import annotations

import json
import os
import secrets
import subprocess
from base64 import b64decode
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from stack import wait_until

SOURCE = Path(__file__).resolve().parents[2]
CHART = SOURCE / "helm/concordat"
IMAGE = os.environ.get("CONCORDAT_IMAGE", "concordat:0.10.0")
PYTHON_IMAGE = os.environ.get("CONCORDAT_PYTHON_IMAGE", "python:3-slim")
RATE = float(os.environ.get("CONCORDAT_RATE", "100"))  # orders a second
LONGEST_SECONDS = 400

PATIENTLY = ("--wait", "--timeout", "8m")

# As platform teams have them: nothing runs as root, and every container says what it needs.
NAMESPACE = """
apiVersion: v1
kind: Namespace
metadata: {name: NAME, labels: {pod-security.kubernetes.io/enforce: restricted}}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: quota, namespace: NAME}
spec: {hard: {requests.cpu: "20", requests.memory: 20Gi, limits.cpu: "50", limits.memory: 50Gi}}
"""


def run(*command: str | Path, text: str = "", seconds: float = 300, codes: tuple[int, ...] = (0,)) -> str:
    done = subprocess.run([str(word) for word in command], input=text, capture_output=True, text=True, timeout=seconds,
                          check=False)
    if done.returncode not in codes:
        raise AssertionError(f"{' '.join(map(str, command))}\n{done.stdout}\n{done.stderr}")
    return done.stdout


@cache
def takes_back() -> tuple[str, ...]:
    """Helm 4 leaves a number that kubectl has set to kubectl unless it is told otherwise; Helm 3 knows no such thing."""
    return ("--force-conflicts",) if "--force-conflicts" in run("helm", "upgrade", "--help") else ()


def unique(name: str) -> str:
    """The last run's namespace may still be going away."""
    return f"{name}-{secrets.token_hex(2)}"


@dataclass(frozen=True)
class Release:
    """One installation of the chart in a namespace of its own, and the pod `customers` beside it (see shop.py)."""

    name: str
    has_certificates: bool = True
    certificates: str = "certificates"  # the Secret with the CA
    sends_tokens: bool = False

    @property
    def url(self) -> str:
        return f"{'https' if self.has_certificates else 'http'}://{self.name}.{self.name}.svc:8700"

    def kubectl(self, *words: str | Path, text: str = "", seconds: float = 300, codes: tuple[int, ...] = (0,)) -> str:
        return run("kubectl", "--namespace", self.name, *words, text=text, seconds=seconds, codes=codes)

    def read(self, *words: str) -> dict:
        return json.loads(self.kubectl("get", *words, "--output", "json"))

    def secret(self, name: str, key: str) -> str:
        return b64decode(self.read("secret", name)["data"][key]).decode()

    def helm(self, command: str, chart: Path, values: dict[str, object], *options: str, image: str = IMAGE) -> str:
        repository, _, tag = image.rpartition(":")
        both = {"image": {"repository": repository, "tag": tag}, **values}
        return run("helm", command, self.name, chart, "--namespace", self.name, "--values", "-", *options, text=json.dumps(both),
                   seconds=600)

    def install(self, chart: Path, values: dict[str, object], image: str = IMAGE) -> None:
        self.helm("install", chart, values, *PATIENTLY, image=image)

    def upgrade(self, values: dict[str, object]) -> None:
        self.helm("upgrade", CHART, values, *PATIENTLY, *takes_back())

    def roll_back(self, revision: int) -> None:
        run("helm", "rollback", self.name, str(revision), "--namespace", self.name, *PATIENTLY, *takes_back(), seconds=600)

    def scale(self, replicas: int) -> None:
        self.kubectl("scale", f"statefulset/{self.name}", f"--replicas={replicas}")

    def apply(self, values: dict[str, object]) -> None:
        """Without Helm's view of the cluster, as Argo CD does it."""
        self.kubectl("apply", "--server-side", "--force-conflicts", "--filename", "-",
                     text=self.helm("template", CHART, values, "--no-hooks"))

    def concordat(self, *words: str, codes: tuple[int, ...] = (0,)) -> str:
        """The operator's command, in a node's pod."""
        options = ["--ca", "/etc/concordat/tls/ca.crt"] if self.has_certificates else []
        token = self.secret(f"{self.name}-operator", "token") if self.sends_tokens else ""
        options += ["--token-file", "/dev/stdin"] if token else []
        return self.kubectl("exec", "--stdin", f"statefulset/{self.name}", "--", "/usr/bin/concordat", "--server", self.url,
                            *options, *words, text=token, codes=codes)

    def prepare(self, folder: Path) -> None:
        """The namespace, certificates, and the customers."""
        run("kubectl", "create", "--filename", "-", text=NAMESPACE.replace("NAME", self.name))
        if self.has_certificates:
            hosts = (self.name, *(f"{self.name}-{node}" for node in range(1, 6)))
            names = "".join(f"{host}.{self.name}.svc," for host in hosts) + "localhost"
            run(os.environ.get("CONCORDAT_COMMAND", "concordat"), "tls", "init", folder, "--host", names)
            certificate = next(path for path in folder.glob("*.pem") if path.name != "ca.pem")
            self.kubectl("create", "secret", "generic", "certificates", f"--from-file=tls.crt={certificate}",
                         f"--from-file=tls.key={certificate.with_suffix('.key')}", f"--from-file=ca.crt={folder / 'ca.pem'}")
        self.kubectl("create", "configmap", "customers", f"--from-file={Path(__file__).with_name('shop.py')}")
        manifest = Path(__file__).with_name("shop.yaml").read_text(encoding="utf-8").replace("PYTHON_IMAGE", PYTHON_IMAGE)
        self.kubectl("apply", "--filename", "-", text=manifest)
        self.kubectl("wait", "--for=condition=Ready", "pod/customers", "--timeout=180s")

    def serves(self) -> bool:
        """The service's address leads to the nodes, and they have a leader."""
        try:
            return bool(json.loads(self.concordat("--output", "json", "cluster", "status", codes=(0, 7)))["leader_id"])
        except (AssertionError, KeyError):
            return False

    def register_participants(self) -> None:
        wait_until(self.serves, "the group serves", 60)
        for name, port in (("orders", 9001), ("stock", 9002)):
            self.concordat("participant", "set", name, "--url", f"http://customers.{self.name}.svc:{port}")

    def order(self, name: str, seconds: float = 5, rate: float = RATE) -> dict:
        """Sends orders for so long, or until there is a file /tmp/NAME.stop, and returns what became of them."""
        options = [f"--authority={self.secret(self.certificates, 'ca.crt')}"] if self.has_certificates else []
        options += ["--token", self.secret(f"{self.name}-service-customers", "token")] if self.sends_tokens else []
        answer = self.kubectl("exec", "customers", "--", "python3", "/program/shop.py", "load", self.url, "--name", name,
                              "--seconds", str(seconds), "--rate", str(rate), *options, seconds=seconds + 300)
        report = json.loads(answer)
        print(f"\n{self.name}, {name}: {json.dumps(report)}")
        return report

    @contextmanager
    def orders(self, name: str) -> Iterator[dict]:
        """Sends orders while the block runs; the report is filled in when it ends."""
        with ThreadPoolExecutor(1) as pool:
            ordering = pool.submit(self.order, name, LONGEST_SECONDS)
            report: dict = {}
            try:
                wait_until(lambda: self.is_committed(f"{name}-1"), "orders are committed", 60)
                yield report
            finally:
                self.kubectl("exec", "customers", "--", "touch", f"/tmp/{name}.stop")
            report.update(ordering.result())

    def is_committed(self, xid: str) -> bool:
        try:
            return json.loads(self.concordat("--output", "json", "txn", "get", xid))["outcome"] == "committed"
        except (AssertionError, KeyError):
            return False

    def voters(self) -> list[int]:
        nodes = json.loads(self.concordat("--output", "json", "cluster", "status", codes=(0, 7)))["nodes"]
        return sorted(node["id"] for node in nodes if node.get("votes", True) and "trouble" not in node)

    def has(self, count: int) -> bool:
        """So many pods, and their nodes are the group."""
        pods = self.read("pods", "-l", "app.kubernetes.io/component=coordinator")["items"]
        try:
            return len(pods) == count and self.voters() == list(range(1, count + 1))
        except AssertionError:  # the pod that was asked has gone
            return False

    def remove(self) -> None:
        run("kubectl", "delete", "namespace", self.name, "--wait=false")
