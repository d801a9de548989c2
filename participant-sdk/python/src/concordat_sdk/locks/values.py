"""The options, requests, states and errors of locks."""

from __future__ import annotations

import ssl
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, TypeAlias, TypedDict


class LockError(Exception):
    """A request for locks has failed.

    `code` is that of the coordinators, such as "lock-deadlock". It is "unavailable" if none has answered, and "closed"
    after `close()`.
    """

    _is_outage = True  # a consumer waits, unless the coordinators' answer says otherwise

    def __init__(self, code: str, reason: str) -> None:
        super().__init__(code, reason)
        self.code = code
        self.reason = reason

    def __str__(self) -> str:
        return self.reason


class LockTaken(LockError):
    """The lock did not become free in time."""


class LockLost(LockError):
    """The lock was lost during the work, so another holder may have worked at the same time."""


class LockOptions(TypedDict, total=False):
    """The keyword arguments of Locks and AsyncLocks.

    ttl: the seconds after the last renewal at which others may get the locks, from 1 to 60. Default: 15.
    delay: further seconds in which no other holder gets them, for resources that cannot compare tokens. Default: 0.
    metadata: strings that readers of the locks see, such as the holder's URL.
    under: the `claim` of the program that has started this one and waits for it.
    token, tls, deadline: as for a Client.
    """

    ttl: float
    delay: float
    metadata: Mapping[str, str]
    under: str | None
    token: str | None
    tls: ssl.SSLContext | None
    deadline: float


@dataclass(frozen=True)
class LockRequest:
    """A lock that is `shared` with other readers, or that has up to `slots` holders. A plain name is exclusive."""

    name: str
    shared: bool = False
    slots: int | None = None


Wanted: TypeAlias = str | LockRequest


@dataclass(frozen=True)
class LockHolder:
    """A holder of a lock. `slot` is None for a lock without slots."""

    owner: str
    metadata: dict[str, str]
    token: int
    slot: int | None


@dataclass(frozen=True)
class LockState:
    """The holders of a lock, at most 100. `token` is 0 while it is free, and `version` changes with the holders."""

    name: str
    token: int
    holders: list[LockHolder]
    version: str


def write_request(wanted: Wanted) -> dict[str, Any]:
    """Returns a lock as a claim names it. Raises TypeError for other values."""
    if isinstance(wanted, str):
        return {"name": wanted}
    if not isinstance(wanted, LockRequest):
        raise TypeError(
            f"a lock is a name or a LockRequest, not {wanted!r}: pass several one by one, and `wait` by name"
        )
    if wanted.slots is not None:
        return {"name": wanted.name, "slots": wanted.slots}
    return {"name": wanted.name, "mode": "shared" if wanted.shared else "exclusive"}


def read_state(lock: Mapping[str, Any]) -> LockState:
    """Reads a coordinator's document of a lock."""
    holders = [
        LockHolder(one["owner"], one.get("metadata", {}), one.get("token", lock["token"]), one.get("slot"))
        for one in lock["holders"]
    ]
    return LockState(lock["name"], lock["token"], holders, lock.get("version", ""))
