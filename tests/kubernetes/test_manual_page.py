"""Follows the two pages on Kubernetes on a cluster: both installations, a service, commands, and upgrades.

The tests continue with one release, in their order. test_shop_recovery.py follows the restore.
"""

import re
from collections.abc import Iterator
from pathlib import Path

import manual
import pytest
from cluster import CHART, IMAGE
from installed_shop import EXAMPLES_IMAGE
from stack import wait_until
from terminal import PAGE, UPGRADE, Terminal

OPERATIONS = "docs/operating/kubernetes-operations.md"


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


def test_an_earlier_release_keeps_its_credentials_and_its_service(tmp_path, earlier):
    terminal = Terminal(tmp_path)
    terminal.chart, terminal.image = earlier
    try:
        terminal.follow(manual.block(PAGE, "access.generate"))
        check_with_a_service(terminal)
        before = terminal.credentials()
        terminal.chart, terminal.image = CHART, IMAGE
        terminal.follow(f"{UPGRADE} --set image.repository=REGISTRY/concordat")
        images = "kubectl get pods shop-1 shop-2 shop-3 --output jsonpath='{.items[*].spec.containers[0].image}'"
        assert terminal.follow(images).split() == [IMAGE] * 3
        assert terminal.credentials() == before
        assert "Participants: 1" in terminal.follow("helm test shop --logs")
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
