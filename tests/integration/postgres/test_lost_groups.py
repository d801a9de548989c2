"""A group loses its log, moves, or gets a copy. The books of its services must stay equal."""

import shlex
import shutil

import manual
import pytest
from bank import CONFIRMED, ON_HOLD, PAID, STEPS, TRANSFER, concordat, start
from stack import call


@pytest.mark.parametrize(("volume", "remedy"), [("empty", "peer"), ("old", "peer"), ("old", "operator")])
def test_a_branch_of_a_lost_log_waits_for_its_silent_peer(bank, tmp_path, volume, remedy):
    bank.node.pause()
    shutil.copytree(bank.node.data, tmp_path / "volume")
    bank.node.resume()
    bank.commit_half(TRANSFER)
    bank.services["credit"].kill()
    bank.lose_log()
    if volume == "old":
        shutil.move(tmp_path / "volume", bank.node.data)
    start(bank.node)
    bank.serve("debit")
    bank.expect_waiting_debit()
    if remedy == "peer":
        bank.serve("credit")
    else:
        concordat(bank.node, "txn", "resolve", "pay", "--commit", "--force", *CONFIRMED)
    assert bank.settled_books() == PAID


def test_an_operator_ends_a_step_on_hold_but_cannot_contradict_a_commit(bank):
    bank.commit_half(ON_HOLD)
    bank.lose_log()
    start(bank.node)
    bank.serve("debit", "credit")
    bank.expect_waiting_debit()
    refused = concordat(bank.node, "txn", "resolve", "pay", "--abort", *CONFIRMED, check=False)
    assert refused.returncode != 0 and "committed at participant 'credit'" in refused.stderr
    assert bank.prepared() == ["debit"]
    assert "done step" in concordat(bank.node, "txn", "resolve", "pay", "--commit", *CONFIRMED, check=False).stderr
    concordat(bank.node, "txn", "resolve", "pay", "--commit", "--force", *CONFIRMED)
    assert bank.settled_books() == PAID


def test_a_rehearsal_changes_nothing_in_production(bank):
    """The backup has an open saga, which production commits later and the copy aborts."""
    bank.serve(*PAID)
    bank.ask("PUT", {"protocol": "saga", "mode": "interactive", "timeout": "10m"})
    bank.ask("POST", STEPS[0], "/steps")
    concordat(bank.node, "cluster", "save", bank.state)
    bank.ask("POST", STEPS[1], "/steps")
    assert bank.ask("POST", {"steps": list(PAID)}, "/commit").member("outcome") == "committed"

    spare = bank.new_node("spare")
    bank.restore(spare)
    concordat(spare, "txn", "abort", "--all", *CONFIRMED, "--wait", "1", check=False)

    def has_tried():
        return "has not registered here" in call("GET", f"{spare.url}/v1/transactions/pay").text

    bank.wait(lambda: has_tried() or bank.books() != PAID, "the copy wants to undo the debit")
    assert bank.settled_books() == PAID
    _, _, _, *words = shlex.split(manual.block("docs/operating/restore.md", "$SPARE"))
    listed = concordat(spare, *words, check=False).stdout
    assert all(name in listed for name in PAID), listed


def test_branches_find_a_group_that_was_restored_at_another_address(bank):
    """Their transaction began after the backup, and its decision reached no participant."""
    bank.serve(*PAID, loses="commit")
    concordat(bank.node, "cluster", "save", bank.state)
    bank.ask("PUT", TRANSFER)
    assert bank.prepared() == list(PAID)
    bank.lose_log()
    bank.node = bank.new_node("elsewhere")
    bank.restore(bank.node)
    bank.serve(*PAID)
    assert bank.settled_books() == {"debit": 0, "credit": 0}
    assert bank.ask().member("outcome") == "aborted"


def test_a_repetition_that_waits_for_a_lock_keeps_its_commit(bank):
    """A restored group grants no locks at first, so the repetition reaches its deadline without a vote."""
    body = TRANSFER | {"locks": [{"name": "account"}], "timeout": "5s"}
    concordat(bank.node, "cluster", "save", bank.state)
    bank.commit_half(body)
    bank.lose_log()
    bank.restore(bank.node)
    bank.serve(*PAID, loses="nothing")
    assert bank.ask("PUT", body, Prefer="wait=60").member("outcome") == "committed"
    assert bank.settled_books() == PAID


def test_the_leader_ends_ballots_of_services_that_have_moved(bank):
    """All stop after PRECOMMIT. The services return first, and send their ballots to the old addresses."""
    amounts = {"debit": -10, "credit": 9, "fee": 1}
    branches = [{"participant": name, "payload": amount} for name, amount in amounts.items()]
    bank.serve(*amounts, loses="pre-commit")
    bank.ask("PUT", TRANSFER | {"protocol": "3pc", "branches": branches}, Prefer="respond-async")
    bank.wait(lambda: bank.ask().member("state") == "precommitted", "PRECOMMIT is logged")
    bank.node.kill()
    for service in bank.services.values():
        service.kill()
    bank.serve(*amounts, moves=True)
    promised = "SELECT 1 FROM concordat_branch WHERE promised_round > 0"
    bank.wait(lambda: all(one.execute(promised) for one in bank.databases.values()), "each service starts a ballot")
    start(bank.node)
    assert bank.settled_books() == dict.fromkeys(amounts, 0)  # no participant has accepted the commit
    assert bank.ask().member("outcome") == "aborted"
