"""Which cases of the matrix a run tells: all of them, or a draw in which every crash point stands.

CONCORDAT_CRASH_CASES=all runs the whole matrix; otherwise a seed draws about 220 cases, new each time and fixed by
CONCORDAT_SEED. The tests are collected by several processes when pytest-xdist runs them, and all must draw the same:
run_seed.py gives them one seed.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Hashable

from crash_matrix import Case

WANTED = 220


def draw(cases: list[Case], seed: int, wanted: int = WANTED) -> list[Case]:
    """Every point at least once, every role of every story under every protocol as well; in the matrix's order.

    What is left of `wanted` goes to points in further stories. More than that are drawn only if those need it.
    """
    shuffled = random.Random(seed).sample(cases, len(cases))
    drawn: dict[Case, None] = {}

    def one_of_each(*keys: Callable[[Case], Hashable], limit: int = len(cases)) -> None:
        """Draws what is new under all of these keys."""
        seen = [{key(case) for case in drawn} for key in keys]
        for case in shuffled:
            values = [key(case) for key in keys]
            if len(drawn) < limit and all(value not in known for value, known in zip(values, seen, strict=True)):
                drawn[case] = None
                for value, known in zip(values, seen, strict=True):
                    known.add(value)

    one_of_each(scene_of, point_of)  # a scene shows a point that no other scene has shown, if it has one
    one_of_each(scene_of)
    one_of_each(point_of)
    one_of_each(lambda case: (case.name, case.story), limit=wanted)
    return [case for case in cases if case in drawn]


def point_of(case: Case) -> str:
    return case.name


def scene_of(case: Case) -> tuple[str, int, str, str]:
    return case.protocol, len(case.branches), case.story, case.role


def essential(cases: list[Case], seed: int) -> set[Case]:
    """What `--ci` always runs: each scene, and each point of the sources with at least one kind of log entry."""
    shuffled = random.Random(seed).sample(cases, len(cases))
    by_point = {case.point: case for case in shuffled}
    by_scene = {scene_of(case): case for case in (*shuffled, *by_point.values())}
    return {*by_point.values(), *by_scene.values()}


def choose(cases: list[Case], environment: dict[str, str], seed: int) -> list[Case]:
    """What CONCORDAT_CRASH_CASES asks for."""
    asked = environment.get("CONCORDAT_CRASH_CASES", "")
    if asked not in ("", "all"):
        raise ValueError(f"CONCORDAT_CRASH_CASES is 'all' or empty, not '{asked}'")
    return cases if asked else draw(cases, seed)
