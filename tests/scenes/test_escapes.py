"""The work of a branch cannot escape its transaction."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from stack import wait_until
from stage import new_id

pytestmark = pytest.mark.timeout(func_only=True)
both_ways = pytest.mark.parametrize("operation", ["prepare", "commit-one-phase"])


def assert_all_or_nothing(store, operation, xid, answer, everything):
    """A store may refuse the work, or make the escape harmless."""
    if answer.member("vote") == "yes":
        assert store.items(xid) == [] or not store.prepares
        store.end("commit", xid)
    is_done = answer.member("vote") == "yes" or answer.member("outcome") == "committed"
    assert store.items(xid) == (everything if is_done else []), (operation, answer.text)
    assert store.prepared() == []


def test_repeated_calls_do_the_work_once(play):
    @play
    def _(store):
        first, second, step = new_id(), new_id(), new_id()
        for xid, decision in ((first, "commit"), (second, "abort")):
            for _ in range(2):
                store.prepare(xid, ["insert", xid])
            assert store.items(xid) == []
            for _ in range(2):
                store.end(decision, xid)
        for _ in range(2):
            assert store.work("commit-one-phase", step, ["insert", step]).member("outcome") == "committed"
        assert [store.items(xid) for xid in (first, second, step)] == [[first], [], [step]]


def assert_commits_nothing(store, operation, commit):
    xid = new_id()
    store.work(operation, xid, ["sql", f"INSERT INTO item (id) VALUES ('{xid}a')"], commit, ["refuse", "no"])
    assert (store.items(xid), store.state(xid)) == ([], "aborted")


@both_ways
def test_a_commit_in_the_work_commits_nothing(play, operation):
    @play
    def _(store):
        assert_commits_nothing(store, operation, ["commit"])
        if store.kind == "mariadb":  # the server commits before such a statement
            assert_commits_nothing(store, operation, ["sql", "ANALYZE LOCAL TABLE note"])


@both_ways
def test_the_sql_text_commit_commits_nothing(play, operation):
    play(lambda store: assert_commits_nothing(store, operation, ["sql", "COMMIT"]))


@both_ways
@pytest.mark.parametrize("ending", ["commit", "rollback"])
def test_work_goes_on_after_the_method_that_ends_it(play, operation, ending):
    @play
    def _(store):
        xid = new_id()
        actions = ["insert", xid + "a"], ["try", [ending]], ["try", ["insert", xid + "b"]]
        assert_all_or_nothing(store, operation, xid, store.work(operation, xid, *actions), [xid + "a", xid + "b"])


@both_ways
@pytest.mark.parametrize("ending", ["COMMIT", "ROLLBACK"])
def test_work_goes_on_after_sql_that_ends_it(play, operation, ending):
    @play
    def _(store):
        xid = new_id()
        first, second = (["sql", f"INSERT INTO item (id) VALUES ('{xid}{one}')"] for one in "ab")
        answer = store.work(operation, xid, first, ["try", ["sql", ending]], ["try", second])
        assert_all_or_nothing(store, operation, xid, answer, [xid + "a", xid + "b"])


def step_around(store, xid, statement):
    """Writes the items a and b. Between them it ignores the error of the statement."""
    first, second = (["sql", f"INSERT INTO item (id) VALUES ('{xid}{one}')"] for one in "ab")
    return store.work("commit-one-phase", xid, first, ["try", ["sql", statement]], ["try", second])


@pytest.mark.parametrize(
    "body", ["COMMIT", "ROLLBACK", "ROLLBACK; SIGNAL SQLSTATE '45000'", "DROP TABLE IF EXISTS absent"]
)
def test_work_goes_on_after_a_procedure_that_ends_it(play, body):
    @play
    def _(store):
        if store.kind == "postgresql":  # no procedure can end its caller's transaction
            return
        xid = new_id()
        store.sql(f"CREATE PROCEDURE end_{xid}() BEGIN {body}; END")
        answer = step_around(store, xid, f"CALL end_{xid}()")
        if store.kind == "mariadb" and "ROLLBACK" not in body and store.items(xid):  # nothing can undo the commit
            assert (store.items(xid), answer.member("outcome")) == ([xid + "a"], "aborted")
        else:
            assert_all_or_nothing(store, "commit-one-phase", xid, answer, [xid + "a", xid + "b"])


def test_work_goes_on_after_a_deadlock(play):
    """InnoDB keeps the larger transaction, which is the rival."""

    @play
    def _(store):
        if store.kind == "postgresql":  # a deadlock is an error like any other
            return
        xid = new_id()
        server, name = store.dialect.server, store.dialect.name
        with ThreadPoolExecutor() as pool, server.connect(name) as connection, connection.cursor() as rival:
            connection.begin()
            rival.executemany("INSERT INTO item (id) VALUES (%s)", [(f"{xid}r{number}",) for number in range(100)])
            answer = pool.submit(step_around, store, xid, f"UPDATE item SET quantity = 1 WHERE id = '{xid}r0'")
            wait_until(lambda: store.lock_waits() or answer.done(), "the work waits for the rival")
            rival.execute(f"INSERT INTO item (id) VALUES ('{xid}a')")
        assert (answer.result().member("outcome"), store.items(xid)) == ("aborted", [])


@both_ways
def test_a_swallowed_error_is_no_success(play, operation):
    @play
    def _(store):
        xid = new_id()
        answer = store.work(operation, xid, ["insert", xid], ["try", ["sql", store.dialect.failing]])
        assert_all_or_nothing(store, operation, xid, answer, [xid])


@both_ways
def test_the_handle_ends_with_the_function(play, operation):
    @play
    def _(store):
        xid = new_id()
        store.work(operation, xid, ["keep"])
        assert store.post("/kept", id=xid).status == 500
        if operation == "prepare":
            store.end("commit", xid)
        assert store.items(xid) == []


@pytest.mark.parametrize("last", [["refuse", "no"], ["sql", "SELECT 1"]], ids=["refused", "aborted"])
def test_queries_under_way_stay_in_the_transaction(play, last):
    @play
    def _(store):
        xid = new_id()
        slow = ["sql", store.dialect.slow]
        detached = [["detach", slow, ["sql", f"INSERT INTO item (id) VALUES ('{xid}{one}')"]] for one in "ab"]
        store.work("prepare", xid, ["insert", xid], *detached, last if store.prepares else ["refuse", "no"])
        store.end("abort", xid)
        assert store.post("/detached").status == 200
        assert (store.items(xid), store.prepared()) == ([], [])
