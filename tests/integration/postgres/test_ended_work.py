"""Work that ends its transaction, puts itself off or leaves hooks, in the cases that tests/scenes does not play."""

import pytest
from branch_process import Database
from stack import wait_until
from test_sessions import ENDINGS, INSERT, STYLES, run

pytestmark = pytest.mark.both_routes

ENDED = "it must neither commit nor roll back"
ESCAPES = [
    ["COMMIT"],
    [{"swallow": "COMMIT"}, "BEGIN"],
    ["ROLLBACK AND CHAIN", INSERT],
    [{"run": "SELECT true"}, {"swallow": "END"}, {"swallow": INSERT}],
    [{"add": "/* done */ commit"}, {"add": INSERT}],
    [{"add": "ROLLBACK"}],
]


@pytest.mark.parametrize("style", STYLES)
def test_work_that_ends_its_transaction_is_refused(database: Database, style: str) -> None:
    """Also when the call is a repetition, which takes another path. The session then serves the next branch."""
    service = database.service(style=style, connections=1)
    for number, steps in enumerate(ESCAPES + [[f"ROLLBACK; {INSERT}"]] * (not database.pooler)):  # no pool can stop it
        for ending in ("yes", "one phase"):
            answer = run(service, f"x{number}{ending[0]}", ending, {"add": INSERT}, *steps)
            assert (answer.status, ENDED in answer.reason) == (200, True), (steps, answer)
    database.execute("INSERT INTO concordat_branch (xid, branch) VALUES ('known', 0)")
    assert ENDED in service.prepare("known", INSERT, "COMMIT").reason
    assert (database.count(), database.prepared()) == (0, [])
    savepoints = ["SAVEPOINT mine", INSERT, "ROLLBACK TO mine", {"add": "ROLLBACK TO mine"}, INSERT]
    assert run(service, "next", "one phase", *savepoints).outcome == "committed"
    assert database.count() == 1


@pytest.mark.parametrize("style", STYLES)
def test_work_that_is_put_off_leaves_nothing(database: Database, style: str) -> None:
    service = database.service(style=style, connections=1)
    for ending in ENDINGS:
        answer = run(service, ending[0], ending, INSERT, {"later": 700})
        assert (answer.status, answer.body["retry_after_ms"]) == (503, 700), answer
    assert (database.count(), database.execute("SELECT * FROM concordat_outcome")) == (0, [])


def test_an_unavailable_server_puts_queued_statements_off(database: Database) -> None:
    service = database.service()
    full = {"add": "DO $$ BEGIN RAISE disk_full; END $$"}
    assert [run(service, ending[0], ending, full).status for ending in ("yes", "read_only", "one phase")] == [503] * 3
    assert database.execute("SELECT * FROM concordat_outcome") == []


def test_hooks_of_a_reservation_follow_the_outcome(database: Database) -> None:
    """A hook that throws stops no other. The branch `c` ends at another replica."""
    service, other = (database.service(style="reservation") for _ in range(2))
    for xid in "abc":
        second = [{"hooks": "second"}]
        assert service.prepare(xid, {"hooks": "reserve"}, confirm=second, release=second).vote == "yes"
    assert [service.commit("a").status, service.abort("b").status, other.commit("c").status] == [200] * 3
    expected = [
        "a reserve committed",
        "a second committed",
        "b reserve aborted",
        "b second aborted",
        "c reserve committed",
    ]

    def heard() -> list[str]:
        return [line.strip().removeprefix("hook ") for line in list(service.lines) if line.startswith("hook ")]

    wait_until(lambda: len(heard()) >= len(expected), "the hooks to run")
    assert sorted(heard()) == expected
