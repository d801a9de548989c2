"""Branches in the reservation style: no prepared transactions, the same promises."""

import pytest
from branch_process import at_gate, closed_gate
from stack import wait_until

RESERVE = "INSERT INTO item VALUES ('reserved', 1)"
CONFIRM = ["DELETE FROM item WHERE name = 'reserved'", "INSERT INTO item VALUES ('a', 1)"]
RELEASE = ["DELETE FROM item WHERE name = 'reserved'"]


def prepare(service, xid="x", steps=(RESERVE,), **members):
    return service.prepare(xid, *steps, confirm=CONFIRM, release=RELEASE, **members)


def test_commit_confirms_and_abort_releases(database):
    """Each branch must end with exactly the effect of its outcome, also when deliveries repeat."""
    service = database.service(style="reservation")
    assert prepare(service, "x").vote == "yes"
    assert prepare(service, "x").vote == "yes"
    assert database.count("reserved") == 1
    assert [service.commit("x").status for _ in range(2)] == [200, 200]
    assert (database.count("reserved"), database.count("a")) == (0, 1)
    prepare(service, "y")
    assert [service.abort("y").status for _ in range(2)] == [200, 200]
    assert (database.count("reserved"), database.count("a")) == (0, 1)
    assert service.abort("x").status == 409
    assert service.commit("y").status == 409
    assert database.prepared() == []


def test_read_only_vote_does_not_change_when_its_prepare_is_repeated(database):
    """A no after the vote has left would be taken for the outcome by peers of a transaction that commits."""
    service = database.service(style="reservation")
    work = ["DO $$ BEGIN ASSERT NOT EXISTS (SELECT FROM item), 'sold out'; END $$"]
    assert prepare(service, steps=work, vote="read_only").vote == "read_only"
    database.execute("INSERT INTO item VALUES ('b', 1)")
    assert prepare(service, steps=work, vote="read_only").vote == "read_only"
    assert [service.commit("x").status, service.abort("x").status] == [200, 200]
    assert database.count("reserved") == 0


@pytest.mark.parametrize("context", [{"protocol": "3pc", "quorum": 2}, {"wants_result": True}], ids=["3pc", "result"])
def test_a_reader_that_has_to_vote_yes_is_neither_confirmed_nor_released(database, context):
    service = database.service(style="reservation")
    ran = ["INSERT INTO item VALUES ('a', 1)"]
    for xid, decide in (("x", service.commit), ("y", service.abort)):
        votes = [service.prepare(xid, confirm=ran, release=ran, vote="read_only", context=context) for _ in range(2)]
        assert ([one.vote for one in votes], decide(xid).status) == (["yes", "yes"], 200)
    assert database.count() == 0


def test_abort_before_prepare_refuses_the_late_prepare(database):
    """A reservation that comes after its release would stay for ever."""
    service = database.service(style="reservation")
    assert service.abort("x").status == 200
    assert prepare(service).vote == "no"
    assert database.count("reserved") == 0


def test_concurrent_duplicates_take_effect_once(database, pool):
    """Duplicates at two replicas must reserve once and confirm once."""
    replicas = [database.service(style="reservation") for _ in range(2)]
    votes = list(pool.map(lambda i: prepare(replicas[i % 2]), range(16)))
    assert {vote.vote for vote in votes if vote.status == 200} == {"yes"}
    assert database.count("reserved") == 1
    commits = list(pool.map(lambda i: replicas[i % 2].commit("x"), range(16)))
    assert {commit.status for commit in commits} == {200}
    assert (database.count("reserved"), database.count("a")) == (0, 1)


def test_confirm_that_fails_is_retried_and_never_half_done(database):
    """After the vote there is no way back: a confirm that throws must be tried again as a whole."""
    service = database.service(style="reservation")
    steps = ["INSERT INTO item VALUES ('a', 1)", "INSERT INTO missing VALUES (1)"]
    service.prepare("x", RESERVE, confirm=steps, release=RELEASE)
    assert service.commit("x").status == 503
    assert database.count() == 0
    database.execute("CREATE TABLE missing (number integer)")
    assert service.until_done(lambda: service.commit("x")).status == 200
    assert database.count() == 1


def test_reservations_survive_a_crash_and_are_found_in_doubt(database, coordinator):
    """A reserved branch must be finished by inquiry after server and process were killed."""
    first = database.service(style="reservation")
    prepare(first, "x")
    prepare(first, "y")
    first.kill()
    database.cluster.kill()
    database.cluster.start()
    coordinator.outcomes.update(x="committed", y="aborted")
    database.service(style="reservation", interval_ms=50, grace_ms=50, coordinator=coordinator.url)
    wait_until(lambda: database.count("reserved") == 0, "both branches to end")
    assert database.count() == 1


def test_reserve_that_throws_votes_no_for_ever(database):
    """A no must leave a tombstone in this style too."""
    service = database.service(style="reservation")
    assert prepare(service, "x", (RESERVE, {"throw": "sold out"})).reason == "sold out"
    assert prepare(service, "x").vote == "no"
    assert database.count("reserved") == 0
    assert service.operation(
        "commit-one-phase", "y", payload={"steps": [RESERVE], "confirm": CONFIRM}
    ).outcome == "committed"
    assert database.count() == 1


RELEASED = [*RELEASE, "INSERT INTO item VALUES ('released', 1)"]


def released(database):
    return database.count("released")


def test_release_runs_whenever_reserve_may_have_begun(database):
    """A payment that reserve has authorised before it threw or refused must be given back; nobody delivers that abort."""
    service = database.service(style="reservation", release_when_begun="true")
    for number, ending in enumerate(({"throw": "x"}, {"swallow": "SELECT 1 / 0"}, "INSERT INTO missing VALUES (1)"), 1):
        refused = service.prepare(f"x{number}", RESERVE, ending, confirm=CONFIRM, release=RELEASED)
        assert refused.vote == "no"
        assert (database.count("reserved"), released(database)) == (0, number)
    assert service.prepare("n", RESERVE, vote="no", release=RELEASED).vote == "no"
    assert released(database) == 4
    assert [service.abort("n").status, service.prepare("n", release=RELEASED).vote] == [200, "no"]
    assert released(database) == 4, "once is enough"
    assert prepare(service, "y").vote == "yes"
    assert service.commit("y").status == 200
    assert (database.count("a"), released(database)) == (1, 4)


def test_release_runs_after_reserve_was_killed(database, pool):
    """What the process had done outside the database nobody else remembers."""
    first, other = (database.service(style="reservation", release_when_begun="true") for _ in range(2))
    with closed_gate(database) as wait_for_gate:
        pool.submit(first.prepare, "x", wait_for_gate, release=RELEASED)
        wait_until(lambda: at_gate(database), "reserve to run")
        first.kill()
    assert other.until_done(lambda: other.abort("x")).status == 200
    assert released(database) == 1
    assert other.prepare("x", RESERVE, release=RELEASED).vote == "no"


def test_killed_reservation_is_taken_up_again_by_its_repetition(database, pool):
    """The coordinator asks again: the work runs anew, and counts once."""
    first, other = (database.service(style="reservation", release_when_begun="true") for _ in range(2))
    with closed_gate(database) as wait_for_gate:
        pool.submit(first.prepare, "x", RESERVE, wait_for_gate, confirm=CONFIRM, release=RELEASED)
        wait_until(lambda: at_gate(database), "reserve to run")
        first.kill()
    again = other.until_done(
        lambda: other.prepare("x", RESERVE, wait_for_gate, confirm=CONFIRM, release=RELEASED, epoch=2))
    assert again.vote == "yes"
    assert other.commit("x").status == 200
    assert (database.count("reserved"), database.count("a"), released(database)) == (0, 1, 0)


def test_release_that_fails_after_a_refusal_is_found_by_recovery(database, coordinator):
    """The refusal has left, so the transaction is over for everybody else."""
    service = database.service(style="reservation", release_when_begun="true", interval_ms=50, grace_ms=50,
                               coordinator=coordinator.url, alarm_age_ms=100)
    coordinator.outcomes["x"] = "aborted"
    assert service.prepare("x", {"throw": "no"}, release=["INSERT INTO missing VALUES (1)", *RELEASED]).reason == "no"
    wait_until(lambda: any("alarm store_problem: x/0" in line and "aborted, but release fails" in line
                           for line in service.lines), "the alarm")
    database.execute("CREATE TABLE missing (number integer)")
    wait_until(lambda: released(database) == 1, "the release")


def test_release_expects_a_reservation_unless_it_is_told_otherwise(database):
    """It may put goods back on the shelf: for those that were never taken it would invent stock."""
    service = database.service(style="reservation")
    assert service.prepare("x", {"throw": "x"}, release=RELEASED).vote == "no"
    assert service.abort("x").status == 200
    assert released(database) == 0


def test_reader_that_has_written_leaves_nothing(database):
    """Nobody would release it: a read-only branch has no second phase."""
    service = database.service(style="reservation")
    assert prepare(service, "x", vote="read_only").vote == "read_only"
    assert database.count("reserved") == 0


def test_confirm_that_fails_is_left_alone_for_a_while(database):
    """A payment provider that is down must not be called at every delivery; whoever asks is told what is wrong."""
    service = database.service(style="reservation")
    assert service.prepare("x", confirm=["SELECT 1 / 0"]).vote == "yes"
    told = "committed, but confirm fails: SQLSTATE 22012: division by zero"

    def put_off():
        answer = service.commit("x")
        assert (answer.status, answer.reason) == (503, told)
        return answer.body["retry_after_ms"]

    assert put_off() <= 100
    wait_until(lambda: put_off() > 400, "longer pauses")
