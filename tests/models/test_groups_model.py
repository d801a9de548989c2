"""A request runs once in any order of events while groups are added, and none of the rules can be left out."""

import pytest
from several_groups import RULES, SCENES, explore

MUTANTS = [
    ("fence", "copies", "the name has two transactions"),
    ("same_list", "copies", "the name has two transactions"),
    ("doubt", "copies", "the name has two transactions"),
    ("lookup", "copies", "the name has two transactions"),
    ("claim", "locks", "the name has two transactions"),
    ("own_claim", "alone", "a copy is refused for good"),
    ("late_tombstone", "copies", "a caller has heard of an abort"),
]


@pytest.mark.parametrize("scene", SCENES)
def test_a_name_has_one_transaction(scene):
    states, problem = explore(SCENES[scene])
    assert (problem, states > 100) == ("", True)


@pytest.mark.parametrize(("rule", "scene", "harm"), MUTANTS)
def test_each_rule_is_needed(rule, scene, harm):
    assert explore(SCENES[scene], RULES - {rule})[1].startswith(harm)


def test_every_rule_is_left_out_once():
    assert {rule for rule, _, _ in MUTANTS} == RULES
