"""Follows the two pages on Kubernetes on a cluster: both installations, a service, commands, and upgrades.

The tests continue with one release, in their order. test_shop_recovery.py follows the restore.
"""

import re
from collections.abc import Iterator
from pathlib import Path

import manual
import pytest
from cluster import CHART, IMAGE, run
from installed_shop import EXAMPLES_IMAGE
from stack import wait_until
from terminal import INSTALL, PAGE, UPGRADE, Terminal

OPERATIONS = "docs/operating/kubernetes-operations.md"


@pytest.fixture(scope="module")
def terminal(tmp_path_factory) -> Iterator[Terminal]:
    made = Terminal(tmp_path_factory.mktemp("terminal"))
    yield made
    made.remove()


def start_service(terminal: Terminal, namespace: str = "shop") -> None:
    """Starts the inventory with the page's variables, and waits until it has registered."""
    variables = (
        manual.block(PAGE, "SERVICE_LISTEN").replace("order.shop", f"order.{namespace}").replace("order", "inventory")
    )
    pod = (
        Path(__file__).with_name("inventory.yaml").read_text(encoding="utf-8").replace("EXAMPLES_IMAGE", EXAMPLES_IMAGE)
    )
    (terminal.folder / "inventory.yaml").write_text(pod, encoding="utf-8")
    kubectl = f"kubectl --namespace {namespace}"
    terminal.follow(f"echo '{variables}' > variables; {kubectl} create configmap inventory --from-env-file variables")
    terminal.follow(f"{kubectl} create --filename inventory.yaml")
    terminal.follow(f"{kubectl} wait --for=condition=Ready pod/inventory --timeout=3m")


def check_with_a_service(terminal: Terminal) -> str:
    """The service's database fails `helm test` until the values accept that."""
    start_service(terminal)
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


@pytest.fixture
def own_terminal(tmp_path) -> Iterator[Terminal]:
    """With the namespace of another team."""
    made = Terminal(tmp_path)
    made.follow("kubectl create namespace team; kubectl config set-context --current --namespace shop")
    yield made
    made.remove()


def test_two_commands_serve_another_namespace_and_only_an_uninstall_forgets_the_cluster(own_terminal):
    terminal = own_terminal
    install = manual.block(PAGE, INSTALL).partition("\\\n")[0]
    terminal.follow(install)
    terminal.follow(manual.block(PAGE, "access.copyTo").replace("payment", "inventory"))
    start_service(terminal, "team")
    terminal.follow("kubectl delete --namespace team --filename inventory.yaml")

    record = "kubectl get configmap shop-cluster --output jsonpath='{..concordat/cluster-id}'"
    claims = "kubectl delete pvc data-shop-{1..3}"
    lost = terminal.follow(record)
    terminal.follow(f"{claims} --wait=false; kubectl delete pod shop-{{1..3}} --grace-period=1")
    wait_until(lambda: f"had the cluster {lost}" in terminal.type("kubectl logs shop-2").stdout, "the nodes wait", 180)
    terminal.follow(manual.block(OPERATIONS, "cluster-id-"))
    wait_until(lambda: terminal.follow(record) not in ("", lost), "an empty cluster begins")

    terminal.follow(f"helm uninstall shop --wait; {claims}")
    terminal.follow(install)
    # Name servers may still have the addresses of the old Services.
    wait_until(lambda: terminal.type("helm test shop").returncode == 0, "the new release passes its test")


def test_rendered_manifests_keep_their_credentials_and_their_cluster(own_terminal):
    terminal = own_terminal
    first = manual.block(OPERATIONS, "helm template")
    job = "--selector app.kubernetes.io/component=credentials"

    def apply(more: str) -> None:
        terminal.follow(first.partition("\n")[2].replace("--skip-tests", f"--skip-tests {more}"))

    terminal.follow(first)
    terminal.follow("kubectl label namespace shop pod-security.kubernetes.io/enforce=restricted")
    record = "kubectl get configmap shop-cluster --output jsonpath='{..concordat/cluster-id}'"
    before = terminal.credentials(), wait_until(lambda: terminal.follow(record), "the leader records its cluster")
    migration = "--set 'migrations[0].name=a,migrations[0].existingSecret=a,migrations[0].database=host=HOST'"
    for host in ("one", "two"):
        terminal.follow(f"kubectl delete job {job}")
        apply(migration.replace("HOST", host))
        terminal.follow(f"kubectl wait job {job} --for=condition=complete --timeout=2m")
        assert (terminal.credentials(), terminal.follow(record)) == before

    terminal.follow("kubectl label namespace shop pod-security.kubernetes.io/enforce-")
    apply("--set access.copyTo.inventory=team")
    logs = f"kubectl logs {job} --all-containers --tail 30"
    grant = wait_until(
        lambda: re.findall(r"^  (kubectl create .*)", terminal.type(logs).stdout, re.MULTILINE), "a hint"
    )
    for command in grant[:2]:
        run("kubectl", *command.split()[1:])
    copy = "kubectl get secret --namespace team shop-service-inventory"
    wait_until(lambda: terminal.type(copy).returncode == 0, "the job's next attempt copies the Secret", 180)
    assert terminal.credentials() == before[0]
    start_service(terminal)


def test_an_earlier_release_keeps_its_credentials_and_its_service(tmp_path, earlier):
    terminal = Terminal(tmp_path)
    terminal.chart, terminal.image = earlier
    try:
        terminal.follow(
            manual.block(PAGE, INSTALL).replace("--wait", "--wait --set access.generate=true,backup.enabled=true")
        )
        check_with_a_service(terminal)
        before = terminal.credentials()
        terminal.chart, terminal.image = CHART, IMAGE
        terminal.follow(f"{UPGRADE} --set image.repository=REGISTRY/concordat")
        images = "kubectl get pods shop-1 shop-2 shop-3 --output jsonpath='{.items[*].spec.containers[0].image}'"
        assert terminal.follow(images).split() == [IMAGE] * 3
        assert terminal.credentials() == before
        assert "Participants: 1" in terminal.follow("helm test shop --logs")
        terminal.follow("helm rollback shop --wait")
        assert terminal.credentials() == before
        assert "Participants: 1" in terminal.follow("helm test shop --logs")
    finally:
        terminal.remove()


def test_one_command_gives_an_installation_that_passes_the_check(terminal):
    assert re.search(r"only-known-callers +holds", terminal.follow(manual.block(PAGE, INSTALL)))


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
    terminal.follow("kubectl create namespace team")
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

    terminal.follow(f"{UPGRADE} --set access.services.payment=null,access.copyTo.payment=null")
    assert terminal.credentials() == before
    assert not terminal.follow("kubectl get secrets --namespace team --output name")
