"""A restore or a 0.6.0 leader can lose a prepared branch's BEGIN. Submitted again, the same xid may name other work."""

from __future__ import annotations

from pathlib import Path

import pytest
from branch_process import BranchService, Database, FakeCoordinator
from secret_files import node_settings
from stack import Cluster, call, register_participant, wait_until

STYLES = ("prepared", "reservation")
FIRST = "INSERT INTO item VALUES ('first', 1)"
SECOND = "INSERT INTO item VALUES ('second', 1)"
WHY = "another payload was submitted under this xid before: begin a new transaction"


@pytest.mark.parametrize("style", STYLES)
@pytest.mark.parametrize("first", ["prepared", "committed", "read_only"])
def test_yes_is_only_said_to_the_work_that_was_done(database: Database, style: str, first: str) -> None:
    """The client would be told "committed", and something else would have happened."""
    service = database.service(style=style)
    vote = "read_only" if first == "read_only" else "yes"
    steps = ["SELECT 1"] if first == "read_only" else [FIRST]
    assert service.prepare("x", *steps, vote=vote, epoch=7).vote == vote
    if first == "committed":
        assert service.commit("x").status == 200
    if (style, first) != ("reservation", "committed"):  # it has dropped the payload
        for _ in range(2):
            refused = service.prepare("x", SECOND, epoch=12)
            assert (refused.status, refused.vote, refused.reason) == (409, None, WHY)
    assert service.prepare("x", *steps, vote=vote, epoch=12).vote == vote
    if first == "prepared":
        assert service.commit("x").status == 200
    assert (database.count("first"), database.count("second")) == (int(first != "read_only"), 0)


def test_work_that_was_never_done_is_not_replaced(database: Database) -> None:
    """What a dead replica had begun is not there; the xid stands for it all the same, at every participant."""
    service = database.service()
    assert service.prepare("y", FIRST, epoch=7).vote == "yes"
    service.commit("y")
    database.execute("INSERT INTO concordat_branch (xid, branch, epoch, payload) "
                     "SELECT 'x', branch, epoch, payload FROM concordat_branch WHERE xid = 'y'")
    assert service.prepare("x", SECOND, epoch=12).reason == WHY
    assert service.prepare("x", FIRST, epoch=12).vote == "no"
    assert database.count("second") == 0


@pytest.mark.parametrize("style", STYLES)
def test_same_value_in_another_form_is_the_same_work(database: Database, style: str) -> None:
    """Clients write the members of an object in any order."""
    service = database.service(style=style)
    one = {"steps": [FIRST], "vote": "yes", "amount": 100}
    other = {"amount": 1e2, "vote": "yes", "steps": [FIRST]}
    for epoch, payload in ((7, one), (12, other)):
        assert service.operation("prepare", "x", epoch=epoch, payload=payload).vote == "yes"
    assert service.commit("x").status == 200
    assert database.count("first") == 1


@pytest.mark.parametrize("style", STYLES)
def test_branch_of_the_version_before(database: Database, style: str) -> None:
    """It has written no digest: its branches are prepared and finished as ever, also by a service of today."""
    service = database.service(style=style)
    assert service.prepare("x", FIRST, epoch=7).vote == "yes"
    if style == "prepared":
        database.execute("UPDATE concordat_branch SET payload = NULL")
    assert service.prepare("x", FIRST, epoch=12).vote == "yes"
    assert service.commit("x").status == 200
    assert database.count("first") == 1


def test_peers_of_the_other_transaction_hear_nothing_of_a_committed_branch(database: Database) -> None:
    """They would take its outcome for their own, which is an abort."""
    service = database.service()
    assert service.prepare("x", FIRST, epoch=7, context={"capability": "one"}).vote == "yes"
    assert service.commit("x").status == 200
    assert service.prepare("x", SECOND, epoch=12, context={"capability": "two"}).status == 409
    assert (service.state("x", capability="one"), service.state("x", capability="two")) == ("committed", 403)


def test_single_branch_under_the_xid_of_a_prepared_one(
    database: Database, coordinator: FakeCoordinator
) -> None:
    """The only branch decides: "still at work" would keep client and coordinator waiting for ever."""
    service = database.service(interval_ms=50, grace_ms=50, coordinator=coordinator.url)
    assert service.prepare("x", FIRST, epoch=7).vote == "yes"
    refused = service.operation("commit-one-phase", "x", epoch=12, payload={"steps": [SECOND]})
    assert (refused.status, refused.reason) == (409, WHY)
    coordinator.outcomes["x"] = "aborted"  # by the refusal
    wait_until(lambda: not database.prepared(), "the first branch to end")
    assert (database.count("first"), database.count("second")) == (0, 0)


@pytest.mark.parametrize("branches", [1, 2])
def test_client_is_told_at_once(databases: list[Database], tmp_path: Path, branches: int) -> None:
    """Through a real coordinator whose predecessor died before its BEGIN was durable."""
    services: list[BranchService] = [databases[number].service(participant=f"p{number}") for number in range(2)]
    with Cluster(1, tmp_path, node_settings()) as cluster:
        cluster.start()
        for number, service in enumerate(services):
            register_participant(cluster, f"p{number}", service.base_url)
            context = {"coordinators": [cluster.nodes[0].url]}
            assert service.prepare("x", FIRST, branch=number, epoch=1, context=context).vote == "yes"
        body = {"branches": [{"participant": f"p{number}", "payload": {"steps": [SECOND]}} for number in range(branches)],
                "timeout": "120s"}
        answer = call("PUT", f"{cluster.nodes[0].url}/v1/transactions/x", body, timeout=60)
        assert answer.member("outcome") == "aborted"
        assert WHY in str(answer.json)
        for database, service in zip(databases, services, strict=False):
            service.restart_eager()
            wait_until(lambda database=database: not database.prepared(), "the first branches to end")
            assert (database.count("first"), database.count("second")) == (0, 0)


def test_branch_of_a_lost_request_is_rolled_back(databases: list[Database], tmp_path: Path) -> None:
    """What was committed under the same xid afterwards does not have this branch: its outcome is not the branch's."""
    kept, left_out = databases[0].service(participant="kept"), databases[1].service(participant="left-out")
    with Cluster(1, tmp_path, node_settings()) as cluster:
        cluster.start()
        for name, service in (("kept", kept), ("left-out", left_out)):
            register_participant(cluster, name, service.base_url)
        context = {"coordinators": [cluster.nodes[0].url], "participant": "left-out"}
        assert left_out.prepare("x", FIRST, branch=1, epoch=1, context=context).vote == "yes"
        body = {"branches": [{"participant": "kept", "payload": {"steps": [SECOND]}}]}
        answer = call("PUT", f"{cluster.nodes[0].url}/v1/transactions/x", body, timeout=60)
        assert answer.member("outcome") == "committed"
        left_out.restart_eager()
        wait_until(lambda: not databases[1].prepared(), "the lost request's branch to end")
        assert (databases[0].count("second"), databases[1].count("first")) == (1, 0)
