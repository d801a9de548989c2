"""A store on Django, and the view that coordinators call."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from django.db import (  # type: ignore[import-untyped]
    DatabaseError,
    InterfaceError,
    OperationalError,
    connections,
    transaction,
)
from django.http import HttpRequest, HttpResponse  # type: ignore[import-untyped]
from django.views.decorators.csrf import csrf_exempt  # type: ignore[import-untyped]

from concordat_sdk.participants import Participants
from concordat_sdk.store import Value, is_connection_lost


class DjangoStore:
    """Models use the connection of their thread, and so does the work.

    What it gets as `tx` is that connection, for plain SQL.
    """

    def __init__(self, using: str = "default") -> None:
        self._using = using

    @contextmanager
    def transaction(self) -> Iterator[Any]:
        self._renew()
        with transaction.atomic(using=self._using):
            yield connections[self._using]

    def query(self, sql: str, values: Sequence[Value], tx: Any) -> Any:
        if tx is None:
            self._renew()
        with connections[self._using].cursor() as cursor:
            cursor.execute(sql, list(values) or None)
            return cursor.fetchone()[0] if cursor.description else None

    def is_lost(self, error: BaseException) -> bool:
        return isinstance(error, DatabaseError | InterfaceError) and is_connection_lost(
            error, without_state=isinstance(error, OperationalError | InterfaceError)
        )

    def _renew(self) -> None:
        """Django does so between requests, and not in a thread of its own."""
        if not connections[self._using].in_atomic_block:
            connections[self._using].close_if_unusable_or_obsolete()


def view(service: Participants[Any]) -> Callable[..., HttpResponse]:
    """For urls.py: re_path("^v1/branches/", view(service))."""

    def branches(request: HttpRequest) -> HttpResponse:
        headers = {name.lower(): value for name, value in request.headers.items()}
        reply = service.serve(request.method or "", request.path, headers, request.body)
        return HttpResponse(reply.body, status=reply.status, content_type="application/json")

    exempt: Callable[..., HttpResponse] = csrf_exempt(branches)
    exempt.login_required = False  # type: ignore[attr-defined]  # as login_not_required(), which Django 5.0 lacks
    for alias in connections:
        exempt = transaction.non_atomic_requests(using=alias)(exempt)
    return exempt
