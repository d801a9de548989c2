"""The service that a project's settings describe."""

from __future__ import annotations

import functools
import threading
from collections.abc import Mapping
from typing import Any

from django.conf import settings  # type: ignore[import-untyped]
from django.core.exceptions import ImproperlyConfigured  # type: ignore[import-untyped]
from django.utils.module_loading import import_string  # type: ignore[import-untyped]

from concordat_sdk._internal.joining.blocks import TransactionBlock
from concordat_sdk._internal.participants import Participants
from concordat_sdk.django.store import DjangoStore

_lock = threading.Lock()


def get_service() -> Participants[Any]:
    """Returns the object that the setting CONCORDAT_SERVICE names, or else a service with the options in CONCORDAT.

    Raises ImproperlyConfigured for invalid options.
    """
    if path := getattr(settings, "CONCORDAT_SERVICE", None):
        return import_string(path)  # type: ignore[no-any-return]
    with _lock:
        return _default_service()


def global_transaction(
    *, timeout: float | None = None, metadata: Mapping[str, str] | None = None, isolation: str | None = None
) -> TransactionBlock[Any]:
    """Returns a block or a decorator like `atomic`, which the called endpoints join. See `Participants.transaction`.

    It cannot begin inside `atomic`, so under ATOMIC_REQUESTS the view needs `non_atomic_requests`. Celery tasks and
    management commands can use it while the project's web server runs, because any replica can vote.

    Joining is beta: see docs/reference/stability.md.
    """
    return TransactionBlock(lambda: get_service()._member, timeout, metadata, isolation)


@functools.cache
def _default_service() -> Participants[Any]:
    try:
        return Participants(DjangoStore(), **getattr(settings, "CONCORDAT", {}))
    except (TypeError, ValueError) as error:
        raise ImproperlyConfigured(f"the setting CONCORDAT is invalid: {error}") from error
