"""Notices when Django discards joined work without raising an error."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from concordat_sdk._internal.adapters import django_lending
from concordat_sdk.errors import WorkEnded

DISCARDED = django_lending.DISCARDED


@contextmanager
def forbid_silent_rollback(connection: Any) -> Iterator[None]:
    """Raises WorkEnded at the end if an outermost `atomic` of the work has rolled back, and no exception has left it.

    Such a block is only a savepoint in a caller's transaction. The other services would
    commit without its writes. Django has no signal for a rollback, so this watches the statements around the block.
    """
    depth = len(connection.atomic_blocks)
    error_before_block: BaseException | None = None  # the block may run in an `except` clause
    is_discarded = False

    def watch(execute: Callable[..., Any], sql: object, *arguments: Any) -> Any:
        nonlocal error_before_block, is_discarded
        if len(connection.atomic_blocks) == depth and isinstance(sql, str):
            if sql.startswith("SAVEPOINT "):
                error_before_block = sys.exception()
            elif sql.startswith("ROLLBACK TO SAVEPOINT "):
                is_discarded |= sys.exception() is error_before_block
        return execute(sql, *arguments)

    with connection.execute_wrapper(watch):
        yield
    if is_discarded:
        raise WorkEnded(DISCARDED)
