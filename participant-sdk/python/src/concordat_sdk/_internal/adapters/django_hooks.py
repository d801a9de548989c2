"""The undocumented members of Django that the store, the middleware and `release_connection` use."""

from __future__ import annotations

from django.db import connections, transaction  # type: ignore[import-untyped]
from django.db.backends.utils import CursorWrapper  # type: ignore[import-untyped]
from django.http import HttpResponse  # type: ignore[import-untyped]

from concordat_sdk._internal.adapters.hooks import Hooks

HOOKS = Hooks(
    "Django 5.0 to 6.1",
    connection=(
        "_close",
        "_rollback",
        "_savepoint_commit",
        "_savepoint_rollback",
        "_set_autocommit",
        "atomic_blocks",
        "close_at",
        "close_if_unusable_or_obsolete",
        "closed_in_transaction",
        "commit_on_exit",
        "connection",
        "create_cursor",
        "ensure_connection",
        "errors_occurred",
        "execute_wrappers",
        "get_connection_params",
        "health_check_done",
        "health_check_enabled",
        "in_atomic_block",
        "inc_thread_sharing",
        "needs_rollback",
        "rollback_exc",
        "run_and_clear_commit_hooks",
        "run_commit_hooks_on_set_autocommit_on",
        "run_on_commit",
        "savepoint_ids",
    ),
    Atomic=("_from_testcase",),
    CursorWrapper=("db",),
    HttpResponse=("_resource_closers",),
)


def hook_problem(using: str) -> str | None:
    """Inspects this thread's connection and sample objects, and does not connect."""
    connection = connections[using]
    return HOOKS.problem(
        connection=connection,
        Atomic=transaction.atomic(using),
        CursorWrapper=CursorWrapper(None, connection),
        HttpResponse=HttpResponse(),
    )
