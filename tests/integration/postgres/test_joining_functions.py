"""The SQL functions for endpoints that join a transaction."""

import psycopg
import pytest
from sql_service import Calls
from test_functions import said

CALL = '{"operation": "prepare", "epoch": 1, "joined": true}'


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
