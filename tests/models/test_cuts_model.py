"""A confirmed cut has no half transaction in any order of events, and none of its rules can be left out."""

import pytest
from consistent_cuts import RULES, SCENES, explore

MUTANTS = [
    ("decisions", "2pc", "half a transaction"),
    ("precommits", "3pc", "half a transaction"),
    ("steps", "saga", "half a saga"),
    ("confirmations", "hold", "the books differ after a restore"),
    ("precommitted_go_on", "3pc", "the drain waits for what the hold prevents"),
    ("drain", "2pc", "half a transaction"),
    ("drain_proposed", "2pc", "half a transaction"),
    ("drain_precommitted", "3pc", "half a transaction"),
    ("listed", "saga", "half a saga"),
    ("limit", "lost_decision", "a dead caller holds commits for ever"),
    ("unbroken", "2pc", "half a transaction"),
    ("entry", "2pc", "half a transaction"),
    ("check", "lost_decision", "half a transaction"),
    ("check_first", "lost_transaction", "half a transaction"),
    ("saved_first", "saga", "the books differ after a restore"),
]


@pytest.mark.parametrize("scene", SCENES)
def test_a_confirmed_cut_is_consistent(scene):
    states, problem = explore(SCENES[scene])
    assert (problem, states > 100) == ("", True)


@pytest.mark.parametrize(("rule", "scene", "harm"), MUTANTS)
def test_each_rule_is_needed(rule, scene, harm):
    assert explore(SCENES[scene], RULES - {rule})[1].startswith(harm)


def test_every_rule_is_left_out_once():
    assert {rule for rule, _, _ in MUTANTS} == RULES
