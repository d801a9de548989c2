"""The rules of plain steps keep the books equal in every order of events, and none of them can be left out."""

import itertools

import pytest
from plain_steps import KINDS, RULES, Model, explore

MODELS = [Model(*two) for two in itertools.product(KINDS, repeat=2)] + [Model(kind, kind, pivot) for kind in KINDS for pivot in (*KINDS, "contract")]
MODELS += [Model("stores", "key"), Model("key", "key", "stores")]


@pytest.mark.parametrize("model", MODELS, ids=lambda model: "-".join(model[:3]))
def test_the_books_agree(model):
    states, problem = explore(model)
    assert (problem, states > 100) == ("", True)


@pytest.mark.parametrize(("rule", "kind", "harm"), [
    ("announced", "neither", "it takes effect twice"), ("unsent", "key", "over, and the books differ"), ("patience", "key", "over, and the books differ"),
    ("patience", "ask", "over, and the books differ"), ("pivot", "key", "the decision is not that of the pivot"),
    ("restored", "neither", "over, and the books differ"), ("known", "key", "undone, but not done"),
    ("gateway", "key", "over, and the books differ"), ("later", "key", "over, and the books differ")])
def test_each_rule_is_needed(rule, kind, harm):
    assert explore(Model(kind, kind, "contract" if rule == "pivot" else "", RULES - {rule}))[1].startswith(harm)


def test_a_refusal_counts_at_once_only_if_the_service_stores_it():
    assert explore(Model("pretends", "key"))[1].startswith("over, and the books differ")
    assert explore(Model("key", "key", "pretends"))[1].startswith("the decision is not that of the pivot")


@pytest.mark.parametrize("kind", KINDS)
def test_an_undo_that_seals_needs_no_answer_of_its_step(kind):
    assert explore(Model(kind, "key", seals=True))[1] == ""
    assert explore(Model(kind, "key", "", RULES - {"sealed"}, seals=True))[1].startswith("over, and the books differ")
