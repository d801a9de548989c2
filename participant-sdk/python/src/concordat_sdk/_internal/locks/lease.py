"""The rules of a lease, without I/O. participant-sdk/contract/lease-vectors.json defines them."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Collection


def now() -> float:
    """Returns seconds on a clock that goes on while the machine sleeps."""
    if sys.platform == "win32":
        return time.monotonic()
    return time.clock_gettime(getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC))  # the latter does so on macOS


class Lease:
    """Which claims of a session count as held, and for how long. One thread calls it at a time.

    Times are seconds. `sent` is when the request was sent that has opened or renewed the session.
    """

    def __init__(self, ttl: float, sent: float, clock: Callable[[], float] = now) -> None:
        self.attempt = min(max(ttl / 10, 0.2), 2)  # the time-out of one request for a renewal
        self._length = ttl - ttl / 6
        self._ends = sent + self._length
        self._clock = clock
        self._claims: dict[str, bool] = {}  # whether each is granted

    def time_left(self) -> float:
        """Returns how long the locks are safe without a renewal. Once it is 0, it stays 0."""
        return max(self._ends - self._clock(), 0)

    def pause(self) -> float:
        """Returns the time until the next renewal."""
        return self.time_left() / 3

    def held(self) -> set[str]:
        """Returns the claims that count as held."""
        return self._granted() if self.time_left() else set()

    def request(self, claim: str) -> None:
        """Notes a claim before its request is sent."""
        self._claims[claim] = False

    def grant(self, claim: str) -> bool:
        """Returns whether a grant gives a lock."""
        if claim not in self._claims or not self.time_left():
            return False
        self._claims[claim] = True
        return True

    def release(self, claim: str) -> bool:
        """Forgets a claim. Returns whether the coordinators must be told."""
        return self._claims.pop(claim, None) is not None and self.time_left() > 0

    def renewed(self, sent: float, held_before: Collection[str], listed: Collection[str]) -> tuple[set[str], set[str]]:
        """Takes the answer to a renewal. Returns the claims that are lost, and those to free."""
        if not self.time_left():
            return self.end(), set()
        self._ends = max(self._ends, sent + self._length)
        lost = self._granted().intersection(held_before).difference(listed)
        for claim in lost:
            del self._claims[claim]
        return lost, set(listed).difference(self._claims)

    def end(self) -> set[str]:
        """Ends the lease for good. Returns the claims that are lost."""
        lost, self._claims, self._ends = self._granted(), {}, -float("inf")
        return lost

    def _granted(self) -> set[str]:
        return {claim for claim, is_granted in self._claims.items() if is_granted}
