"""The seed from which the tests with real processes take all their choices.

CONCORDAT_SEED repeats the choices of a run, not its timing. Without it each run draws a seed, which all workers of
pytest-xdist share.
"""

from __future__ import annotations

import os
import random
import zlib
from collections.abc import Mapping


def seed_of_this_run(environment: Mapping[str, str]) -> int:
    """CONCORDAT_SEED; without it the same in all workers of one run, and another one in each run."""
    if given := environment.get("CONCORDAT_SEED"):
        return int(given)
    shared = environment.get("PYTEST_XDIST_TESTRUNUID")
    return zlib.crc32(shared.encode()) if shared else random.SystemRandom().randrange(2**32)


SEED = seed_of_this_run(os.environ)


def generator(test: str) -> random.Random:
    """The generator of one test. Prints the line that tells how to repeat the test."""
    print(f"CONCORDAT_SEED={SEED} repeats the choices of {test}")
    return random.Random(SEED)


def generator_for(key: object) -> random.Random:
    """The generator of one client or transaction. Its choices do not depend on the order in which threads run."""
    return random.Random(f"{SEED}-{key}")
