"""What a participant promises must be at the synchronous standby first: a fail-over may follow at any moment."""

from __future__ import annotations

import os
import signal
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor

import pytest
from batches import batch, commits_of, inserts, new_xids, wait_until_shared
from branch_process import Answer, Database
from postgres import UNSYNCED, PostgresCluster
from process_watch import freeze
from stack import wait_until
from standby import Standby

INSERT = "INSERT INTO item VALUES ('a', 1)"
STYLES = ("prepared", "reservation")


@pytest.fixture(scope="module")
def servers() -> Iterator[tuple[PostgresCluster, Standby]]:
    with PostgresCluster(settings=UNSYNCED) as primary, Standby(primary) as standby:
        primary.reload(synchronous_standby_names=Standby.NAME)
        yield primary, standby
        primary.reload(synchronous_standby_names="")


@pytest.fixture
def replicated(servers: tuple[PostgresCluster, Standby]) -> Iterator[Database]:
    database = Database(servers[0])
    yield database
    if not servers[1].is_running():
        servers[1].start()
    database.close()


def waiting(database: Database) -> set[int]:
    """The sessions that wait for the standby. A new service may also be storing the database's id."""
    return {pid for (pid,) in database.execute(
        f"SELECT pid FROM pg_stat_activity WHERE datname = '{database.name}' AND wait_event = 'SyncRep' "
        "AND strpos(query, 'concordat_identify') = 0")}


def answered(calls: list[Future[Answer]]) -> list[Answer]:
    return [call.result() for call in calls if call.done()]


@pytest.mark.parametrize("style", STYLES)
def test_what_only_the_primary_knows_is_not_answered(
    servers: tuple[PostgresCluster, Standby], replicated: Database, pool: ThreadPoolExecutor, style: str
) -> None:
    """A branch that is seen as prepared or finished may be gone after a fail-over: the standby must have it first."""
    service = replicated.service(style=style)
    assert service.prepare("known", INSERT).vote == "yes"
    servers[1].stop()
    # Sessions that do not wait leave what others see when a wait was cut off.
    ended = "INSERT INTO concordat_outcome (xid, branch, outcome) VALUES ('{}', 0, '{}')"
    prepared = ("INSERT INTO concordat_branch (xid, branch, reserved) VALUES ('p', 0, true)"
                if style == "reservation" else
                "BEGIN; SELECT pg_advisory_xact_lock(hashtextextended('concordat:p:0', 0)); "
                + ended.format("p", "committed") + "; PREPARE TRANSACTION 'concordat:p:0'")
    for statements in (prepared, *(ended.format(xid, outcome) for xid, outcome in (
            ("c", "committed"), ("o", "committed"), ("s", "committed"), ("a", "aborted"), ("n", "aborted"),
            ("r", "read_only")))):
        replicated.execute(f"SET synchronous_commit = local; {statements}")
    calls: list[Callable[[], Answer]] = [
        lambda: service.prepare("p", INSERT),
        lambda: service.prepare("n", INSERT),
        lambda: service.prepare("r", INSERT),
        lambda: service.commit("c"),
        lambda: service.abort("a"),
        lambda: service.operation("commit-one-phase", "o", payload={"steps": [INSERT]}),
        lambda: service.operation("learn", "s"),
    ]
    answers = [pool.submit(call) for call in calls]
    wait_until(lambda: answered(answers) or len(waiting(replicated)) == len(calls), "all to wait for the standby")
    assert answered(answers) == []
    servers[1].start()
    told = [answer.result() for answer in answers]
    assert [answer.status for answer in told] == [200] * len(calls)
    assert [answer.vote for answer in told[:3]] == ["yes", "no", "read_only"]
    assert [answer.outcome for answer in told[3:]] == ["committed", "aborted", "committed", "committed"]


@pytest.mark.parametrize("interrupt", ["pg_cancel_backend", "pg_terminate_backend"])
def test_wait_that_is_cut_off_is_no_success(
    servers: tuple[PostgresCluster, Standby], replicated: Database, pool: ThreadPoolExecutor, interrupt: str
) -> None:
    """The server reports a cancelled wait as a success with a warning: nobody may be told so before the standby."""
    services = {style: replicated.service(style=style) for style in STYLES}
    # The service's own SQL may try to get around the wait.
    hasty = [INSERT, "SET LOCAL synchronous_commit = off"]
    for style, service in services.items():
        assert service.prepare(f"{style}-c", *hasty).vote == "yes"
    servers[1].stop()
    answers = []
    for style, service in services.items():
        for call in (
            lambda service=service, style=style: service.prepare(f"{style}-p", *hasty),
            lambda service=service, style=style: service.commit(f"{style}-c"),
            lambda service=service, style=style: service.operation(
                "commit-one-phase", f"{style}-o", payload={"steps": hasty}),
        ):
            answers.append(pool.submit(service.until_done, call))
    wait_until(lambda: answered(answers) or len(waiting(replicated)) == len(answers), "all to wait for the standby")
    assert answered(answers) == []
    first = waiting(replicated)
    replicated.execute(f"SELECT {interrupt}(pid) FROM unnest(ARRAY{sorted(first)}) AS pid")
    wait_until(lambda: answered(answers) or len(waiting(replicated) - first) == len(answers), "all to wait once more")
    assert answered(answers) == []
    servers[1].start()
    told = [answer.result() for answer in answers]
    assert [answer.vote or answer.outcome for answer in told] == ["yes", "committed", "committed"] * len(services)


@pytest.mark.parametrize("interrupt", ["pg_cancel_backend", "pg_terminate_backend"])
def test_steps_whose_shared_commit_is_cut_off_are_unknown(
    servers: tuple[PostgresCluster, Standby], replicated: Database, pool: ThreadPoolExecutor, interrupt: str
) -> None:
    """They are committed at the primary, so even without a connection none may say that nothing is done."""
    service = replicated.service(batch_patience_ms=60_000)
    allow = f"SET synchronous_commit = local; ALTER DATABASE {replicated.name} ALLOW_CONNECTIONS "
    waits = f"FROM pg_stat_activity WHERE datname = '{replicated.name}' AND wait_event = 'SyncRep'"

    def cut_off_one_commit() -> list[str] | None:
        wait_until_shared(replicated, service)
        servers[1].stop()
        xids = new_xids(4)
        answers = pool.submit(batch, service, inserts(xids))
        # Long after the time limit of a group's statements.
        wait_until(lambda: replicated.execute(f"SELECT 1 {waits} AND xact_start < now() - interval '200 ms'"), "the commit waits")
        assert not answers.done()
        if len(waiting(replicated)) > 1:  # a busy machine has split the group
            servers[1].start()
            answers.result()
            return None
        servers[0].execute("postgres", allow + "false")
        servers[0].execute("postgres", f"SELECT {interrupt}(pid) {waits}")
        statuses = [answer["status"] for answer in answers.result()]
        servers[0].execute("postgres", allow + "true")
        servers[1].start()
        # A step that the group has left out never began.
        assert statuses == [500 if replicated.count(xid) else 503 for xid in xids]
        return None if 503 in statuses else xids

    xids = wait_until(cut_off_one_commit, "a whole batch has shared a commit", 120)
    assert commits_of(replicated, xids) == 1
    assert [answer["outcome"] for answer in batch(service, inserts(xids))] == ["committed"] * len(xids)
    assert [replicated.count(xid) for xid in xids] == [1] * len(xids)


def test_vote_that_is_repeated_holds_after_the_fail_over(pool: ThreadPoolExecutor) -> None:
    """A branch is listed as prepared while its PREPARE waits: a yes for that would be lost with the primary."""
    with PostgresCluster(settings=UNSYNCED) as primary, Standby(primary) as standby:
        primary.reload(synchronous_standby_names=Standby.NAME)
        database = Database(primary)
        replicas = [database.service(), database.service()]
        try:
            assert replicas[0].prepare("before", INSERT).vote == "yes"
            frozen = standby.pids()
            for pid in frozen:
                freeze(pid)
            votes = [pool.submit(replicas[0].prepare, "x", INSERT)]
            wait_until(lambda: "concordat:x:0" in database.prepared(), "the branch to be listed")
            votes.append(pool.submit(replicas[1].prepare, "x", INSERT))
            wait_until(lambda: answered(votes) or len(waiting(database)) == 2, "both to wait for the standby")
            assert answered(votes) == []
            for pid in frozen:
                os.kill(pid, signal.SIGCONT)
            assert [vote.result().vote for vote in votes] == ["yes", "yes"]
            primary.kill()
            standby.promote()
            successor = database.service(url=standby.url(database.name))
            assert successor.commit("x").status == 200
            assert standby.execute(database.name, "SELECT count(*) FROM item") == [(1,)]
        finally:
            for service in database.services:
                service.stop()
