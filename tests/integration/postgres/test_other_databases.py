"""Another database gets a participant's address or name, or a database goes back. No money may be made or lost."""

from bank import CONFIRMED, PAID, STEPS, TRANSFER, concordat, start
from secret_files import file_for
from stack import call

NOTHING = {"debit": 0, "credit": 0, "staging": 0}


def debit_in_an_open_saga(bank):
    bank.serve(*PAID)
    bank.ask("PUT", {"protocol": "saga", "mode": "interactive", "timeout": "10m"})
    bank.ask("POST", STEPS[0], "/steps")
    assert bank.books()["debit"] == -10


def abort(bank):
    assert bank.ask("POST", {}, "/abort").member("outcome") == "aborted"


def test_a_stranger_at_the_address_books_nothing(bank):
    """The stranger has the right secret, so only the id of its database protects it."""
    bank.secret_file = file_for(*PAID)
    bank.serve(*PAID)
    bank.services["credit"].kill()
    bank.ports["staging"] = bank.ports["credit"]
    bank.serve("staging")
    answer = bank.ask("PUT", TRANSFER | {"timeout": "4s"})
    assert answer.member("outcome") == "aborted"
    assert bank.id_of("credit") in answer.text and bank.id_of("staging") in answer.text
    assert bank.settled_books() == NOTHING
    assert not bank.databases["staging"].execute("TABLE concordat_branch")


def test_a_stranger_gives_no_outcome_to_a_ballot(bank):
    bank.commit_half(TRANSFER | {"protocol": "3pc"})
    bank.node.kill()
    bank.services["credit"].kill()
    bank.ports["staging"] = bank.ports["credit"]
    bank.serve("staging", "debit")

    def is_asked_again():
        return (bank.folder / "staging.log").read_text().count("ballots/promise") > 1

    bank.wait(lambda: is_asked_again() or not bank.prepared(), "the debit sends ballots to the stranger")
    start(bank.node)
    assert bank.settled_books() == NOTHING | PAID


def test_a_second_deployment_does_not_get_the_name_of_a_running_one(bank):
    debit_in_an_open_saga(bank)
    bank.serve("staging", named="debit")
    bank.wait(lambda: bank.id_of("debit") in bank.services["staging"].log_tail(), "staging logs the refusal")
    abort(bank)
    bank.wait(lambda: bank.ask().member("state") == "aborted", "the debit is undone")
    assert bank.settled_books() == NOTHING


def test_a_pinned_database_keeps_its_name_while_it_is_down(bank):
    bank.serve("debit")
    pin = ("participant", "set", "debit", "--url", bank.url_of("debit"), "--database")
    assert "16 digits" in concordat(bank.node, *pin, "orders", check=False).stderr
    bank.services["debit"].kill()
    bank.serve("staging", named="debit")
    bank.wait(lambda: "pinned" in bank.services["staging"].log_tail(), "staging logs the refusal")
    assert f"{bank.id_of('debit')} (pinned)" in concordat(bank.node, "participant", "list").stdout
    concordat(bank.node, *pin, "any")
    bank.wait(lambda: bank.holder_of("debit") == bank.id_of("staging"), "staging takes the name")


def release_the_name(bank, holder):
    bank.services[holder].kill()
    concordat(bank.node, "participant", "set", "debit", "--url", bank.url_of(holder), "--database", "any")


def replace_the_debit(bank):
    debit_in_an_open_saga(bank)
    release_the_name(bank, "debit")
    bank.serve("staging", named="debit")
    bank.wait(lambda: bank.holder_of("debit") != bank.id_of("debit"), "staging takes the name")
    abort(bank)
    assert "txn resolve pay" in bank.expect_wait("other_database")["command"]
    assert bank.books() == NOTHING | {"debit": -10}


def test_an_undo_waits_for_the_database_of_its_step(bank):
    replace_the_debit(bank)
    release_the_name(bank, "staging")
    bank.serve("debit")
    bank.wait(lambda: bank.ask().member("state") == "aborted", "the debit is undone")
    assert bank.settled_books() == NOTHING


def test_an_operator_sends_an_undo_to_the_database_that_has_taken_over(bank):
    replace_the_debit(bank)
    for words in ("pay", "--commit", "--force"), ("--all", "--abort"):
        assert concordat(bank.node, "txn", "resolve", *words, *CONFIRMED, check=False).returncode != 0
    concordat(bank.node, "txn", "resolve", "pay", "--abort", "--force", *CONFIRMED)
    assert bank.books() == {"debit": -10, "credit": 0, "staging": 10}


def test_a_repaired_step_is_refunded(bank):
    debit_in_an_open_saga(bank)
    bank.ask("POST", STEPS[1], "/steps")
    bank.databases["debit"].execute("TRUNCATE concordat_outcome, concordat_branch, concordat_use")
    assert "pay" in concordat(bank.node, "participant", "recheck", "debit", check=False).stdout
    concordat(bank.node, "participant", "repaired", "debit", "pay", *CONFIRMED)
    abort(bank)
    bank.wait(lambda: bank.ask().member("state") == "aborted", "the saga ends")
    assert bank.books() == {"debit": 0, "credit": 0}
    for name in ("debit", "credit"):
        concordat(bank.node, "participant", "recheck", name)


def test_a_lost_step_is_listed_and_not_refunded(bank):
    debit_in_an_open_saga(bank)
    bank.ask("POST", STEPS[1], "/steps")
    bank.databases["debit"].execute("TRUNCATE ledger, concordat_outcome, concordat_branch, concordat_use")
    recheck = concordat(bank.node, "participant", "recheck", "debit", check=False)
    assert recheck.returncode != 0 and "pay" in recheck.stdout
    abort(bank)
    bank.wait(lambda: "no record of the step" in bank.ask().text or bank.books()["debit"], "the undo is tried")
    metrics = f"{bank.node.url}/metrics"
    bank.wait(lambda: "concordat_saga_steps_needing_help 1" in call("GET", metrics).text, "the gauge shows the step")
    concordat(bank.node, "txn", "settle", "pay", "--step", "debit", "--reason", "lost")
    bank.wait(lambda: bank.ask().member("state") == "aborted", "the saga ends")
    assert bank.books() == {"debit": 0, "credit": 0}
