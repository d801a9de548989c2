"""Lets a hook see the application's context variables as they were when it was registered."""

from __future__ import annotations

import asyncio
import contextvars
from collections.abc import Callable
from typing import Any

from concordat_sdk._internal.shared.coordinators import scope
from concordat_sdk.store import resolved


def in_present_context(hook: Callable[[], object], before: contextvars.Context, is_async: bool) -> Callable[[], Any]:
    """Binds the hook. The library's variables get their values from `before`, so it is no part of the work."""
    context = contextvars.copy_context()
    for variable in [one for one in context if one.name.startswith("concordat_")]:
        context.run(variable.set, before.copy().run(variable.get))
    context.run(scope._current.set, "outside")  # so that the hook may call other services

    async def call() -> None:
        await resolved(hook())

    return (lambda: asyncio.create_task(call(), context=context)) if is_async else lambda: context.run(hook)
