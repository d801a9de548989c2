"""What the scenes leave out of the C++ SDK's hooks and fencing tokens."""

import pytest
from mysql_branches import work
from stack import wait_until


def test_hooks_run_once_for_repeated_calls(database):
    """The branch `c` ends last, and at another replica."""
    service, other = database.service(), database.service()
    for xid, vote in (("a", "yes"), ("b", "yes"), ("c", "yes"), ("d", "no"), ("e", "read_only")) * 2:
        payload = work(xid, {"hooks": "work"}, vote=vote, release=[{"hooks": "release"}])
        assert service.ask("prepare", xid, payload).vote == vote
    assert "hook a" not in service.log_text()
    for replica, decision, xid in ((service, "commit", "a"), (service, "abort", "b"), (other, "commit", "c")) * 2:
        assert replica.ask(decision, xid).status == 200
    wait_until(lambda: "hook c" in service.log_text(), "the last hook runs")
    heard = [line.removeprefix("hook ") for line in service.log_text().splitlines() if line.startswith("hook ")]
    released = ["b release aborted"] * (database.style != "xa")
    assert heard == ["d work aborted", "a work committed", "b work aborted", *released, "c work committed"]


def test_a_token_outlives_the_rollback_of_its_branch(database):
    """The service has created the table itself. Branches with one token do not wait for each other."""
    service = database.service()
    assert service.ask("prepare", "a", work("a", {"fence": 8}, vote="no")).vote == "no"
    assert "has been lost" in service.ask("prepare", "b", work("b", {"fence": 7})).body["reason"]
    assert [service.ask("prepare", xid, work(xid, {"fence": 8})).vote for xid in "cd"] == ["yes"] * 2
    assert [service.ask("commit", xid).status for xid in "cd"] == [200] * 2


@pytest.mark.parametrize("procedure", ["fence", "fenced"])
def test_a_corrected_procedure_is_called(database, procedure):
    service = database.service()
    database.execute(
        f"CREATE PROCEDURE concordat_{procedure}_99(name varbinary(128), holder bigint) "
        "SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'corrected'"
    )
    answer = service.ask("prepare", "a", work("a", {"fence": 8}))
    assert answer.vote == "no" and "corrected" in answer.reason
