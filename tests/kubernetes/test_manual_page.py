"""Follows docs/operating/kubernetes.md on a cluster: installation, callers, a command from outside, and an upgrade.

The tests continue with one release, in their order. test_shop_recovery.py follows the restore.
"""

import os
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import manual
import pytest
from cluster import CHART, IMAGE, run, unique
from stack import free_ports

PAGE = "docs/operating/kubernetes.md"


class Terminal:
    """A shell with a folder and a kubeconfig of its own, because the page changes the current namespace."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.namespace = folder, unique("shop")
        (folder / "kubeconfig").write_text(run("kubectl", "config", "view", "--flatten", "--minify"), encoding="utf-8")

    def type(self, script: str) -> subprocess.CompletedProcess[str]:
        """Runs commands of the page with this test's namespace, image and chart. Ends its background jobs."""
        repository, _, tag = IMAGE.rpartition(":")
        script = script.replace("namespace shop", f"namespace {self.namespace}")
        script = script.replace(".shop.svc", f".{self.namespace}.svc").replace("helm/concordat", f"'{CHART}'")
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


@pytest.fixture(scope="module")
def terminal(tmp_path_factory) -> Iterator[Terminal]:
    made = Terminal(tmp_path_factory.mktemp("terminal"))
    yield made
    run("kubectl", "delete", "namespace", made.namespace, "--wait=false", "--ignore-not-found")


def test_the_installation_passes_its_test(terminal):
    assert "Phase:          Succeeded" in terminal.follow(manual.block(PAGE, "helm install"))


def test_an_upgrade_takes_the_secrets_of_the_callers(terminal):
    terminal.follow(manual.block(PAGE, "access token"))
    secrets = "access.existingSecret=callers,access.operatorTokenSecret=operator,access.viewerTokenSecret=viewer"
    terminal.follow(f"{manual.block(PAGE, 'image.tag=').strip()} --set {secrets}")
    assert "Phase:          Succeeded" in terminal.follow("helm test shop")


def test_a_command_from_outside_needs_its_token(terminal):
    [port] = free_ports(1)
    forward = manual.block(PAGE, "kubectl port-forward").strip().replace("8700", f"{port}:8700")
    opening = f"{forward} > forward.log &\nuntil grep -qs Forwarding forward.log; do kill -0 $!; sleep 0.1; done\n"
    status = manual.block(PAGE, "cluster status").replace("8700", str(port))
    assert "leader" in terminal.follow(opening + status)
    refused = terminal.type("rm forward.log\n" + opening + status.replace("--token-file operator.token", ""))
    assert refused.returncode != 0
    assert "unauthenticated" in refused.stderr
