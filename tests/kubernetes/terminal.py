"""Runs the commands of the manual's pages on Kubernetes."""

import json
import os
import re
import subprocess
from pathlib import Path

import manual
from cluster import CHART, IMAGE, run, unique
from stack import free_ports

PAGE = "docs/operating/kubernetes.md"
INSTALL = "helm install"
UPGRADE = "helm upgrade shop helm/concordat --reset-then-reuse-values --wait"


class Terminal:
    """A shell with a folder and a kubeconfig of its own, because the page changes the current namespace."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.namespace = folder, unique("shop")
        self.chart, self.image = CHART, IMAGE
        (folder / "kubeconfig").write_text(run("kubectl", "config", "view", "--flatten", "--minify"), encoding="utf-8")

    def type(self, script: str) -> subprocess.CompletedProcess[str]:
        """Runs commands of the page with this test's namespace, image and chart. Ends its background jobs."""
        repository, _, tag = self.image.rpartition(":")
        script = script.replace("namespace shop", f"namespace {self.namespace}")
        script = script.replace(".shop.svc", f".{self.namespace}.svc").replace("helm/concordat", f"'{self.chart}'")
        script = re.sub(r"\bteam\b", f"team-{self.namespace}", script)
        script = re.sub(r"image\.tag=\S+", f"image.tag={tag}", script)
        script = script.replace("REGISTRY/concordat", f"{repository},image.tag={tag}")
        return subprocess.run(
            ["bash", "-ec", f"trap 'jobs -p | xargs -r kill; wait' EXIT\n{script}"],
            cwd=self.folder,
            env=os.environ | {"KUBECONFIG": str(self.folder / "kubeconfig")},
            capture_output=True,
            text=True,
            timeout=700,
            check=False,
        )

    def follow(self, script: str) -> str:
        done = self.type(script)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def ask(self, script: str) -> subprocess.CompletedProcess[str]:
        """Runs commands while the page's port-forward is open."""
        [port] = free_ports(1)
        forward = manual.block(PAGE, "kubectl port-forward").strip().replace("8700", f"{port}:8700")
        opening = f"rm -f forward.log; {forward} > forward.log &\n"
        opening += "until grep -qs Forwarding forward.log; do kill -0 $!; sleep 0.1; done\n"
        return self.type(opening + script.replace("8700", str(port)))

    def credentials(self) -> dict[str, dict[str, str]]:
        found = json.loads(self.follow("kubectl get secrets --field-selector type=Opaque --output json"))["items"]
        return {item["metadata"]["name"]: item["data"] for item in found}

    def remove(self) -> None:
        run(
            "kubectl",
            "delete",
            "namespace",
            self.namespace,
            f"team-{self.namespace}",
            "--wait=false",
            "--ignore-not-found",
        )
