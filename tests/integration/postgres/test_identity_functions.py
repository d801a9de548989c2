"""The SQL functions keep the database's ids, and the first use of each branch."""

import json
import re

import psycopg
import pytest
import use_stories as stories
from aged_postgres import install_release
from modelled_subjects import Functions, ThinFunctions
from sql_service import Calls
from stack import SOURCE, wait_until
from use_stories import COMMITTED, FIRST, OTHER_REQUEST, PREPARED, REPEATED, RESTORED, STEP


def story_of(subject):
    return stories.Story(subject.send, subject.sql, lambda statement: {"steps": [statement]})


def call_with(use):
    return json.dumps({"operation": "prepare", "epoch": 1, "use": use})


def test_the_stories_of_uses(database):
    subject = Functions(database, reserves=False)
    for subject.reserves, more in ((False, stories.OF_STEPS), (True, [])):
        for play in stories.OF_ALL_BRANCHES + more:
            play(story_of(subject))
        stories.a_branch_keeps_its_stamp(story_of(subject), subject.in_doubt)


def test_the_thin_functions_keep_the_first_use(database):
    subject = ThinFunctions(database, reserves=False)
    for play in stories.OF_ALL_BRANCHES + stories.OF_STEPS:
        play(story_of(subject))
    stories.a_branch_keeps_its_stamp(story_of(subject), subject.in_doubt)

    story = story_of(subject)
    story.expect("prepare", FIRST, PREPARED)
    story.expect("commit", None, {})
    database.execute("DELETE FROM concordat_branch")  # as the clean-up does after a day
    story.expect("prepare", OTHER_REQUEST, COMMITTED | {"status": 409}, payload={"steps": []})


def test_the_thin_functions_leave_what_the_full_ones_leave(database, calls):
    def taken(xid, use=FIRST):
        with calls.connection.transaction(force_rollback=True):
            thin = json.loads(calls.call("take", xid, 0, use) or "null")
        with calls.connection.transaction(force_rollback=True):
            assert thin == json.loads(calls.call("claim_call", xid, 0, call_with(use)) or "null")
        return thin and thin["use"]

    calls.call("answer", "abort", "ended", 0, "the transaction was aborted")
    database.execute("DELETE FROM concordat_branch")
    for xid in ("new", "reserved", "locked", "ended"):
        assert calls.call("record", xid, 0, call_with(FIRST), "0a2c", 1, FIRST) is None
    assert calls.call("stored_use", "ended", 0) is None
    database.execute("UPDATE concordat_branch SET reserved = true WHERE xid = 'reserved'")
    database.execute("SELECT pg_advisory_lock(hashtextextended(concordat_gid('locked', 0), 0))")
    assert [taken(xid) for xid in ("new", "reserved", "locked", "ended", "lost")] == [FIRST, None, None, None, None]
    assert taken("new", REPEATED) == FIRST


def test_no_call_is_recorded_that_recovery_cannot_read(calls):
    with pytest.raises(psycopg.errors.UntranslatableCharacter):
        calls.call("record", "x", 0, json.dumps({"epoch": 1, "metadata": {"name": "\0"}}), "0a2c", 1, FIRST)


def test_a_use_lasts_as_long_as_its_outcome(database):
    subject = Functions(database, reserves=False)
    story = story_of(subject)
    story.expect("prepare", FIRST, PREPARED)
    subject.age(story.xid, 31, is_leap=False)
    story.expect("commit", None, {})
    subject.age(story.xid, 29, is_leap=False)
    assert subject.calls.call("forget_uses", "1 day") == 0
    assert subject.calls.call("enter_all", json.dumps([[story.xid, 0, call_with(OTHER_REQUEST), "1", None]])) == "[]"
    story.expect("prepare", OTHER_REQUEST, COMMITTED | {"status": 409}, payload={"steps": []})
    story.expect("prepare", RESTORED, COMMITTED | {"vote": "yes"})
    subject.age(story.xid, 31, is_leap=False)
    assert subject.sql("SELECT xid FROM concordat_use") == []


def test_a_use_whose_work_was_never_done(database, calls):
    """Its call may still be about to claim the branch, so only a claim can replace it."""
    assert calls.call("enter_all", json.dumps([["x", 0, call_with(FIRST), "1", None]])) == "[0]"
    assert calls.call("enter", "x", 0, call_with(REPEATED), "1") is None
    for operation, stored in (("prepare", FIRST), (STEP, REPEATED)):
        with calls.connection.transaction(force_rollback=True):
            claim = calls.call("claim_call", "x", 0, json.dumps({"operation": operation, "use": REPEATED}))
            assert (json.loads(claim)["use"], calls.call("stored_use", "x", 0)) == (stored, stored)


def test_no_work_begins_if_a_crash_has_lost_the_call(database, calls):
    """concordat_enter() commits without a flush. Without its rows, a branch knows neither stamp nor peers."""

    def is_claimed():
        with calls.connection.transaction(force_rollback=True):
            return bool(calls.call("claim_call", "x", 0, call_with(FIRST)))

    assert calls.call("enter", "x", 0, call_with(FIRST), "1") is None
    database.execute("DELETE FROM concordat_use")
    assert is_claimed(), "a replica of 0.5.0 stores a call without its use"
    database.execute("DELETE FROM concordat_branch")
    assert not is_claimed()
    assert json.loads(calls.call("answer", "prepare", "x", 0))["status"] == 503
    assert not is_claimed(), "the row that an answer leaves has no context"
    assert calls.call("enter", "x", 0, call_with(FIRST), "1") is None
    assert is_claimed()


def test_no_branch_is_prepared_after_the_check_of_an_abort(database, calls):
    check = f"SELECT concordat_check_abort('x', 0, '{call_with(RESTORED)}')::jsonb -> 'status'"
    for is_claimed, status in ((True, 503), (False, None)):
        with calls.connection.transaction(force_rollback=True):
            assert bool(calls.call("claim", "x", 0)) == is_claimed
            assert database.execute(check) == [(status,)]
        assert database.execute(check) == [(None,)]


def test_replicas_that_start_together_get_one_id(database, calls, pool):
    with calls.connection.transaction():
        calls.connection.execute("SET TRANSACTION READ ONLY")
        assert calls.call("identify", None) == ""
    with calls.connection.transaction():
        first = calls.call("identify", None)
        second = pool.submit(database.execute, "SELECT concordat_identify()")
        wait_until(
            lambda: second.done() or calls.one("SELECT true FROM pg_locks WHERE NOT granted"), "the second waits"
        )
    assert re.fullmatch("[0-9a-f]{16}", first)
    assert second.result() == [(first,)]
    database.execute("DELETE FROM concordat_identity")
    assert calls.call("identify", first) == first


def test_the_migration_extends_the_privileges_of_a_role_and_waits_for_no_prepared_branch(empty_database):
    database, role = empty_database, f"shop_of_{empty_database.name}"
    install_release(database.execute, "0.5.0")
    old = Calls(database.url)
    with old.connection:
        old.prepare("held", 0, {"operation": "prepare", "epoch": 1, "payload": {"steps": [], "vote": "yes"}})
    database.execute(f"CREATE ROLE {role} LOGIN")
    database.execute(f"GRANT ALL ON item, concordat_outcome, concordat_branch, concordat_alarm TO {role}")
    database.execute((SOURCE / "migrations/participant.sql").read_text(encoding="utf-8"))
    assert database.prepared() == ["concordat:held:0"]
    database.execute("COMMIT PREPARED 'concordat:held:0'")
    subject = Functions(database, reserves=False)
    subject.url = database.url.replace("concordat@", f"{role}@")
    story, calls = story_of(subject), Calls(subject.url)
    story.expect("prepare", FIRST, PREPARED)
    story.expect("abort", FIRST, {"outcome": "aborted"})
    with calls.connection:
        assert (calls.home["identity"], calls.home["problem"]) == (True, None)
        assert calls.call("forget", 0) > 0


def test_a_leap_of_the_clock_keeps_the_stamp_and_peers_of_running_work(database, calls):
    """Without its row, a branch that prepares a moment later would not know whom to ask for its outcome."""
    for xid, age, left in (("running", "25 hours", ["running"]), ("later", "9 hours", ["later"])):
        assert calls.call("enter", xid, 0, call_with(FIRST), "1") is None
        database.execute(f"UPDATE concordat_branch SET created_at = now() - interval '{age}' WHERE xid = '{xid}'")
        calls.call("forget")
        assert [xid for (xid,) in database.execute("SELECT xid FROM concordat_branch")] == left
