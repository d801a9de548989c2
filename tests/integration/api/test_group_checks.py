"""/healthz and the cluster commands tell a blocked API port, a cut-off node, a lost majority and a second group."""

from __future__ import annotations

import socket
import subprocess
from contextlib import ExitStack

from api_client import Api
from movable_address import MovableAddress
from stack import Cluster, call, free_ports, metric, program, wait_until

UNHEALTHY = 7
OPEN = {"mode": "interactive"}


def concordat(urls, *arguments):
    command = [str(program("concordat")), "--server", ",".join(urls), *map(str, arguments)]
    return subprocess.run(command, capture_output=True, text=True, timeout=90, check=False)


def status_says(node, code, words):
    def ask():
        return concordat([node.url], "cluster", "status")

    wait_until(
        lambda: (ran := ask()).returncode == code and words in ran.stderr,
        f"status says {words!r}",
        explain=lambda: str(ask()),
    )


def health_says(node, status, words):
    wait_until(
        lambda: (got := call("GET", f"{node.url}/healthz")).status == status and words in got.text,
        f"/healthz says {words!r}",
        explain=node.log_tail,
    )


def test_a_blocked_api_port_and_a_lost_majority(tmp_path, specification):
    """Node 3 reaches the API of the others through a firewall, which then swallows what it sends."""
    with ExitStack() as stack:
        three = stack.enter_context(Cluster(3, tmp_path, {"api.leader_wait": "200ms"}))
        hole = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        one, two, last = three.nodes
        walls = {}
        for node in (one, two):
            port = int(node.url.rpartition(":")[2])
            walls[port] = wall = stack.enter_context(MovableAddress(port))
            last.command = [str(word).replace(node.url, f"http://127.0.0.1:{wall.port}") for word in last.command]
        three.start()
        wait_until(
            lambda: three.leader() in (one, two) or not call("POST", f"{last.url}/v1/cluster/transfer", {"to": 1}),
            "another node leads",
        )
        health_says(last, 200, "healthy")
        status_says(one, 0, "")

        for wall in walls.values():
            wall.point_to(hole.getsockname()[1])
        health_says(last, 503, "cannot reach the API of the leader")
        api = Api(last.url, specification)
        assert api.problem("POST", "/v1/transactions", 503, "no-leader", OPEN)["effect"] == "none"
        assert api("GET", "/readyz").status == 200
        assert "cannot reach the API" in api("GET", "/v1/cluster").json["trouble"]
        assert [metric(last.url, f"concordat_{name}") for name in ("ready", "healthy", "leader_unreachable")] == [
            1,
            0,
            1,
        ]
        wait_until(lambda: '"leader_unreachable"' in last.log_text(), "the log tells it")
        for port, wall in walls.items():
            wall.point_to(port)
        health_says(last, 200, "healthy")

        two.kill()
        status_says(last, UNHEALTHY, "node 2: cannot connect")
        last.kill()
        health_says(one, 503, "this node sees no leader")
        status_says(
            one,
            UNHEALTHY,
            "the cluster cannot decide: it has no leader; 1 of 3 voters found, and a majority needs 2. "
            "To bring it back, start or reconnect 1 of the nodes 2 and 3",
        )
        listed = concordat([one.url], "cluster", "nodes")
        assert (listed.returncode, [row.split()[0] for row in listed.stdout.splitlines()[1:]]) == (
            UNHEALTHY,
            ["1", "2", "3"],
        )
        assert concordat([one.url], "cluster", "report", tmp_path / "report").returncode == UNHEALTHY
        assert {path.name.split("-")[1] for path in (tmp_path / "report").iterdir()} == {"1", "2", "3"}


def test_a_node_that_is_cut_off_asks_the_others(three_nodes):
    """It returns with peer addresses that lead nowhere, and listens where the others do not look."""
    node = three_nodes.follower()
    command = node.command
    node.kill()
    try:
        for member, port in zip(node.members, free_ports(3), strict=True):
            node.command = [str(word).replace(member.split(",")[1], f"127.0.0.1:{port}") for word in node.command]
        node.start()
        status_says(node, UNHEALTHY, f"node {node.number} sees no leader, but the cluster decides")
        assert len(concordat([node.url], "cluster", "nodes").stdout.splitlines()) == 4
    finally:
        node.kill()
        node.command = command
        three_nodes.restart_the_dead()


def test_a_restored_copy_is_a_second_group(three_nodes, tmp_path):
    """It has the name and the group id of the first one."""
    first = three_nodes.wait_for_leader()
    assert concordat([first.url], "cluster", "save", tmp_path / "saved").returncode == 0
    with Cluster(1, tmp_path) as copy:
        subprocess.run([*map(str, copy.nodes[0].command), "--restore", tmp_path / "saved"], timeout=60, check=True)
        copy.start()
        for command in (("cluster", "status"), ("selftest",)):
            ran = concordat([first.url, *copy.urls], *command)
            told = (ran.stdout + ran.stderr).partition('2 clusters have the name "stack"')[2]
            assert ran.returncode == UNHEALTHY
            assert all(url in told for url in three_nodes.urls + copy.urls), ran
