"""Branches of both styles under faults that the contract's check cannot cause: of connections, locks and the server."""

import itertools
import re

import pytest
from branch_process import FakeCoordinator, exchange
from mysql_branches import insert, new_name, work
from stack import wait_until
from wiretap import Wiretap

PEERS = [{"branch": number, "participant": f"p{number}", "base_url": "http://127.0.0.1:1"} for number in range(3)]


def take(sku, way="run"):
    return {way: "UPDATE stock SET quantity = quantity - 1 WHERE sku = ?", "values": [sku]}


def test_a_vote_and_a_commit_take_one_round_trip_each(database):
    with Wiretap(database.server.port) as tap:
        service = database.service(url=database.server.url(database.name, tap.port), confirms=False)

        def trips(operation, xid, payload=None):
            tap.commands.clear()
            answer = service.once(operation, xid, payload)
            assert (answer.vote or answer.outcome) in ("yes", "committed"), answer
            return len(tap.commands)

        # Recovery looks once at the start, and readiness last. It may have opened a second connection.
        wait_until(lambda: sum(b"engine <>" in command for command in tap.commands) == 2, "recovery has looked")
        assert service.ask("prepare", "warm", work("warm")).vote == "yes"
        assert service.ask("commit", "warm").outcome == "committed"
        assert trips("prepare", "a", work("a", take("lamp", "require"))) == 1
        assert trips("commit", "a") == 1
        assert trips("commit-one-phase", "b", work("b", take("lamp", "require"))) == 1
        assert trips("prepare", "c", work("c", take("lamp"))) == 2
    assert database.count("a") == database.count("b") == 1


def test_no_connection_both_starts_xa_transactions_and_ends_prepared_ones(database):
    """MySQL can crash if such a connection meets an XA RECOVER."""
    with Wiretap(database.server.port) as tap:
        service = database.service(url=database.server.url(database.name, tap.port))
        for decision, outcome in (("commit", "committed"), ("abort", "aborted")):
            assert service.ask("prepare", decision, work(decision)).vote == "yes"
            assert [service.ask(decision, decision).outcome for _ in range(2)] == [outcome] * 2
    uses = [(b"XA START" in text, bool(re.search(rb"XA (COMMIT|ROLLBACK) \S+,1$", text, re.MULTILINE)))
            for text in map(b"\n".join, tap.connections)]
    assert (True, True) not in uses
    assert ((False, True) in uses) == (database.style == "xa")


@pytest.mark.parametrize(("calls", "members", "answer", "effects"), [
    (("prepare", "commit"), {}, "committed", 1), (("prepare", "abort"), {}, "aborted", 0), (("prepare",), {"vote": "no"}, "no", 0),
    (("commit-one-phase",), {"result": "7"}, "committed", 1)], ids=["commit", "abort", "no", "one_phase"])
def test_any_request_or_answer_may_be_lost(database, calls, members, answer, effects):
    with Wiretap(database.server.port) as tap:
        service = database.service(url=database.server.url(database.name, tap.port))
        for trip in itertools.count():
            for lost in ("request", "answer", "rest"):
                xid = new_name()
                tap.loss = (len(tap.commands) + trip, lost)
                answers = [service.ask(call, xid, work(xid, take("lamp"), **members)) for call in calls]
                has_lost, tap.loss = tap.loss is None, None
                assert (answers[-1].vote or answers[-1].outcome) == answer, (trip, lost, answers)
                assert answers[-1].body.get("result") == (7 if "result" in members else None)
                assert (database.count(xid), database.undecided()) == (effects, []), (trip, lost)
            if not has_lost:
                break
    assert trip >= 2


def test_votes_and_tombstones_survive_a_crash_of_the_server(database):
    """Recovery finds the coordinator in a row that only the prepared transaction has written."""
    service = database.service()
    coordinator = FakeCoordinator()
    try:
        for xid in ("kept", "dropped"):
            assert service.ask("prepare", xid, work(xid), coordinators=[coordinator.url]).vote == "yes"
        assert service.ask("abort", "late").outcome == "aborted"
        database.server.kill()
        assert service.once("commit", "kept").status in (500, 503)
        assert service.problem() != ""
        database.server.start()
        assert service.ask("prepare", "kept", work("kept"), coordinators=[coordinator.url]).vote == "yes"
        assert service.ask("prepare", "late", work("late")).vote == "no"
        coordinator.outcomes |= {"kept": "committed", "dropped": "aborted"}
        database.service(interval_ms=100, grace_ms=0)
        wait_until(lambda: not database.undecided(), "recovery has ended both branches")
    finally:
        coordinator.close()
    assert [database.count(name) for name in ("kept", "dropped", "late")] == [1, 0, 0]


@pytest.mark.parametrize("style", ["xa_on_mysql"])
def test_a_yes_survives_a_crash_during_an_ordinary_commit(database, pool):
    """MySQL's recovery rolls prepared branches back if their format id is not that of its own commits.

    No replica acknowledges the commit, so it stays half done until the crash.
    """
    service = database.service()
    assert service.ask("prepare", "kept", work("kept")).vote == "yes"
    database.execute("FLUSH BINARY LOGS", "INSTALL PLUGIN rpl_semi_sync_source SONAME 'semisync_source.so'",
                     "SET GLOBAL rpl_semi_sync_source_timeout = 3600000, GLOBAL rpl_semi_sync_source_enabled = ON")
    try:
        pool.submit(database.execute, insert("ordinary"))
        wait_until(lambda: database.execute("SELECT 1 FROM information_schema.processlist WHERE state LIKE '%semi-sync ACK%'"),
                   "the commit waits for a replica")
    finally:
        database.server.kill()
    database.server.start()
    database.execute("UNINSTALL PLUGIN rpl_semi_sync_source")
    assert database.undecided() == ["kept"]
    assert service.ask("commit", "kept").status == 200
    assert [database.count(name) for name in ("kept", "ordinary")] == [1, 1]


def test_an_abort_during_the_work_wins(database, pool):
    first, second = database.service(), database.service()
    with database.server.connect(database.name) as holder:
        holder.query("BEGIN")
        holder.query("UPDATE stock SET quantity = 5 WHERE sku = 'lamp'")
        vote = pool.submit(first.once, "prepare", "a", work("a", take("lamp")))
        database.wait_for_statement("%UPDATE stock%", holder)
        abort = pool.submit(second.ask, "abort", "a")
        if database.style == "xa":  # another call may still commit, so the answer must not say that nothing happens
            assert second.once("commit-one-phase", "a", work("a")).status == 500
    assert vote.result().vote == "yes"
    assert abort.result().outcome == "aborted"
    assert (database.count("a"), database.undecided()) == (0, [])
    assert first.ask("prepare", "a", work("a", take("lamp"))).vote == "no"


@pytest.mark.parametrize("style", ["xa_on_mysql"])
def test_a_step_that_is_being_committed_is_not_taken_for_prepared(database, pool):
    """XA RECOVER lists it meanwhile. After a refusal the coordinator would abort the saga and not undo the step."""
    first, second = database.service(), database.service()
    database.execute("SET GLOBAL binlog_group_commit_sync_delay = 1000000")
    try:
        step = pool.submit(first.ask, "commit-one-phase", "a", work("a"))
        wait_until(lambda: step.done() or database.undecided(), "the server lists the step")
        others = [pool.submit(second.ask, "commit-one-phase", "a", work("a")), pool.submit(second.ask, "seal", "a")]
        answers = [one.result() for one in (step, *others)]
    finally:
        database.execute("SET GLOBAL binlog_group_commit_sync_delay = 0")
    assert [(answer.status, answer.outcome) for answer in answers] == [(200, "committed")] * 3
    assert database.count("a") == 1


def test_the_function_puts_its_work_off(database):
    """A branch that has ended gives its outcome instead."""
    service = database.service()
    for operation in ("prepare", "commit-one-phase"):
        answer = service.once(operation, operation, work("a", {"run": "SELECT 1"}, {"later": 700}))
        assert (answer.status, answer.body["retry_after_ms"], database.count("a")) == (503, 700, 0)
    assert service.ask("commit-one-phase", "commit-one-phase", work("a")).outcome == "committed"
    assert service.once("commit-one-phase", "commit-one-phase", work("a", {"later": 700})).outcome == "committed"


def test_a_lock_that_stays_taken_is_a_retryable_no(database):
    """MySQL undoes only the statement that waited, and would commit the rest."""
    service = database.service(lock_timeout=1)
    with database.server.connect(database.name) as holder:
        holder.query("BEGIN")
        holder.query("UPDATE stock SET quantity = 5 WHERE sku = 'lamp'")
        answer = service.ask("prepare", "a", work("a", take("lamp", "swallow")))
    assert (answer.vote, answer.reason.split(": ")[:2]) == ("no", ["retryable", "error 1205"])
    assert database.count("a") == 0


def test_nothing_is_sent_after_a_deadlock(database, pool):
    """The server has ended a local transaction then, and would commit each further statement."""
    service = database.service()
    with database.server.connect(database.name) as other:
        other.query("BEGIN")
        other.query("INSERT INTO item (name) VALUES " + ", ".join(["('heavier')"] * 100))  # InnoDB rolls the lighter one back
        other.query("UPDATE stock SET quantity = 5 WHERE sku = 'desk'")
        vote = pool.submit(service.ask, "prepare", "a", work("a", take("lamp"), take("desk", "swallow"), {"swallow": insert("a")}))
        database.wait_for_statement("UPDATE stock%desk%", other)
        other.query("UPDATE stock SET quantity = 5 WHERE sku = 'lamp'")
        answer = vote.result()
    assert (answer.vote, answer.reason.split(": ")[:2]) == ("no", ["retryable", "error 1213"])
    assert (database.count("a"), database.undecided()) == (0, [])


def test_a_later_epoch_brings_its_capability_and_fences_earlier_ones(database):
    """A leader whose BEGIN was lost had another capability. A call with other work changes none."""
    service = database.service()
    assert service.ask("prepare", "a", work("a"), epoch=1, capability="first").vote == "yes"
    assert service.ask("prepare", "a", work("a"), epoch=2, capability="second").vote == "yes"
    assert service.ask("prepare", "a", work("b"), epoch=3, capability="third").status == 409
    assert [service.state("a", capability) for capability in ("first", "second", "third")] == [403, "prepared", 403]
    assert service.ask("prepare", "a", work("a"), epoch=2, capability="second").reason == "a later epoch has been seen"


def test_a_reader_leaves_no_trace_but_its_vote(database):
    service = database.service()
    reader = work("a", vote="read_only")
    assert [service.ask("prepare", "a", reader).vote for _ in range(2)] == ["read_only"] * 2
    assert service.ask("seal", "a").status == 409  # peers would take a tombstone for the outcome
    assert service.ask("commit-one-phase", "b", reader).outcome == "committed"
    # In three-phase commit it stays as an acceptor, with nothing to release.
    assert service.ask("prepare", "c", reader, protocol="3pc", participants=PEERS, quorum=2, capability="c").vote == "yes"
    assert database.undecided() == ["c"]
    assert service.ask("abort", "c").outcome == "aborted"
    assert (database.count("a"), service.calls("release", "c")) == (0, 0)


def test_a_reader_that_is_asked_for_its_result_votes_yes(database):
    service, reader = database.service(), work("a", vote="read_only")
    votes = [service.ask("prepare", "a", reader, wants_result=True) for _ in range(2)]
    assert [(one.vote, one.body["result"]) for one in votes] == [("yes", None)] * 2
    assert service.ask("commit", "a").outcome == "committed"
    assert [service.ask("commit-one-phase", "b", reader, wants_result=True).body["result"] for _ in range(2)] == [None] * 2
    assert (database.count("a"), service.calls("confirm", "a")) == (0, 0)


def test_one_of_many_equal_ballots_is_promised(database, pool):
    services = [database.service(), database.service()]
    assert services[0].ask("prepare", "a", work("a"), protocol="3pc", participants=PEERS, quorum=2, capability="c").vote == "yes"

    def promise(service, number):
        body = {"ballot": {"round": number, "proposer": 2}, "capability": "c"}
        return exchange(service.port, "POST", "/v1/branches/a/0/ballots/promise", body).body.get("granted", False)

    for number in range(1, 6):
        assert sum(pool.map(promise, services * 4, [number] * 8)) == 1


def test_a_step_keeps_its_result_until_it_is_undone(database):
    service = database.service()
    step = work("a", result='{"seat": "it\'s \\\\ é"}')
    assert [service.ask("commit-one-phase", "a", step).body["result"] for _ in range(2)] == [{"seat": "it's \\ é"}] * 2
    undo = {"compensates": "step", "branch": 0, "payload": {"steps": step["release"]}, "result": 7}
    assert service.ask("commit-one-phase", "a", undo, branch=32768).outcome == "committed"
    assert "undo a 7" in service.log_text()
    assert (database.count("a"), service.ask("seal", "a").outcome) == (0, "aborted")


def test_without_an_undo_handler_the_work_never_gets_the_undo(database):
    undo, service = {"compensates": "step", "branch": 0, "payload": {}, "result": "7"}, database.service(undo=False)
    assert service.ask("commit-one-phase", "a", work("a")).outcome == "committed"
    reasons = {service.ask("commit-one-phase", "a", undo, branch=one).reason for one in (32768, 32832)}
    assert (reasons, service.calls("work", "a")) == ({"this service has no undo: give it an undo handler"}, 1)


def test_a_handler_writes_through_the_pool_only_in_an_outside_block(database):
    service = database.service()
    write = {"url": database.server.url(database.name), "beside": "INSERT INTO item (name) VALUES ('audit')"}

    def run(xid, *steps):
        return service.ask("commit-one-phase", xid, {"steps": steps})

    assert "bypass:" in run("alone", write).reason
    assert "bypass:" in run("local", write | {"in_transaction": True}).reason
    assert "bypass:" in run("ddl", write | {"beside": "TRUNCATE item"}).reason
    reads = [write | {"beside": text} for text in ("SELECT * FROM item", "SHOW TABLES")]
    assert (run("read", *reads).outcome, database.count("audit")) == ("committed", 0)
    assert (run("outside", write | {"outside": True}, {"throw": "no"}).outcome, database.count("audit")) == ("aborted", 1)


def test_databases_of_one_server_do_not_share_branches(new_database):
    """A server has one list of XA ids. Long names of databases do not fit into them."""
    databases = [new_database(), new_database(new_name().ljust(64, "x")), new_database(new_name().ljust(64, "x"))]
    services = [database.service() for database in databases]
    xid = "x" * 64
    assert [service.ask("prepare", xid, work("a"), branch=65535).vote for service in services] == ["yes"] * 3
    for service, call in zip(services, ("commit", "abort", "commit"), strict=True):
        assert service.ask(call, xid, branch=65535).status == 200
    assert [database.count("a") for database in databases] == [1, 0, 1]


def test_xids_that_differ_in_case_are_two_branches(database):
    service = database.service()
    assert service.ask("abort", "order").outcome == "aborted"
    assert service.ask("commit-one-phase", "Order", work("a")).outcome == "committed"


def test_a_branch_that_contradicts_the_decision_raises_an_alarm(database):
    service = database.service()
    assert service.ask("abort", "aborted").outcome == "aborted"
    assert service.ask("commit-one-phase", "committed", work("a")).outcome == "committed"
    answers = [service.ask("commit", "aborted"), service.ask("abort", "committed"), service.ask("commit", "lost")]
    assert [(answer.status, answer.outcome) for answer in answers] == [(409, "aborted"), (409, "committed"), (409, None)]
    assert database.execute("SELECT xid, kind FROM concordat_alarm ORDER BY xid") == [
        (b"aborted", "heuristic_outcome"), (b"committed", "heuristic_outcome"), (b"lost", "prepared_branch_lost")]


def test_old_branches_are_forgotten_and_undecided_ones_are_not(database):
    service = database.service()
    assert service.ask("prepare", "open", work("a")).vote == "yes"
    for xid in ("old", "young"):
        assert service.ask("abort", xid).outcome == "aborted"
    table, column, aged = (("concordat_outcome", "decided_at", ["old"]) if database.style == "xa" else
                           ("concordat_reservation", "changed_at", ["old", "open"]))
    database.execute(*(f"UPDATE {table} SET {column} = {column} - INTERVAL 31 DAY WHERE xid = '{xid}' AND branch = 0" for xid in aged))
    assert database.service(start=False, forget=True).run_to_its_end() == "forgot 0"  # the clock may have leapt
    database.execute(f"UPDATE {table} SET {column} = {column} - INTERVAL 10 DAY WHERE xid = 'young' AND branch = 0")
    assert database.service(start=False, forget=True).run_to_its_end() == "forgot 1"
    assert [service.state(xid) for xid in ("open", "old", "young")] == ["prepared", "unknown", "aborted"]


def test_a_reason_of_the_service_is_no_mark(database):
    service = database.service()
    for operation in ("prepare", "commit-one-phase"):
        assert service.ask(operation, operation, {"steps": [{"throw": "settled"}]}).reason == "refused: settled"
        sealed = service.ask("seal", operation)
        assert (sealed.reason, sealed.body["kind"]) == ("refused: settled", "service")
