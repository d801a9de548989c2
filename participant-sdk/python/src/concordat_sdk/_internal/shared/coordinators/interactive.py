"""The requests of an interactive saga. Sagas as functions and joined transactions both send them."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from concordat_sdk._internal.shared import codec
from concordat_sdk._internal.shared.coordinators.exchange import HOLD_SECONDS, Exchange, duration
from concordat_sdk._internal.shared.http_calls import Response

COMPLETION_SECONDS = 3  # that a decision waits for the participants
MAX_REASON_BYTES = 1024
_POLL_SECONDS = 4  # a new leader gives up a closed part whose owner is silent for 5 s


class Interactive:
    """One transaction. Each method repeats its request, and returns the status 0 if it gets no final answer."""

    def __init__(self, exchange: Exchange, xid: str) -> None:
        self._exchange = exchange
        self._path = f"/v1/transactions/{xid}"

    async def open(self, timeout: float | None, metadata: Mapping[str, str] | None, joined: bool = False) -> Response:
        """Opens the transaction, or reads it if it exists."""
        optional = {"timeout": None if timeout is None else duration(timeout), "metadata": metadata, "joined": joined}
        body = {"protocol": "saga", "mode": "interactive", **{name: one for name, one in optional.items() if one}}
        return await self._exchange.request("PUT", self._path, codec.encode(body), expects=("state", "outcome"))

    async def read(self) -> Response:
        """Reads the transaction."""
        return await self._exchange.request("GET", self._path, expects=("state", "outcome"))

    async def step(
        self, step: str, waits: bool = True, headers: Mapping[str, str] | None = None, prefer: str | None = None
    ) -> Response:
        """Adds a step. With `waits` it asks again for as long as the step is under way. `prefer` adds to Prefer."""
        path, hold = f"{self._path}/steps", HOLD_SECONDS if waits else 0
        while True:
            response = await self._exchange.request(
                "POST", path, step, expects=("phase",), hold=hold, headers=headers, prefer=prefer
            )
            if response.status != 202 or not waits:
                return response

    async def commit(self, steps: Sequence[str]) -> Response:
        """Asks for the commit. A successful response has the outcome."""
        return await self._commit(steps, {})

    async def _commit(self, steps: Sequence[str], counts: Mapping[str, int]) -> Response:
        members = {"steps": steps, **({"counts": counts} if counts else {})}
        return await self._decide("commit", members, self._exchange.deadline)

    async def _repeat_step(
        self, step: str, prefer: str, hold: int, seconds: float, is_wanted: Callable[[], bool]
    ) -> Response:
        """Returns the first answer for the step of an open part."""
        limits: dict[str, Any] = {"hold": hold, "seconds": seconds, "attempt": _POLL_SECONDS, "is_wanted": is_wanted}
        path = f"{self._path}/steps"
        return await self._exchange.request("POST", path, step, expects=("phase",), prefer=prefer, **limits)

    async def abort(self, reason: str, seconds: float | None = None) -> Response:
        """Asks for the abort. A successful response has the outcome."""
        reason = reason.encode(errors="replace")[:MAX_REASON_BYTES].decode(errors="ignore")
        return await self._decide("abort", {"reason": reason} if reason else {}, seconds or self._exchange.deadline)

    async def _decide(self, verb: str, members: Mapping[str, object], seconds: float) -> Response:
        path, body = f"{self._path}/{verb}", codec.encode({**members, "wait_for": "completion"})
        return await self._exchange.request(
            "POST", path, body, expects=("outcome",), hold=COMPLETION_SECONDS, seconds=seconds
        )
