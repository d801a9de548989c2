"""The views that coordinators and health checks call."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from django.db import connections, transaction  # type: ignore[import-untyped]
from django.http import HttpRequest, HttpResponse  # type: ignore[import-untyped]
from django.views.decorators.csrf import csrf_exempt  # type: ignore[import-untyped]

from concordat_sdk._internal.participants import Participants
from concordat_sdk._internal.shared.web import read_wsgi_body


def view(service: Participants[Any]) -> Callable[..., HttpResponse]:
    """Returns the view for `re_path("^v1/branches/", view(service))`.

    CSRF checks, LoginRequiredMiddleware and ATOMIC_REQUESTS do not apply to it.
    """

    def branches(request: HttpRequest) -> HttpResponse:
        headers = {name.lower(): value for name, value in request.headers.items()}
        # Django reads no body without a length.
        body = request.body if request.META.get("CONTENT_LENGTH") else request.body or read_wsgi_body(request.META)
        reply = service.serve(request.method or "", request.path, headers, body)
        response = _response(reply.body, reply.status, "application/json")
        for name, value in list(service.reply_headers.items()):
            response[name] = value
        return response

    branches.concordat_service = service  # type: ignore[attr-defined]  # for the middleware
    return _exempt(branches)


def readiness_view(service: Participants[Any]) -> Callable[..., HttpResponse]:
    """Returns a view that answers 200, or 503 with the service's problem. It does not use the application's pool."""

    def readiness(_request: HttpRequest) -> HttpResponse:
        problem = service.problem()
        return _response(problem or "ready", 503 if problem else 200, "text/plain")

    return _exempt(readiness)


def _response(body: str | bytes, status: int, content_type: str) -> HttpResponse:
    """A 503 is an ordinary answer here. Django would log it as an error, and mail it to the administrators."""
    response = HttpResponse(body, status=status, content_type=content_type)
    response._has_been_logged = status == 503
    return response


def _exempt(function: Callable[..., HttpResponse]) -> Callable[..., HttpResponse]:
    """Switches off CSRF checks, LoginRequiredMiddleware and ATOMIC_REQUESTS."""
    exempt: Callable[..., HttpResponse] = csrf_exempt(function)
    exempt.login_required = False  # type: ignore[attr-defined]  # as login_not_required(), which Django 5.0 lacks
    for alias in connections:
        exempt = transaction.non_atomic_requests(using=alias)(exempt)
    return exempt
