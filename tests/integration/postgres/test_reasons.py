"""What a client is told when a branch refuses, with real coordinators and the SDK's own participant."""

from __future__ import annotations

from pathlib import Path

import pytest
from branch_process import Database
from secret_files import node_settings
from stack import Cluster, call, register_participant

SOLD_OUT = [{"throw": "sold out"}]


@pytest.mark.parametrize("count", [1, 2])
def test_client_reads_why_a_branch_refused(tmp_path: Path, databases: list[Database], count: int) -> None:
    """However many branches there are, the reason of the one that refused must reach whoever submits or asks again."""
    with Cluster(1, tmp_path, node_settings()) as cluster:
        cluster.start()
        branches = []
        for number, database in enumerate(databases[:count]):
            register_participant(cluster, f"p{number}", database.service(participant=f"p{number}").base_url)
            branches.append({"participant": f"p{number}", "payload": {"steps": SOLD_OUT if number == 0 else []}})
        url = f"{cluster.nodes[0].url}/v1/transactions/x"
        for answer in (call("PUT", url, {"branches": branches}), call("PUT", url, {"branches": branches}),
                       call("GET", url)):
            assert answer.member("reason") == "participant_refused"
            assert answer.member("detail") == "p0: sold out"


def test_refused_single_branch_gives_its_reason_again(database: Database) -> None:
    """The first answer may be lost: the second one must say the same, also from another replica."""
    for style in ("prepared", "reservation"):
        for _ in range(2):
            answer = database.service(style=style).operation("commit-one-phase", style, payload={"steps": SOLD_OUT})
            assert (answer.outcome, answer.reason) == ("aborted", "sold out")
