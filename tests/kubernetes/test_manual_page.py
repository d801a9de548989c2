"""Follows the two pages on Kubernetes on a cluster: both installations, a service, commands, and upgrades.

The tests continue with one release, in their order. test_shop_recovery.py follows the restore.
"""

import json
import os
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import manual
import pytest
from cluster import CHART, IMAGE, run, unique
from installed_shop import EXAMPLES_IMAGE
from stack import free_ports, wait_until

PAGE = "docs/operating/kubernetes.md"
OPERATIONS = "docs/operating/kubernetes-operations.md"
UPGRADE = "helm upgrade shop helm/concordat --reset-then-reuse-values --wait"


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
        run("kubectl", "delete", "namespace", self.namespace, "--wait=false", "--ignore-not-found")


@pytest.fixture(scope="module")
def terminal(tmp_path_factory) -> Iterator[Terminal]:
    made = Terminal(tmp_path_factory.mktemp("terminal"))
    yield made
    made.remove()


def check_with_a_service(terminal: Terminal) -> str:
    """Starts a service with the page's variables. Its database fails `helm test` until the values accept that."""
    variables = manual.block(PAGE, "SERVICE_LISTEN").replace("order", "inventory")
    pod = (
        Path(__file__).with_name("inventory.yaml").read_text(encoding="utf-8").replace("EXAMPLES_IMAGE", EXAMPLES_IMAGE)
    )
    (terminal.folder / "inventory.yaml").write_text(pod, encoding="utf-8")
    terminal.follow(f"echo '{variables}' > variables; kubectl create configmap inventory --from-env-file variables")
    terminal.follow(
        "kubectl create --filename inventory.yaml; kubectl wait --for=condition=Ready pod/inventory --timeout=3m"
    )
    wait_until(
        lambda: "no-standby" in terminal.follow("helm test shop || kubectl logs shop-check"),
        "the test finds no standby",
        120,
    )
    return terminal.follow(
        f"{UPGRADE} --set 'test.accept={{no-standby,no-archive,no-restore-point}}'; helm test shop --logs"
    )


def test_the_files_of_init_serve_nodes_and_services(tmp_path):
    terminal = Terminal(tmp_path)
    try:
        assert re.search(r"only-known-callers +holds", terminal.follow(manual.block(OPERATIONS, "access.initSecret")))
        assert "Participants: 1" in check_with_a_service(terminal)
    finally:
        terminal.remove()


def test_one_command_gives_an_installation_that_passes_the_check(terminal):
    assert re.search(r"only-known-callers +holds", terminal.follow(manual.block(PAGE, "access.generate")))


def test_a_service_works_with_its_generated_secret(terminal):
    assert "Participants: 1" in check_with_a_service(terminal)


def test_a_command_from_outside_needs_its_token(terminal):
    status = manual.block(PAGE, "cluster status")
    assert "leader" in terminal.ask(status).stdout
    refused = terminal.ask(status.replace("--token-file operator.token", ""))
    assert refused.returncode != 0
    assert "unauthenticated" in refused.stderr


def test_upgrades_add_a_service_and_nodes_and_keep_the_credentials(terminal):
    pods = "kubectl get pods shop-1 shop-2 shop-3 --output jsonpath='{.items[*].metadata.uid}'"
    before, old_pods = terminal.credentials(), terminal.follow(pods)
    terminal.follow(manual.block(PAGE, "access.services.payment"))
    terminal.follow(f"{manual.block(OPERATIONS, 'image.tag=').strip()} --set replicas=5")
    assert {name for name, data in terminal.credentials().items() if data != before.get(name)} == {
        "shop-callers",
        "shop-service-payment",
    }

    as_payment = manual.block(PAGE, "cluster status").replace("shop-operator", "shop-service-payment")
    as_payment = as_payment.replace("cluster status", "participant list")
    wait_until(lambda: "inventory" in terminal.ask(as_payment).stdout, "the nodes take the new token", 180)
    terminal.follow("helm test shop")
    assert terminal.follow(pods) == old_pods

    terminal.follow(f"{UPGRADE} --set access.services.payment=null")
    assert terminal.credentials() == before
