"""Results and metadata in the C++ SDK, as far as tests/scenes does not reach them."""

import json
import subprocess

import pytest
from branch_process import FakeCoordinator
from stack import program, wait_until

ADD = "INSERT INTO item VALUES ('a', 1)"
ASKS = {"wants_result": True}
styles = pytest.mark.parametrize("style", ["prepared", "reservation"])


@styles
@pytest.mark.parametrize("isolation", ["read_committed", "serializable"])
def test_a_reader_that_is_asked_votes_yes_and_changes_nothing(database, style, isolation):
    service = database.service(style=style, isolation=isolation)
    votes = [service.prepare("x", ADD, vote="read_only", context=ASKS) for _ in range(2)]
    assert service.commit("x").outcome == "committed"
    votes.append(service.prepare("x", ADD, vote="read_only", context=ASKS))
    assert [(one.vote, one.body["result"]) for one in votes] == [("yes", None)] * 3
    assert database.count() == 0


def test_only_the_copy_of_the_prepared_attempt_counts(database):
    """The prefix is not the database's, and the pool has no second connection."""
    service = database.service(prefix="own", connections=1)
    database.execute("INSERT INTO concordat_result (xid, branch, attempt, result) VALUES ('x', 0, '3', '1')")
    assert [service.prepare("x", ADD, result="2", context=ASKS).body["result"] for _ in range(2)] == [2, 2]
    assert "result" not in service.prepare("x", ADD, result="2").body
    service.commit("x")
    assert service.prepare("x", ADD, result="2", context=ASKS).body["result"] == 2


@styles
def test_the_sql_functions_repeat_the_result(database, style):
    service = database.service(style=style)
    service.prepare("x", ADD, result='{"number": 7}', context=ASKS)
    repeat = f"SELECT concordat_answer_call('prepare', 'x', 0, NULL, '', '{json.dumps(ASKS)}')"
    assert json.loads(database.execute(repeat)[0][0])["result"] == {"number": 7}
    service.commit("x")
    assert json.loads(database.execute(repeat)[0][0])["result"] == {"number": 7}


@styles
def test_an_old_schema_refuses_with_advice(database, style):
    service = database.service(style=style)
    database.execute("DROP FUNCTION concordat_keep_result; DROP TABLE concordat_result")
    refused = service.prepare("x", ADD, context=ASKS)
    assert refused.vote == "no" and "concordat schema apply" in refused.reason, refused
    assert service.prepare("y", ADD).vote == "yes"
    assert service.prepare("y", ADD, context=ASKS).body == {"status": 200, "vote": "yes"}
    service.commit("y")
    assert database.count() == 1


def test_a_reservation_from_before_the_declaration(database):
    """Only a call can bring the value for `confirm`. `release` does without it."""
    coordinator = FakeCoordinator()
    try:
        earlier = database.service(style="reservation")
        for xid, outcome in {"x": "committed", "y": "aborted"}.items():
            coordinator.outcomes[xid] = outcome
            functions = {"confirm": [ADD], "release": ["INSERT INTO item VALUES ('released', 1)"]}
            assert earlier.prepare(xid, context={"coordinators": [coordinator.url]}, **functions).vote == "yes"
        service = database.service(style="reservation", metadata="tenant", interval_ms=100, grace_ms=0)
        wait_until(lambda: database.count("released") and coordinator.inquiries.count("x") > 1, "recovery tries both")
        waits = service.commit("x")
        assert (waits.status, database.count()) == (503, 0) and "--metadata-keys tenant" in waits.reason
        assert service.operation("commit", "x", metadata={"tenant": "acme"}).outcome == "committed"
        assert database.count() == 1
    finally:
        coordinator.close()


def test_confirm_never_runs_without_its_setting(database):
    earlier, no_tenant = database.service(style="reservation"), {"metadata": {"tenant": None}}
    for xid in "xy":
        assert earlier.prepare(xid, confirm=[ADD], release=[ADD], context=no_tenant).vote == "yes"
    service = database.service(style="reservation", setting="app.tenant")
    waits = service.operation("commit", "x", **no_tenant)
    assert (waits.status, database.count()) == (503, 0) and "tenant" in waits.reason
    assert (service.operation("abort", "y", **no_tenant).outcome, database.count()) == ("aborted", 1)


def test_a_temporary_database_applies_the_policies(cluster):
    for _ in range(2):  # The second run finds the role.
        seen = json.loads(subprocess.check_output([program("handler_table"), "tenants", cluster.url()], timeout=120))
        assert seen == [
            ["sold out", "no_stock", '{"left":0}', ""],
            ["the transaction has no value for the metadata tenant", "", "", ""],
            *[["", "", "", '"A"']] * 3,
            ["acme"] * 3,
        ]
