"""The rules of the stored procedures that the contract's check does not reach."""

import contextlib
import json

import pymysql
import pytest
from mysql_branches import insert, new_name, work
from page_participant import call_on

only_xa = pytest.mark.parametrize("style", ["xa_on_mysql"])


def test_the_number_of_an_error_gives_its_kind_and_no_text_is_a_mark(page):
    def fail(why, error=None):
        answer = page.call("answer", operation="commit-one-phase", xid=new_name(), branch=32768, why=why, error=error)
        return answer.get("kind", answer["status"]), answer["reason"]

    assert fail("deadlock", 1213) == ("conflict", "retryable: error 1213: deadlock")
    assert fail("Duplicate entry 'secret'", 1062) == ("service", "error 1062: Duplicate entry")
    assert [fail("gone", error)[0] for error in (1290, 2013)] == [503, 503]
    for mark in ("undone", "settled", "the\ttransaction was aborted"):
        assert fail(mark + "\nmore") == ("service", f"refused: {mark}")
    for text in ("Undone", "undone ", '{"send": "\\ ü 🛒"}'):
        assert fail(text) == ("service", text)


def test_work_that_leaves_its_transaction_is_not_done(database, page):
    for ending in ("COMMIT", "ROLLBACK"):
        assert page.answer("commit-one-phase", ending, payload=work(ending, ending))["outcome"] == "aborted"
    assert (database.count("COMMIT"), database.count("ROLLBACK")) == (0 if page.ready["xa"] else 1, 0)
    with pytest.raises(pymysql.MySQLError, match="autocommit"):
        page.call("claim", operation="prepare", xid="loose", branch=0, body="{}")
    assert page.answer("status", "loose") == {"state": "unknown"}


@only_xa
def test_an_ignored_deadlock_cannot_be_prepared(database, page, pool):
    take = "UPDATE stock SET quantity = 0 WHERE sku = '{}'".format

    def function(cursor, *_):
        for statement in (take("desk"), take("lamp"), insert("late")):
            with contextlib.suppress(pymysql.MySQLError):
                cursor.execute(statement)

    page.function = function
    with database.server.connect(database.name) as heavier:
        for statement in ("BEGIN", take("lamp"), *[insert("weight")] * 30):
            heavier.query(statement)
        vote = pool.submit(page.answer, "prepare", "a", payload={})
        database.wait_for_statement("UPDATE%lamp%", heavier)
        heavier.query(take("desk"))
    assert (vote.result().get("vote") != "yes", database.count("late"), database.undecided()) == (True, 0, [])


def test_outcomes_are_listed_and_only_finished_branches_are_forgotten(database, page):
    for xid in "abc":
        page.answer("prepare", xid, payload=work(xid))
    page.answer("commit", "a")
    page.answer("abort", "b")
    ended = page.call("outcomes", branches=json.dumps([{"xid": xid, "branch": 0} for xid in "abcd"]))
    assert {one["xid"]: one["outcome"] for one in ended} == {"a": "committed", "b": "aborted", "d": "aborted"}
    assert (page.call("forget", keep_days=30), page.in_doubt(3_600_000)) == (0, [])
    assert page.call("forget", keep_days=0) >= 2
    assert [page.answer("status", xid)["state"] for xid in "abc"] == ["unknown", "unknown", "prepared"]
    assert page.answer("commit", "c")["outcome"] == "committed"


def test_recovery_finds_what_a_reservation_has_left(database, page):
    page.reserves = True
    begun = {"xid": "begun", "branch": 0, "body": '{"participant": "seats"}'}
    assert page.call("enter_reservation", **begun, payload=json.dumps({"release": [insert("ü")]})) == {}
    assert page.answer("seal", "begun")["outcome"] == "aborted"
    assert page.call("enter_reservation", **begun, payload="{}") is None
    assert page.answer("commit-one-phase", "step", payload={"confirm": ["no SQL"]}, participant="x")["status"] == 500
    assert page.answer("seal", "step")["status"] == 500
    for name, outcome in (("seats", "aborted"), ("x", "committed")):
        listed = page.call("reservations_in_doubt", participants=json.dumps([name]), older_than_ms=0)
        assert [one["outcome"] for one in listed] == [outcome]
    assert [page.answer("abort", "begun")["outcome"] for _ in range(2)] == ["aborted"] * 2
    assert database.count("ü") == 1


def test_a_ballot_proposes_the_highest_accepted_value_once(page):
    def tally(result, *answers):
        heard = [{"acceptor": acceptor, "answer": {"granted": True} | more} for acceptor, more in answers]
        return page.call("tally", xid="a", branch=0, ballot=result["ballot"], answers=json.dumps(heard))

    def accepted(value, number):
        return {"accepted_value": value, "accepted_ballot": {"round": number, "proposer": 2}}

    peers = [{"branch": one, "base_url": "http://127.0.0.1:1/"} for one in range(4)]
    members = {"protocol": "3pc", "quorum": 3, "coordinator_is_acceptor": True, "capability": "4f"}
    page.answer("prepare", "a", payload={}, participants=peers, **members)
    assert page.call("propose", xid="a", branch=0, overdue_ms=-1) == {}
    outbid, promise = (page.call("propose", xid="a", branch=0, overdue_ms=3000) for _ in range(2))
    assert [one["acceptor"] for one in promise["requests"]] == [1, 2, 3, 65535]
    assert tally(outbid, (1, {}), (2, {})) == tally(promise, (1, {}), (1, {}), (2, {"granted": False})) == {}
    accept = tally(promise, (1, accepted("aborted", 9)), (2, accepted("committed", 10)))
    body = {"ballot": {"round": 2, "proposer": 1}, "value": "committed", "capability": "4f"}
    assert json.loads(accept["requests"][0]["body"]) == body
    assert tally(promise, (1, accepted("aborted", 9)), (3, {})) == tally(accept, (1, {})) == {}
    assert tally(accept, (1, {}), (2, {})) == tally(outbid, (1, {"outcome": "committed"})) == {"outcome": "committed"}
    page.answer("abort", "a")


def test_a_fence_rejects_older_tokens(page):
    for token in (7, 8, 7):
        page.call("fence", lock="billing", token=token)
    assert page.call("fenced", lock="billing", token=8) == {}
    for token, text in ((7, "has been lost"), (9, "concordat_fence_1")):
        with pytest.raises(pymysql.MySQLError, match=text):
            page.call("fenced", lock="billing", token=token)


@only_xa
def test_a_joined_part_outlives_a_crash_and_keeps_other_requests_out(database, page):
    def join(xid, access):
        return json.loads(database.execute(f"CALL concordat_join_1('{xid}', 'shop', '{access}')")[0][0] or "null")

    def claim(xid, part):
        return *part["begin"], insert(xid), f"CALL concordat_claim_joined_1('{xid}', 0, '{part['part']}')"

    with pytest.raises(pymysql.MySQLError, match="1792"):
        database.execute(*claim("a", join("a", "read")))
    vote = {"operation": "prepare", "xid": "a", "branch": 0, "body": '{"joined": true, "epoch": 0}'}
    assert page.call("answer", **vote)["status"] == 503
    copy = join("a", "write")
    for xid in "ab":
        part = join(xid, "write")
        database.execute(*claim(xid, part), f"XA END {part['id']}", f"XA PREPARE {part['id']}")
    database.server.kill()
    database.server.start()
    assert [join("a", access) is None for access in ("read", "write", "independent")] == [True, True, False]
    with pytest.raises(pymysql.MySQLError, match="1062"):
        database.execute(*copy["begin"])
    assert page.call("answer", **vote)["vote"] == "yes"
    assert {one["xid"]: one["context"] for one in page.in_doubt()} == {"a": json.loads(vote["body"]), "b": None}
    assert (page.answer("commit", "a")["outcome"], page.answer("abort", "b")["outcome"]) == ("committed", "aborted")
    assert database.execute(*claim("b", join("b", "write"))) == [(None,)]
    assert (database.count("a"), database.count("b"), page.in_doubt()) == (1, 0, [])


def test_readiness_names_each_remedy(database, page):
    def problem(prepares=0, ignored="[]"):
        with pymysql.connect(**login, database=database.name, autocommit=True, ssl_disabled=True) as connection:
            return call_on(connection.cursor(), "ready", prepares=prepares, ignored_tables=ignored)["problem"]

    login = {"unix_socket": str(database.server.socket), "user": (user := new_name()), "password": ""}
    grant = f"GRANT {{}} ON {database.name}.* TO {user}".format
    database.execute(f"CREATE USER {user}", grant("EXECUTE, SELECT, INSERT, UPDATE"))
    assert "GRANT SELECT, INSERT, UPDATE, DELETE" in problem()
    database.execute(grant("DELETE"))
    assert (problem(), page.ready["problem"]) == (None, None)
    assert problem(1) is None if page.reserves else "GRANT XA_RECOVER_ADMIN" in problem(1)
    page.answer("prepare", "a", payload=work("a"))
    for name, bad, good in (("sync_binlog", 0, 1), ("innodb_flush_log_at_trx_commit", 2, 1), ("read_only", 1, 0)):
        database.execute(f"SET GLOBAL {name} = {bad}")
        try:
            assert name in problem().replace("-", "_")
            if name == "read_only":
                with pytest.raises(pymysql.MySQLError, match="read-only"):
                    page.answer("commit", "a")
        finally:
            database.execute(f"SET GLOBAL {name} = {good}")
    assert page.answer("abort", "a")["status"] == 200
    database.execute("CREATE TABLE legacy (id int) ENGINE = MyISAM")
    assert ("ALTER TABLE legacy ENGINE = InnoDB" in problem(), problem(ignored='["legacy"]')) == (True, None)
    database.execute("DROP TABLE concordat_alarm")
    assert "concordat schema apply" in problem()


def test_branches_that_wait_hide_no_other(page):
    xids = [f"x{number:03}" for number in range(103)]
    for xid in xids:
        assert page.answer("prepare", xid, payload={})["vote"] == "yes"
    lists = [[one["xid"] for one in page.in_doubt()] for _ in range(8)]
    for xid in xids:
        page.answer("commit", xid)
    assert all(len(one) == 100 and one == sorted(one) and one[0] == xids[0] for one in lists)
    assert set().union(*lists) == set(xids)
