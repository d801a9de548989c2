"""compose.yaml on a real engine, with the commands of its page.

CONCORDAT_COMPOSE names the command, such as podman-compose. Images that are missing are built or pulled.
"""

import json
import os
import re
import shlex
import shutil
import subprocess
import urllib.request

import manual
import pytest
import yaml
from needs import SOURCE
from ports import free_ports
from process_watch import poll

COMPOSE = os.environ.get("CONCORDAT_COMPOSE") or ("docker compose" if shutil.which("docker") else "podman compose")
FILE = (SOURCE / "compose.yaml").read_text(encoding="utf-8")
PAGE = (SOURCE / "docs/operating/compose.md").read_text(encoding="utf-8")
UP, PLACE_ORDER, SHOW_SHIPMENTS, TROUBLESHOOT, SINGLE_NODE = re.findall(r"```sh\n(.*?)\n```", PAGE, re.DOTALL)
SECONDS = 600


class Shop:
    """A project and ports of its own, so a shop that the user runs is left alone."""

    def __init__(self) -> None:
        self.defaults = dict(re.findall(r"\$\{(\w+):-(\d+)\}", FILE))
        self.ports = dict(zip(self.defaults, map(str, free_ports(len(self.defaults)))))

    def type(self, commands: str, check: bool = True) -> subprocess.CompletedProcess:
        if commands.startswith("curl"):  # inside a container the ports do not change
            for variable, port in self.ports.items():
                commands = commands.replace(f"127.0.0.1:{self.defaults[variable]}", f"127.0.0.1:{port}")
        commands = commands.replace("docker compose", f"{COMPOSE} -p concordat-campaign")
        done = subprocess.run(
            ["bash", "-ec", commands],
            cwd=SOURCE,
            env=os.environ | self.ports,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == 0 or not check, done.stdout + done.stderr
        return done

    def wait_until(self, condition, what: str) -> None:
        assert poll(condition, SECONDS, first_pause=2), f"{what}\n{self.type('docker compose logs --tail 20').stdout}"

    def up(self) -> None:
        self.type(f"{UP} --detach")
        console = f"http://127.0.0.1:{self.ports['NODE1_PORT']}/console/"
        self.wait_until(lambda: console in self.type("docker compose logs welcome").stdout, "no address is printed")
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(console, timeout=60) as page:
            assert b"Concordat" in page.read()

    def order(self) -> str:
        """Returns the id of an order that has committed and is shipped."""
        answer = json.loads("{" + self.type(PLACE_ORDER).stdout.rpartition("{")[2])
        assert answer["outcome"] == "committed", answer
        self.wait_until(lambda: answer["order"] in self.type(SHOW_SHIPMENTS).stdout, "the order is not shipped")
        return answer["order"]

    def is_healthy(self, name: str) -> bool:
        """Runs the check itself, because Podman does so only under systemd."""
        _, *check = yaml.safe_load(FILE)["services"][name]["healthcheck"]["test"]
        return self.type(f"docker compose exec -T {name} {shlex.join(check)}", check=False).returncode == 0


@pytest.fixture
def shop():
    shop = Shop()
    yield shop
    shop.type("docker compose down --volumes")


def test_orders_are_shipped_once_across_a_dead_node_and_a_restart(shop):
    shop.up()
    orders = [shop.order()]
    checked = [name for name, service in yaml.safe_load(FILE)["services"].items() if "healthcheck" in service]
    assert [name for name in checked if not shop.is_healthy(name)] == []
    assert shop.type(manual.block("README.md", "order-17")).stdout == '"committed"\n'
    shop.type(TROUBLESHOOT)

    shop.type("docker compose kill node2")
    orders.append(shop.order())
    shop.type("docker compose kill inventory")
    shop.wait_until(lambda: not shop.is_healthy("welcome"), "a dead service is not noticed")

    shop.type("docker compose down")
    shop.up()
    orders.append(shop.order())
    shipments = shop.type(SHOW_SHIPMENTS).stdout
    assert [shipments.count(order) for order in orders] == [1, 1, 1]
    for order in orders:
        assert '"committed"' in shop.type(f"curl --fail 127.0.0.1:8702/v1/transactions/{order}").stdout
        assert '"lamp"' in shop.type(f"curl --fail 127.0.0.1:8710/orders/{order}").stdout


def test_the_image_runs_a_single_node():
    """The test above has built the image."""
    engine, (port,) = COMPOSE.replace("-", " ").split()[0], free_ports(1)
    command = SINGLE_NODE.replace("docker run", f"{engine} run --detach").replace(":8700:", f":{port}:")
    container = Shop().type(command.replace("--volume concordat:", "--volume ")).stdout.strip()
    try:
        assert poll(lambda: Shop().type(f"curl --fail 127.0.0.1:{port}/healthz", check=False).returncode == 0, SECONDS)
    finally:
        Shop().type(f"{engine} rm --force --volumes {container}")
