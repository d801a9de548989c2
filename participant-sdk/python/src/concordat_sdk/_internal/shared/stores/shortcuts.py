"""Lets the package's own stores begin the work with fewer round trips than their public methods need."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from typing import Any, NamedTuple

REPLACED = ("transaction", "query", "guard_work", "hold_connection")


class Select(NamedTuple):
    """A call of an SQL function, with `%s` for each value."""

    sql: str
    values: Sequence[str | int | bool | None]


class Begun(NamedTuple):
    """The transaction of the work on PostgreSQL. With an `answer` of concordat_enter(), the claim does not count."""

    tx: Any
    answer: str | None
    claimed: str | None
    rolls_back_lazily: bool = False  # its end sends nothing if the server has no open transaction
    prepare: Callable[[str], Awaitable[None]] | None = None  # sends the ending of a prepare


def shortcut_of(store: object) -> Callable[..., Any] | None:
    """Returns the store's `_concordat_begin`, unless a subclass or a wrapper has replaced a method that it bypasses."""
    begin = getattr(store, "_concordat_begin", None)
    if begin is None or begin.__self__ is not store:
        return None
    own = next(vars(kind) for kind in type(store).__mro__ if "_concordat_begin" in vars(kind))
    is_unchanged = all(getattr(getattr(store, name), "__func__", None) is own[name] for name in REPLACED if name in own)
    return begin if is_unchanged else None
