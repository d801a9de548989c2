"""Each language's inventory takes batches from a real node, and only from a caller that shows the secret."""

import json
import subprocess

import pytest
from stack import Cluster, call, free_ports, metric, program, wait_until

pytestmark = pytest.mark.timeout(func_only=True)

START_SECONDS = 180
STOCK = 1_000_000
ROWS = 200


@pytest.fixture
def node(tmp_path):
    (tmp_path / "group-secret").write_text("a secret of the group, long enough for it", encoding="utf-8")
    settings = {"participants.secret_file": str(tmp_path / "group-secret"), "log.fsync": "false"}
    with Cluster(1, tmp_path, settings) as cluster:
        cluster.start()
        yield cluster.urls[0]


@pytest.fixture
def inventory(language, postgres, new_database, node, tmp_path):
    """Its URL and the name of its database."""
    command = [
        program("concordat"),
        "participant",
        "secret",
        "inventory",
        "--group-secret-file",
        tmp_path / "group-secret",
    ]
    (tmp_path / "secret").write_bytes(subprocess.run(command, capture_output=True, check=True, timeout=60).stdout)
    name, (port,) = new_database(), free_ports(1)
    service = language.service("inventory", port, postgres.url(name), tmp_path / "log", [node], tmp_path / "secret")
    service.start()
    try:
        service.wait_for_url(f"{node}/v1/participants/inventory", START_SECONDS)
        wait_until(lambda: call("GET", f"http://127.0.0.1:{port}/v1/branches/").status, "it listens", START_SECONDS)
        postgres.execute(name, f"INSERT INTO stock SELECT 's' || n, {STOCK} FROM generate_series(0, {ROWS}) n")
        yield f"http://127.0.0.1:{port}", name
    finally:
        service.kill()


def test_an_inventory_takes_batches_only_with_the_secret(inventory, node, postgres):
    url, name = inventory
    body = {"operation": "commit-one-phase", "epoch": 1, "payload": {"sku": "s0", "quantity": 1}}
    forged = {"path": "/v1/branches/forged/0/commit-one-phase", "headers": {}, "body": json.dumps(body)}
    for headers in ({}, {"Authorization": "Bearer wrong"}):
        assert call("POST", f"{url}/v1/branches/batch", {"requests": [forged]}, headers=headers).status == 401

    def has_batched():
        load = [program("concordat_load"), "--url", node, "--clients", "16", "--seconds", "0.5", "--warm-up", "0"]
        branch = ["--rows", str(ROWS), "--branch", 'inventory={"sku": "s{row}", "quantity": 1}']
        subprocess.run([*load, *branch], capture_output=True, check=False, timeout=120)
        return metric(node, "concordat_batched_operations_total") > 0

    wait_until(has_batched, "the node has sent a batch", 120)

    def books():
        [(taken, outcomes)] = postgres.execute(
            name,
            f"SELECT (SELECT sum({STOCK} - quantity) FROM stock), count(*) FROM concordat_outcome "
            "WHERE outcome = 'committed'",
        )
        return taken, outcomes, metric(node, 'concordat_transactions_decided_total{protocol="2pc",outcome="committed"}')

    wait_until(lambda: len(set(books())) == 1, "the stock agrees with the node", explain=lambda: str(books()))
    assert books()[0] > 0
