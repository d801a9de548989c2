"""When `confirm` and `release` run, also after a crash of the service."""

import pytest
from branch_process import FakeCoordinator
from mysql_branches import insert, work
from stack import wait_until

pytestmark = pytest.mark.parametrize("style", ["reservations_on_mariadb"])
TAKE_LAMP = {"run": "UPDATE stock SET quantity = quantity - 1 WHERE sku = 'lamp'"}


def die_at_the_lamp(database, pool, service, *call, **members):
    """Kills the service while its function waits for a row."""
    with database.server.connect(database.name) as holder:
        holder.query("BEGIN")
        holder.query(TAKE_LAMP["run"])
        answer = pool.submit(service.once, *call, **members)
        database.wait_for_statement("%UPDATE stock%", holder)
        service.kill()
    assert answer.exception() is not None


@pytest.mark.parametrize(("is_noted", "releases"), [(True, 1), (False, 0)])
def test_a_no_is_released_only_on_request(database, is_noted, releases):
    service = database.service(release_when_begun=is_noted)
    for xid, payload in (("a", work("a", vote="no")), ("b", work("b", {"throw": "the provider is down"}))):
        assert [service.ask("prepare", xid, payload).vote for _ in range(2)] == ["no", "no"]
        assert service.calls("release", xid) == releases
    assert service.ask("prepare", "c", work("c", vote="read_only")).vote == "read_only"
    assert (service.calls("release", "c"), database.undecided()) == (0, [])


def test_a_reserve_with_outside_effects_never_runs_for_a_known_branch(database):
    service = database.service(release_when_begun=True)
    assert service.ask("abort", "late").outcome == "aborted"
    assert service.ask("prepare", "late", work("a")).vote == "no"
    assert [service.ask("prepare", "twice", work("a")).vote for _ in range(2)] == ["yes", "yes"]
    assert [service.calls("work", "late"), service.calls("release", "late"), service.calls("work", "twice")] == [0, 0, 1]


def test_recovery_releases_what_a_dead_process_had_begun(database, pool):
    coordinator = FakeCoordinator()
    coordinator.outcomes["a"] = "aborted"
    try:
        payload = {"steps": [TAKE_LAMP], "release": [insert("released")]}
        die_at_the_lamp(database, pool, database.service(release_when_begun=True), "prepare", "a", payload, coordinators=[coordinator.url])
        database.service(release_when_begun=True, interval_ms=100, grace_ms=0)
        wait_until(lambda: database.count("released"), "recovery has released the branch")
    finally:
        coordinator.close()
    assert (database.count("released"), database.undecided()) == (1, [])


def test_a_confirm_that_fails_is_repeated_and_leaves_nothing(database):
    service = database.service()
    assert service.ask("prepare", "a", {"confirm": [{"run": insert("a")}, "INSERT INTO later VALUES (1)"]}).vote == "yes"
    answer = service.once("commit", "a")
    assert answer.status == 503 and answer.reason.startswith("committed, but confirm fails: error 1146")
    assert database.count("a") == 0
    database.execute("CREATE TABLE later (a int)")
    assert [service.ask("commit", "a").outcome for _ in range(2)] == ["committed"] * 2
    assert database.count("a") == 1


def test_a_seal_confirms_the_step_of_a_dead_process(database, pool):
    """Its reservation is committed, so the step counts as done."""
    step = {"confirm": [TAKE_LAMP, insert("a")], "result": "7"}
    die_at_the_lamp(database, pool, database.service(), "commit-one-phase", "a", step)
    sealed = database.service().ask("seal", "a")
    assert (sealed.outcome, sealed.body["result"], database.count("a")) == ("committed", 7, 1)
