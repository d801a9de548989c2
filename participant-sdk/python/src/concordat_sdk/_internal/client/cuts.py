"""Runs a function during a cut, so that its snapshots of several databases fit together."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any

from concordat_sdk._internal.shared import codec, outages
from concordat_sdk._internal.shared.concurrency import call_function, uninterrupted
from concordat_sdk._internal.shared.coordinators.exchange import Exchange, duration
from concordat_sdk._internal.shared.http_calls import Response

OPENING_SECONDS = 15  # a request waits up to 10 s for its turn, and up to 2 s for the participants
RELEASE_SECONDS = 3  # after this time the hold has ended without the request


@dataclass(frozen=True)
class Cut:
    """A short time in which no transaction is half committed at the chosen participants.

    `sagas` has the xids of unfinished sagas, which the snapshots may show in part. If the group was `restored`,
    branches may commit without it. Then list the prepared branches before the snapshots, and discard the snapshots
    if only some show one of these xids as committed.
    """

    id: str
    sagas: tuple[str, ...]
    restored: bool


class CutError(Exception):
    """No cut was confirmed: discard the snapshots.

    `code` is that of the coordinators, such as "cut-broken", "cut-busy" or "participant-behind". It is "unavailable"
    if none has answered.
    """

    def __init__(self, code: str, reason: str) -> None:
        super().__init__(code, reason)
        self.code = code
        self.reason = reason

    def __str__(self) -> str:
        return self.reason


def cut_request(participants: Iterable[str], limit: float | None) -> str:
    """Returns the body that asks for a cut."""
    if isinstance(participants, str):
        raise TypeError("participants must be a list of names, not one string")
    members = {"participants": list(participants), "limit": None if limit is None else duration(limit)}
    return codec.encode({name: value for name, value in members.items() if value})


async def run_cut(exchange: Exchange, function: Callable[[Cut], Any], body: str, attempts: int, is_async: bool) -> Any:
    """Returns the function's value from the first cut that is confirmed."""
    if attempts < 1:
        raise ValueError("attempts must be at least 1")
    for attempt in range(1, attempts + 1):
        response, value = await _try_cut(exchange, function, body, is_async)
        if response.is_success:
            return value
        if response.status != 409 or attempt == attempts:
            break
        await exchange.back_off(attempt + 1, math.inf)
    raise outages.after(response.status, response.code, CutError(response.code or "unavailable", response.detail))


async def _try_cut(
    exchange: Exchange, function: Callable[[Cut], Any], body: str, is_async: bool
) -> tuple[Response, Any]:
    opened = await exchange.request("POST", "/v1/cuts", body, expects=("cut",), attempt=OPENING_SECONDS)
    if not opened.is_success:
        return opened, None
    cut = Cut(opened.body["cut"], tuple(opened.body.get("sagas", ())), opened.body.get("restored", False))
    path = f"/v1/cuts/{cut.id}"
    try:
        value = await call_function(function, cut, is_async)
    except BaseException:
        await uninterrupted(exchange.request("DELETE", path, seconds=RELEASE_SECONDS), is_async)
        raise
    return await uninterrupted(exchange.request("DELETE", path, expects=("cut",)), is_async), value
