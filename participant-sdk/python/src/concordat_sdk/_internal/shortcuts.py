"""Lets the package's own stores begin the work with fewer round trips than their public methods need."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from typing import Any, NamedTuple

from concordat_sdk.calls import Call

REPLACED = ("transaction", "query", "guard_work", "hold_connection")


class Select(NamedTuple):
    """A call of an SQL function, with `%s` for each value."""

    sql: str
    values: Sequence[str | int | bool | None]


class Claim(NamedTuple):
    """The statement that claims a branch, and what it returns if the session is like that of the last claim."""

    select: Select
    expected: str | None
    plain: tuple[str, ...]  # the result of concordat_claim_statements(), if they can replace the statement


class Begun(NamedTuple):
    """The transaction of the work on PostgreSQL. With an `answer` of concordat_enter(), the claim does not count."""

    tx: Any
    answer: str | None
    claimed: str | None
    rolls_back_lazily: bool = False  # its end sends nothing if the server has no open transaction
    prepare: Callable[[str], Awaitable[None]] | None = None  # sends the ending of a prepare


class Forecasts:
    """Derives the result of a claim from the last one of its kind. It counts only if the server confirms it."""

    def __init__(self) -> None:
        self._last: dict[tuple[str, str], tuple[str, str, str]] = {}

    def expected(self, select: Select, call: Call) -> str | None:
        """Returns None for the first claim of a kind."""
        if (last := self._last.get((select.sql, call.operation))) is None:
            return None
        (claimed, name, use), (new_name, new_use) = last, _marks(call)
        return claimed.replace(name, new_name).replace(use, new_use)

    def note(self, select: Select, call: Call, claimed: str) -> None:
        """Keeps the result of a claim that has succeeded."""
        self._last[select.sql, call.operation] = (claimed, *_marks(call))


def _marks(call: Call) -> tuple[str, str]:
    return f":{call.xid}:{call.branch}'", f'"{call.body.get("use")}"'


def shortcut_of(store: object) -> Callable[..., Any] | None:
    """Returns the store's `_concordat_begin`, unless a subclass or a wrapper has replaced a method that it bypasses."""
    begin = getattr(store, "_concordat_begin", None)
    if begin is None or begin.__self__ is not store:
        return None
    own = next(vars(kind) for kind in type(store).__mro__ if "_concordat_begin" in vars(kind))
    is_unchanged = all(getattr(getattr(store, name), "__func__", None) is own[name] for name in REPLACED if name in own)
    return begin if is_unchanged else None
