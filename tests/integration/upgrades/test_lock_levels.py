"""Locks while a group has nodes of version 0.3.0: what those would overlook waits for them, and jobs run once all the same."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest
import released
from stack import Cluster, Node, call, program, wait_until

EARLIER = released.commit_of("0.3.0")
NEW = [{"locks": [{"name": "a", "slots": 2}]}, {"locks": [{"name": "billing/eu"}]}, {"locks": [{"name": "a"}], "owner": "shop/billing-2"}]


def claim(node: Node, number: int, body: dict):
    return call("POST", f"{node.url}/v1/locks", {"owner": "tester", "claim": f"claim-{number:04}", **body})


def run_once(group: Cluster, folder: Path) -> None:
    """A job of the night; each run leaves a line."""
    servers = [word for url in group.urls for word in ("-s", url)]
    ran = subprocess.run([program("concordat"), *servers, "lock", "run", "report", "--once", "report-monday", "--", "sh", "-c", "echo ran >> out"],
                         cwd=folder, capture_output=True, text=True, timeout=90, check=False)
    assert ran.returncode == 0, (ran.stderr, group.log_tails())


@pytest.mark.programs_of(EARLIER)
def test_new_kinds_of_locks_wait_for_the_last_node(tmp_path: Path) -> None:
    earlier = released.program(EARLIER, "concordatd")
    with Cluster(3, tmp_path) as group:
        first, *others = group.nodes
        for node in others:
            node.command[0] = str(earlier)
        group.start()
        lead = [program("concordat"), "-s", first.url, "cluster", "transfer", "--to", "1", "--yes", "--reason", "test"]
        wait_until(lambda: group.wait_for_leader() is first or subprocess.run(lead, capture_output=True, check=False).returncode < 0,
                   "the new node leads", explain=group.log_tails)
        for number, body in enumerate(NEW):
            answer = claim(first, number, body)
            assert (answer.status, answer.member("code")) == (503, "not-ready"), answer
            assert answer.member("detail").startswith("node "), answer
        run_once(group, tmp_path)
        # Where a machine with version 0.3.0 looks for it.
        assert call("GET", f"{first.url}/v1/transactions/report-monday").member("outcome") == "committed"
        for node in others:
            assert node.terminate() == 0, node.log_tail()
            node.command[0] = str(program("concordatd"))
            node.start()
            node.wait_until_ready()
        for number, body in enumerate(NEW):
            wait_until(lambda number=number, body=body: claim(first, number, body).status == 200, f"{body} is held", explain=group.log_tails)
        run_once(group, tmp_path)
        assert (tmp_path / "out").read_text(encoding="ascii") == "ran\n"
