"""compose.yaml fits the programs, the Dockerfile and its page. campaign_compose.py runs it."""

import os
import re
import subprocess
from pathlib import Path

import pytest
import yaml
from needs import SOURCE

PROGRAMS = Path(os.environ["CONCORDAT_BUILD_DIR"]) / "bin"
TEXT = (SOURCE / "compose.yaml").read_text(encoding="utf-8")
COMPOSE = yaml.safe_load(re.sub(r"\$\{\w+:-(\d+)\}", r"\1", TEXT))  # with the defaults of its variables
SERVICES = COMPOSE["services"]
NODES = ("node1", "node2", "node3")


def run(program: str, *arguments: str, environment: dict[str, str]) -> str:
    command = [PROGRAMS / Path(program).name, *arguments]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.mark.parametrize("name", NODES)
def test_a_node_accepts_its_settings_and_is_a_member_under_its_name(name, tmp_path):
    settings = SERVICES[name]["environment"]
    run("concordatd", "--check-config", f"--set=node.data_directory={tmp_path}", environment=settings)
    member = f"{settings['CONCORDAT_NODE__ID']},{name}:8701,http://{name}:8700"
    assert member in settings["CONCORDAT_NODE__MEMBERS"].split(";")


def test_the_relay_accepts_its_settings():
    assert "kafka:9092" in run("concordat-relay", "--print-config", environment=SERVICES["relay"]["environment"])
    run("concordat-relay", "--check-config", environment=SERVICES["relay"]["environment"])


@pytest.mark.parametrize("name", ["order", "inventory", "shipping"])
def test_a_service_knows_its_variables_and_has_its_own_database(name):
    service = SERVICES[name]
    known = set(re.findall(r"SERVICE_\w+", run(*service["command"], "--help", environment={})))
    assert set(service["environment"]) <= known
    assert f"@{name}-db/" in service["environment"]["SERVICE_DATABASE"]


def test_each_of_our_images_has_this_version_is_built_once_and_is_never_pulled():
    dockerfile = (SOURCE / "Dockerfile").read_text(encoding="utf-8")
    version = re.search(r"^ARG VERSION=(\S+)", dockerfile, re.MULTILINE)[1]
    ours = [service for service in SERVICES.values() if service["image"].startswith("concordat")]
    built = [(service["image"], service["build"]) for service in ours if "build" in service]
    assert built == [
        (f"concordat:{version}", "."),
        (f"concordat-examples:{version}", {"context": ".", "target": "examples"}),
    ]
    assert {(service["image"], service["pull_policy"]) for service in ours} == {(one, "never") for one, _ in built}
    assert re.findall(r"^FROM scratch AS (\w+)", dockerfile, re.MULTILINE) == ["examples", "concordat"]


def test_ports_are_open_only_to_this_machine_and_the_page_names_them():
    published = [port.split(":") for service in SERVICES.values() for port in service.get("ports", ())]
    assert {address for address, *_ in published} == {"127.0.0.1"}
    page = (SOURCE / "docs/operating/compose.md").read_text(encoding="utf-8")
    assert sorted(re.findall(r"\| (\d{4}) \| `(\w+)` \|", page)) == sorted(
        {(port, variable) for variable, port in re.findall(r"\$\{(\w+):-(\d+)\}", TEXT)}
    )
    assert len({port for _, port, _ in published}) == len(published)


def test_everything_with_data_has_a_volume_of_its_own():
    volumes = {name: service["volumes"] for name, service in SERVICES.items() if "volumes" in service}
    assert set(volumes) == set(COMPOSE["volumes"]) == {*NODES, "order-db", "inventory-db", "shipping-db", "kafka"}
    assert [name for name, (volume,) in volumes.items() if not volume.startswith(f"{name}:/var/lib/")] == []


def test_no_start_depends_on_a_condition():
    """podman-compose ignores conditions, or waits for ever where no systemd runs the health checks."""
    assert [name for name, service in SERVICES.items() if isinstance(service.get("depends_on"), dict)] == []
