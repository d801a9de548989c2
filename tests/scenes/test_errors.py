"""An error is a refusal, a conflict or a reason to come later. Its origin and its type decide, never its text."""

import pytest
from stage import new_id, repeat

pytestmark = pytest.mark.timeout(func_only=True)
both_ways = pytest.mark.parametrize("operation", ["prepare", "commit-one-phase"])


def kind_of(store, operation, *actions, may_be_later=False):
    """The kind that a coordinator sees, and the answer. No row of the work may stay.

    A busy service can put any work off. So the call is repeated, unless the scene expects that answer.
    """
    xid = new_id()
    answer = repeat(
        lambda: store.send(operation, xid, payload={"do": [["insert", xid], *actions]}),
        lambda answer: answer.status != 503 or may_be_later,
    )
    assert store.items(xid) == []
    outcomes = store.sql(f"SELECT outcome FROM concordat_outcome WHERE xid = '{xid}'")
    if store.name == "cpp/statements-mariadb":  # it keeps the outcome in the row of the reservation
        outcomes = store.sql(f"SELECT state FROM concordat_reservation WHERE xid = '{xid}' AND state <> 'new'")
    if answer.status == 503:
        assert outcomes == [] and (answer.member("retry_after_ms") or "retry-after" in answer.headers)
        store.group.outcomes[xid] = "aborted"  # ends a reservation that has begun
        return "later", answer
    assert answer.member("vote") == "no" or answer.member("outcome") == "aborted", answer.text
    assert outcomes == [("aborted",)]
    return "conflict" if answer.member("reason").startswith("retryable: ") else "refused", answer


@both_ways
def test_errors_of_the_work_are_refusals(play, operation, nobody):
    @play
    def _(store):
        assert kind_of(store, operation, ["refuse", "sold out"])[1].member("reason") == "sold out"
        misleading = "retryable: connection refused, SQLSTATE 08006, deadlock detected 40P01"
        for failure in (["bug"], ["network", nobody], ["eof"], ["text", misleading]):
            kind, answer = kind_of(store, operation, ["fail", *failure])
            assert kind == "refused" and answer.member("reason").strip(" :"), (failure, answer.text)


@both_ways
def test_the_sqlstate_gives_the_kind(play, operation):
    @play
    def _(store):
        for code, kind in store.dialect.error_kinds:
            failure = ["sql", f"SELECT fail('{code}')"]
            assert kind_of(store, operation, failure, may_be_later=kind == "later")[0] == kind, code
        taken = new_id()
        store.sql(f"INSERT INTO item (id) VALUES ('{taken}')")
        kind, answer = kind_of(store, operation, ["insert", taken])
        assert kind == "refused" and store.dialect.duplicate_key in answer.member("reason"), answer.text


@both_ways
def test_the_function_names_a_conflict_or_a_later_time(play, operation):
    @play
    def _(store):
        assert kind_of(store, operation, ["conflict"])[0] == "conflict"
        kind, answer = repeat(
            lambda: kind_of(store, operation, ["later", 1500], may_be_later=True),
            lambda told: told[0] != "later" or told[1].member("retry_after_ms") == 1500,
        )
        assert (kind, answer.member("retry_after_ms")) == ("later", 1500)


@both_ways
def test_a_connection_that_breaks_in_the_work_means_later(play, operation):
    @play
    def _(store):
        kind, _ = kind_of(store, operation, ["sql", store.dialect.disconnecting], may_be_later=True)
        assert kind == "later"
        xid = new_id()
        assert store.work("commit-one-phase", xid, ["insert", xid]).member("outcome") == "committed"


@both_ways
def test_optimistic_locking_gives_a_conflict(play, operation):
    @play
    def _(store):
        item = new_id()
        store.sql(f"INSERT INTO item (id, version) VALUES ('{item}', 1)")
        assert kind_of(store, operation, ["stale", item])[0] == "conflict"
