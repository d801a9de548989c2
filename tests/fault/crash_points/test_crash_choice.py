"""What a draw of the crash-point matrix always contains."""

import subprocess
import sys
from collections import Counter
from pathlib import Path

import pytest
from crash_choice import WANTED, choose, draw, essential, scene_of
from crash_matrix import all_cases
from run_seed import seed_of_this_run

SEEDS = range(200)


@pytest.fixture(scope="module")
def draws():
    return [draw(all_cases(), seed) for seed in SEEDS]


def test_every_point_is_in_every_draw(draws):
    """`log.persist.begin.before` is one point, `log.persist.end.before` another."""
    points = {case.name for case in all_cases()}
    for seed, drawn in enumerate(draws):
        assert points - {case.name for case in drawn} == set(), f"seed {seed}"


def test_every_role_of_every_story_is_in_every_draw_under_each_protocol(draws):
    scenes = {scene_of(case) for case in all_cases()}
    for seed, drawn in enumerate(draws):
        assert scenes - {scene_of(case) for case in drawn} == set(), f"seed {seed}"


def test_the_essential_cases_have_every_point_of_the_sources_and_every_scene(draws):
    for seed, drawn in enumerate(draws):
        kept = essential(drawn, seed)
        assert {case.point for case in kept} == {case.point for case in drawn}
        assert set(map(scene_of, kept)) == set(map(scene_of, drawn))
        assert len(kept) < WANTED / 2


def test_a_draw_is_short(draws):
    assert {len(drawn) for drawn in draws} == {WANTED}
    assert all(len(set(drawn)) == len(drawn) for drawn in draws)


def test_no_case_is_left_out_for_ever(draws):
    """Of those that a draw may leave out each has its turn: the role, the passage and the protocol are drawn."""
    turns = Counter(case for drawn in draws for case in drawn)
    assert [case.label for case in all_cases() if case not in turns] == []


def test_the_whole_matrix_is_run_on_request():
    assert choose(all_cases(), {"CONCORDAT_CRASH_CASES": "all"}, 1) == all_cases()
    assert choose(all_cases(), {}, 1) == draw(all_cases(), 1)
    with pytest.raises(ValueError, match="CONCORDAT_CRASH_CASES"):
        choose(all_cases(), {"CONCORDAT_CRASH_CASES": "some"}, 1)


def test_a_seed_is_repeated_and_shared():
    """Workers of one run share an identifier and nothing else; CONCORDAT_SEED is stronger."""
    assert seed_of_this_run({"CONCORDAT_SEED": "7", "PYTEST_XDIST_TESTRUNUID": "one run"}) == 7
    assert seed_of_this_run({"PYTEST_XDIST_TESTRUNUID": "one run"}) == seed_of_this_run(
        {"PYTEST_XDIST_TESTRUNUID": "one run"})
    assert seed_of_this_run({"PYTEST_XDIST_TESTRUNUID": "one run"}) != seed_of_this_run(
        {"PYTEST_XDIST_TESTRUNUID": "another"})
    assert len({seed_of_this_run({}) for _ in range(5)}) > 1


def test_another_process_draws_the_same():
    """Nothing in a draw depends on the order of a set or on hashes, which differ from process to process."""
    source = ("import sys; sys.path[:0] = sys.argv[1:]\n"
              "from crash_choice import draw\n"
              "from crash_matrix import all_cases\n"
              "print(*(case.label for case in draw(all_cases(), 5)))")
    folders = [Path(__file__).parent, Path(__file__).parents[2] / "harness"]
    command = [sys.executable, "-c", source, *map(str, folders)]
    told = subprocess.run(command, capture_output=True, text=True, check=True)
    assert told.stdout.split() == [case.label for case in draw(all_cases(), 5)]
