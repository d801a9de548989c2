"""Lets the views of a Django project join transactions, with nothing but settings."""

from __future__ import annotations

import atexit
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from asgiref.sync import async_to_sync
from django.conf import settings  # type: ignore[import-untyped]
from django.core import mail  # type: ignore[import-untyped]
from django.core.exceptions import ImproperlyConfigured  # type: ignore[import-untyped]
from django.http import HttpRequest, HttpResponse  # type: ignore[import-untyped]
from django.urls import Resolver404, resolve  # type: ignore[import-untyped]

from concordat_sdk._internal.adapters.django_bystanders import outside_aliases
from concordat_sdk._internal.joining import forwarding
from concordat_sdk._internal.joining.callee import Callee, HeldResponse, Request, _forward
from concordat_sdk._internal.joining.part import DatabasePart
from concordat_sdk._internal.participants import Participants
from concordat_sdk._internal.shared import web
from concordat_sdk._internal.shared.concurrency import run
from concordat_sdk._internal.shared.coordinators.scope import _PlainRequest
from concordat_sdk.django.service import get_service
from concordat_sdk.django.views import view
from concordat_sdk.wsgi import RESPONSE

_HAS_VIEW_MIDDLEWARE = "concordat.view_middleware"  # a key of META
_NAME = "concordat_sdk.django.JoiningMiddleware"


class BranchesMiddleware:
    """Starts the service, and serves /v1/branches. List it first if other middleware would reject the coordinators.

    `service` replaces the one of the settings.
    """

    def __init__(self, get_response: Callable[..., HttpResponse], service: Participants[Any] | None = None) -> None:
        self._get_response = get_response
        self._service = service or get_service()
        self._branches = view(self._service)
        if not hasattr(mail, "outbox"):  # a test must neither register, nor keep connections to its database
            if not self._service._defer_start():
                with ThreadPoolExecutor(1) as thread:  # an ASGI server loads the project in its loop: queries fail
                    thread.submit(self._service.start).result()
            atexit.register(self._service.stop)

    def __call__(self, request: HttpRequest) -> HttpResponse:
        """Serves a request."""
        if not request.path_info.startswith(web.ROUTES):
            return self._serve(request)
        own = getattr(_match(request), "func", None)  # the project's own view knows the project's functions
        return (own if own and hasattr(own, "concordat_service") else self._branches)(request)

    def _serve(self, request: HttpRequest) -> HttpResponse:
        return self._get_response(request)


class JoiningMiddleware(BranchesMiddleware):
    """Runs the views in CONCORDAT_JOINS and CONCORDAT_INDEPENDENT in their caller's transaction.

    List it first, and JoinedViewMiddleware last. Or list only this one, last: then other middleware commits by itself.
    CONCORDAT_ISOLATION maps endpoints to levels, and each of them joins as one transaction at its level. It also does
    all that BranchesMiddleware does. Raises ImproperlyConfigured for bad settings.

    The endpoints in CONCORDAT_REQUIRED join too, and answer 400 to a request without a transaction.

    The transaction aborts if a view's outermost `atomic` rolls back without an exception, or if an error reaches the
    exception handler of Django REST framework. A response that `process_view` sends instead of the view's has no
    receipt. The middleware is synchronous, so under ASGI each request takes a thread.

    Joining is beta: see docs/reference/stability.md.
    """

    def __init__(self, get_response: Callable[..., HttpResponse], service: Participants[Any] | None = None) -> None:
        joins, independent = (getattr(settings, name, ()) for name in ("CONCORDAT_JOINS", "CONCORDAT_INDEPENDENT"))
        isolation, required = (
            getattr(settings, "CONCORDAT_ISOLATION", None),
            getattr(settings, "CONCORDAT_REQUIRED", ()),
        )
        service = service or get_service()
        if (alias := getattr(service._store._store, "_using", None)) in outside_aliases():
            raise ImproperlyConfigured(f"{alias!r} joins transactions: remove it from CONCORDAT_OUTSIDE_DATABASES")
        try:
            self._callee = Callee(service, joins, independent, isolation, required=required)
        except (TypeError, ValueError) as error:
            raise ImproperlyConfigured(f"a setting that begins with CONCORDAT is invalid: {error}") from error
        instance, is_last = self._callee.member._instance, list(settings.MIDDLEWARE)[1:][-1:] == [_NAME]
        if instance and instance.option and is_last:
            raise ImproperlyConfigured(
                "with instance_url, list JoiningMiddleware first and JoinedViewMiddleware last: a further request "
                "would lack the tenant or role that earlier middleware gives its connection"
            )
        super().__init__(get_response, service)

    def process_view(self, request: HttpRequest, *_: Any) -> None:
        """Notes that the checks of the other middleware have let the request pass."""
        if _HAS_VIEW_MIDDLEWARE not in request.META and (held := request.META.get(RESPONSE)):
            held.has_failed = False

    def process_exception(self, request: HttpRequest, _error: Exception) -> None:
        """Notes the error of a view, which other middleware may turn into a success."""
        if held := request.META.get(RESPONSE):
            held.has_failed = True

    def _serve(self, request: HttpRequest) -> HttpResponse:
        def route() -> str | None:
            return f"/{match.route}" if (match := _match(request)) else None

        if "HTTP_CONCORDAT_TRANSACTION" in request.META:
            endpoint = self._callee.find(request.method, request.path_info, route())
            return self._join(request, Request(request.method, endpoint, web.wsgi_headers(request.META), request.META))
        if refusal := self._callee._refusal(request.method, request.path_info, route):
            return _response_of(refusal)
        with _PlainRequest():
            return self._get_response(request)

    def _join(self, request: HttpRequest, joined: Request) -> HttpResponse:
        if owner := self._callee._owner_of(joined):
            return _response_of(_forward(owner, _forwarded(request)))
        response: Any = None

        async def handle(held: HeldResponse) -> None:
            nonlocal response
            response = self._get_response(request)
            _hold(response, held)

        held = request.META[RESPONSE] = HeldResponse(has_failed=True)
        answer = run(self._callee.serve(joined, handle, held))
        if isinstance(part := held._part, DatabasePart) and part._awaits_decision():
            part._database.store.optional("_limit_waits", part._awaits_decision)
        if answer is held:
            response.headers = type(response.headers)(dict(held.headers))
            return response
        problem = HttpResponse(bytes(answer.body), status=answer.status, headers=dict(answer.headers))
        problem._has_been_logged = True
        problem._resource_closers += getattr(response, "_resource_closers", ())
        return problem


class JoinedViewMiddleware:
    """Tells a JoiningMiddleware that wraps other middleware whether the view has succeeded. List it last."""

    def __init__(self, get_response: Callable[..., HttpResponse]) -> None:
        self._get_response = get_response

    def __call__(self, request: HttpRequest) -> HttpResponse:
        """Serves a request."""
        request.META[_HAS_VIEW_MIDDLEWARE] = True
        return self._get_response(request)

    def process_view(self, request: HttpRequest, *_: Any) -> None:
        """Notes that the checks of the other middleware have let the request pass."""
        if held := request.META.get(RESPONSE):
            held.has_failed = False

    def process_exception(self, request: HttpRequest, _error: Exception) -> None:
        """Notes the error of a view, which other middleware may turn into a success."""
        if held := request.META.get(RESPONSE):
            held.has_failed = True


def _match(request: HttpRequest) -> Any:
    try:
        return resolve(request.path_info, getattr(request, "urlconf", None))
    except Resolver404:
        return None


def _forwarded(request: HttpRequest) -> forwarding.Forwarded:
    """Earlier middleware may have read `body`, which stays, or a multipart form, whose bytes are gone."""
    scope, body = getattr(request, "scope", None), getattr(request, "_body", None)
    if body is None and not getattr(request, "_read_started", False):
        body = forwarding.read_body(request.read)
    target = forwarding.asgi_target(scope) if scope else forwarding.raw_target(request.META) or request.get_full_path()
    return forwarding.Forwarded(request.method, target, forwarding.headers_of(request.META), body)


def _response_of(held: HeldResponse) -> HttpResponse:
    response = HttpResponse(bytes(held.body), status=held.status)
    del response["Content-Type"]
    response._has_been_logged = True
    for name, value in held.headers:
        if name.lower() == "set-cookie":
            response.cookies.load(value)
        else:
            response[name] = f"{response[name]}, {value}" if name in response else value
    return response


def _hold(response: Any, held: HeldResponse) -> None:
    """Reads a stream inside the part, because it may query the database."""
    held.status, held.headers = response.status_code, list(response.items())
    held.has_failed |= getattr(response, "exception", False) is True  # Django REST framework has handled an error
    if response.streaming and response.is_async:
        async_to_sync(_hold_async)(response, held)
        return
    for chunk in response:
        held.write(chunk)
    if response.streaming:
        response.streaming_content = [bytes(held.body)]


async def _hold_async(response: Any, held: HeldResponse) -> None:
    async def replay() -> Any:
        yield bytes(held.body)

    async for chunk in response:
        held.write(chunk)
    response.streaming_content = replay()
