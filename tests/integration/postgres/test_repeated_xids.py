"""Clients use an xid that the group has forgotten or lost. The participants remember its first use."""

import re

import pytest
from bank import CREDIT, DEBIT, PAID, STEPS, TRANSFER, concordat, start
from stack import call

SAGA = {"protocol": "saga", "steps": STEPS, "timeout": "3s"}


def memory_of(node):
    return float(re.search(r"(?m)^concordat_xid_memory_seconds (.*)", call("GET", f"{node.url}/metrics").text)[1])


def commit_and_forget(bank, body):
    bank.serve(*PAID)
    assert bank.ask("PUT", body | {"wait_for": "completion"}).member("outcome") == "committed"
    assert memory_of(bank.node) == float("inf")
    bank.node.kill()
    bank.node.command += ["--set", "transactions.finished_retained=1", "--set", "transactions.remembered=1"]
    start(bank.node)
    nothing = {"branches": [DEBIT | {"payload": 0}]}
    for _ in range(4):
        call("POST", f"{bank.node.url}/v1/transactions", nothing)
    assert bank.ask().status == 404
    assert memory_of(bank.node) < 3600


@pytest.mark.parametrize(
    "other",
    [
        {"branches": [DEBIT | {"payload": -900}]},
        {"branches": [DEBIT | {"payload": -900}, CREDIT | {"payload": 900}]},
        SAGA | {"steps": [STEPS[0] | {"payload": -900}, STEPS[1] | {"payload": 900}]},
    ],
    ids=["one-phase", "2pc", "saga"],
)
def test_another_payment_does_not_get_the_outcome_of_a_forgotten_one(bank, other):
    commit_and_forget(bank, {"branches": [DEBIT]})
    answer = bank.ask("PUT", other | {"wait_for": "completion"})
    assert answer.member("outcome") == "aborted" and "under this xid before" in answer.text
    assert bank.settled_books() == {"debit": -10, "credit": 0}


def test_a_forgotten_saga_is_not_undone_while_a_participant_is_down(bank):
    commit_and_forget(bank, SAGA)
    bank.services["credit"].kill()
    bank.ask("PUT", SAGA, Prefer="respond-async")
    bank.expect_wait("unproven_undo")
    bank.serve("credit")
    assert bank.ask("PUT", SAGA).member("outcome") == "committed"
    assert bank.settled_books() == PAID


@pytest.mark.parametrize("group", ["restored", "empty"])
def test_a_lost_commit_is_not_halved_while_a_participant_is_down(bank, group):
    body = TRANSFER | {"timeout": "3s"}
    concordat(bank.node, "cluster", "save", bank.state)
    bank.commit_half(body)
    bank.lose_log()
    (bank.restore if group == "restored" else start)(bank.node)
    bank.serve(*PAID, loses="nothing")
    bank.services["credit"].kill()
    bank.ask("PUT", body, Prefer="respond-async")
    bank.expect_wait("unproven_abort")
    bank.serve("credit")
    assert bank.ask("PUT", body).member("outcome") == "committed"
    assert bank.settled_books() == PAID


def test_a_restored_group_undoes_a_new_saga_while_a_participant_is_down(bank):
    concordat(bank.node, "cluster", "save", bank.state)
    bank.lose_log()
    bank.restore(bank.node)
    bank.serve(*PAID)
    bank.services["credit"].kill()
    assert bank.ask("PUT", SAGA, Prefer="wait=30").member("outcome") == "aborted"
    amounts = "SELECT amount FROM ledger ORDER BY 1"
    bank.wait(lambda: bank.databases["debit"].execute(amounts) == [(-10,), (10,)], "the debit is undone")
    # A lost use of the xid may have done the credit, so the saga ends only when that service has answered.
    assert bank.ask().member("state") == "aborting"
    bank.serve("credit")
    bank.wait(lambda: bank.ask().member("state") == "aborted", "the saga ends")
    assert bank.settled_books() == {"debit": 0, "credit": 0}


def test_a_refusal_of_a_later_database_undoes_nothing(bank):
    commit_and_forget(bank, SAGA)
    bank.services["credit"].kill()
    concordat(bank.node, "participant", "set", "credit", "--url", bank.url_of("credit"), "--database", "any")
    bank.serve("staging", named="credit")
    bank.databases["staging"].execute("ALTER TABLE ledger ADD CHECK (amount < 0)")
    bank.wait(lambda: bank.holder_of("credit") == bank.id_of("staging"), "staging takes the name")
    assert "had another database" in bank.ask("PUT", SAGA | {"wait_for": "completion"}).text
    assert bank.settled_books() == PAID | {"staging": 0}


def test_a_repetition_raises_an_alarm_for_an_undo_that_it_cannot_see(bank):
    body = SAGA | {"steps": [STEPS[0] | {"compensation": {"participant": "credit"}}, STEPS[1]]}
    commit_and_forget(bank, body)
    assert bank.ask("PUT", body).member("outcome") == "committed"
    bank.wait(lambda: "undone the step in another database" in bank.node.log_tail(), "the leader logs the alarm")


def test_a_program_that_aborts_after_a_refusal_undoes_its_lost_saga_with_an_alarm(bank):
    bank.serve(*PAID)
    bank.databases["credit"].execute("ALTER TABLE ledger ADD CHECK (amount < 0)")
    for _ in range(2):
        bank.lose_log()
        start(bank.node)
        bank.serve(*PAID)
        bank.ask("PUT", {"protocol": "saga", "mode": "interactive"})
        for step in STEPS:
            bank.ask("POST", step, "/steps")
    bank.ask("POST", {"wait_for": "completion"}, "/abort")
    assert bank.settled_books() == {"debit": 0, "credit": 0}
    bank.wait(lambda: "undoes an earlier use" in bank.node.log_tail(), "the leader logs the alarm")
