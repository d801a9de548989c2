"""Sets a scene up again if a busy machine has let one of the libraries' fixed time limits end."""

import os
import time
from collections.abc import Callable
from pathlib import Path

# These limits are in seconds, and come from docs/internals/places.md. Those of pools and locks are longer.
PLACE_LIMIT = 0.5  # A call waits so long at a service that stands still.
BLOCKERS_LIMIT = 0.03  # A call at a full service waits so long for the list of blockers.


def succeeds(store_name: str, attempt: Callable[[], bool], attempts: int = 3, limit: float = PLACE_LIMIT) -> bool:
    """Repeats an attempt that returns False, but only if it has lasted long enough to meet the time limit.

    An attempt asserts whatever no time limit can explain, because an exception is never retried.
    """
    for number in range(attempts):
        if number:
            _record(store_name)
        start = time.monotonic()
        if attempt():
            return True
        if time.monotonic() - start < limit:
            break
    return False


def _record(store_name: str) -> None:
    """The summary of the run prints these lines."""
    if folder := os.environ.get("CONCORDAT_REPORTS"):
        test = os.environ.get("PYTEST_CURRENT_TEST", "").removesuffix(" (call)")
        with Path(folder, "retries").open("a", encoding="utf-8") as file:
            file.write(f"{test} {store_name}\n")
