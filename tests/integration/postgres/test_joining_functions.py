"""The SQL functions for endpoints that join a transaction."""

import json

import psycopg
import pytest
from sql_service import Calls
from stack import SOURCE
from test_functions import said

CALL = '{"operation": "prepare", "epoch": 1, "joined": true}'


@pytest.fixture
def database(empty_database):
    """Has the functions of the bundle, so a seeded bug in that file reaches the database without a build."""
    empty_database.execute((SOURCE / "migrations/participant.sql").read_text(encoding="utf-8"))
    return empty_database


def test_a_part_votes_only_when_it_is_prepared_and_keeps_others_out(calls, database):
    other = Calls(database.url)
    with other.connection:
        calls.connection.execute("BEGIN")
        assert calls.call("join", "x", "shop")
        assert said(other.call("vote", "x", 0, CALL))[0] == 503
        assert database.execute("TABLE concordat_branch") == []
        calls.connection.execute(calls.call("claim_joined", "x", 0) + "; ROLLBACK")
        with other.connection.transaction(force_rollback=True):
            assert other.call("join", "x", "shop", "write") is None
            assert other.call("join", "x", "shop", "read") is None
            assert other.call("join", "x", "shop", "independent")
            assert other.call("claim_joined", "x", 0) is None
        assert said(other.call("vote", "x", 0, CALL))[1] == "yes"


def test_a_part_cannot_claim_after_its_abort_or_outside_its_transaction(calls):
    calls.finish("abort", "x", 0)
    with calls.connection.transaction(force_rollback=True):
        calls.call("join", "x", "shop")
        assert calls.call("claim_joined", "x", 0) is None
    with pytest.raises(psycopg.errors.InvalidTransactionState):
        calls.call("claim_joined", "y", 0)


@pytest.mark.parametrize("access", ["read", "write"])
def test_a_part_cannot_rejoin_while_another_request_writes(calls, database, access):
    calls.connection.execute("BEGIN")
    part = json.loads(calls.call("open_part", "x", "shop", access))
    calls.connection.execute(part["commit"])
    other = Calls(database.url)
    with other.connection, other.connection.transaction(force_rollback=True):
        assert other.call("open_part", "x", "shop", "write")
        with calls.connection.transaction(force_rollback=True), pytest.raises(psycopg.errors.LockNotAvailable):
            calls.connection.execute(part["rejoin"])
    with calls.connection.transaction(force_rollback=True):
        calls.connection.execute(part["rejoin"])
        assert calls.call("claim_joined", "x", 0)


@pytest.mark.parametrize(("configured", "used"), [("off", "on"), ("on", "on"), ("remote_apply", "remote_apply")])
def test_a_vote_commits_durably_and_keeps_a_stronger_setting(calls, configured, used):
    """The vote calls concordat_enter(), which switches synchronous_commit off."""
    calls.connection.execute(f"SET synchronous_commit = {configured}")
    calls.connection.execute("BEGIN")
    calls.call("join", "x", "shop")
    calls.connection.execute(calls.call("claim_joined", "x", 0) + "; ROLLBACK")
    with calls.connection.transaction():
        assert said(calls.call("vote", "x", 0, CALL))[1] == "yes"
        assert calls.one("SHOW synchronous_commit") == used
