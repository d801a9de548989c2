"""The processor seconds that each job may use in `scripts/test --ci` when the caches are full.

They are for a run that tests all four libraries.
The summary of such a run prints each job's use beside its budget. An overrun fails no run, because machines differ.
`--part` divides the jobs by these figures.
"""

from __future__ import annotations

from collections.abc import Iterable

STEPS = "builds"  # Builds and downloads share one budget.

BUDGETS = {
    "scenes": 500,
    "languages": 450,
    "postgres": 290,
    "relay": 280,
    "orders": 200,
    "console": 170,
    "simulation": 160,
    "mysql": 140,
    "consumers": 130,
    "api": 120,
    "unit-sanitized": 120,
    STEPS: 120,
    "package": 140,
    "charts": 80,
    "inbox": 70,
    "crash-points": 60,
    "faults": 55,
    "models": 40,
    "upgrades": 40,
    "house": 40,
    "demo": 40,
    "fuzz": 35,
    "silence": 35,
    "costs": 30,
    "format": 20,
    "clients": 20,
    "unit-races": 15,
    "formatters": 15,
    "shop-races": 10,
    "lint-libraries": 10,
    "compatibility": 10,
    "lint": 10,
    "linearizability": 10,
    "shop": 10,
    "helm": 5,
    "golden-sanitized": 5,
    "api-slow": 5,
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
