"""The processor seconds that each job may use in `scripts/test --ci` when the caches are full.

The summary of such a run prints each job's use beside its budget. An overrun fails no run, because machines differ.
`--part` divides the jobs by these figures.
"""

from __future__ import annotations

from collections.abc import Iterable

STEPS = "builds"  # Builds and downloads share one budget.

BUDGETS = {
    "scenes": 520,
    "languages": 370,
    "postgres": 190,
    "relay": 180,
    "simulation": 130,
    "orders": 130,
    "console": 120,
    "consumers": 110,
    "api": 105,
    "unit-sanitized": 100,
    "mysql": 90,
    "package": 70,
    "faults": 70,
    STEPS: 60,
    "crash-points": 50,
    "charts": 50,
    "house": 45,
    "inbox": 40,
    "silence": 40,
    "fuzz": 40,
    "models": 40,
    "demo": 35,
    "lint": 30,
    "lint-libraries": 30,
    "costs": 30,
    "upgrades": 30,
    "format": 25,
    "compatibility": 25,
    "clients": 20,
    "unit-races": 15,
    "linearizability": 15,
    "formatters": 15,
    "shop-races": 10,
    "shop": 10,
    "helm": 5,
    "api-slow": 5,
    "golden-sanitized": 5,
}


def part_of(names: Iterable[str], part: str) -> list[str]:
    """Divides jobs into parts of similar cost. `part` is "2/3" for the second of three. Raises ValueError."""
    jobs = sorted(names, key=lambda name: (-BUDGETS.get(name, 0), name))
    number, _, count = part.partition("/")
    if not (number.isdecimal() and count.isdecimal() and 1 <= int(number) <= int(count) <= len(jobs)):
        raise ValueError(f"--part takes the number of a part and the number of all parts, such as 2/3, not '{part}'")
    parts: list[list[str]] = [[] for _ in range(int(count))]
    for job in jobs:
        min(parts, key=lambda one: (sum(BUDGETS.get(name, 0) for name in one), len(one))).append(job)
    return parts[int(number) - 1]
