"""Lets the views of a Flask application join transactions."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Any
from wsgiref.types import WSGIEnvironment

import flask
from werkzeug.exceptions import HTTPException

from concordat_sdk._internal.client.client import Client
from concordat_sdk._internal.joining.callee import HeldResponse
from concordat_sdk._internal.participants import Participants
from concordat_sdk.wsgi import RESPONSE, JoiningMiddleware


def init_app(
    app: flask.Flask,
    service: Participants[Any] | Client,
    *,
    joins: Iterable[str] = (),
    independent: Iterable[str] = (),
    isolation: Mapping[str, str] | None = None,
    required: Iterable[str] = (),
) -> None:
    """Runs requests for the listed rules in their caller's transaction, and serves /v1/branches.

    `joins` and `independent` have entries like "/debit" or "POST /orders/<int:id>". `isolation` maps such entries to
    levels. A service without a database passes a Client. Raises ValueError or TypeError for bad settings.

    The endpoints in `required` join too, and answer 400 to a request without a transaction.

    The transaction lasts from `before_request` to the teardown. A response of `before_request` or of an error handler
    has no receipt.

    Joining is beta: see docs/reference/stability.md.
    """
    middleware = _Middleware(
        app.wsgi_app, service, joins=joins, independent=independent, isolation=isolation, required=required
    )
    middleware.flask_app = app
    app.wsgi_app = middleware  # type: ignore[method-assign]
    app.dispatch_request = _noting_success(app.dispatch_request)  # type: ignore[method-assign]
    flask.got_request_exception.connect(_note_error, app)


class _Middleware(JoiningMiddleware):
    """The part surrounds the whole request, because a session may begin before the view and commit after it."""

    flask_app: flask.Flask

    def _route_of(self, environ: WSGIEnvironment) -> str | None:
        try:
            adapter = self.flask_app.create_url_adapter(flask.Request(environ, populate_request=False, shallow=True))
            return adapter.match(return_rule=True)[0].rule if adapter else None
        except HTTPException:
            return None

    async def _handle(self, environ: WSGIEnvironment, response: HeldResponse) -> None:
        response.has_failed = True  # until the view has returned
        await super()._handle(environ, response)


def _noting_success(dispatch: Callable[..., Any]) -> Callable[..., Any]:
    def call(*arguments: Any) -> Any:
        result = dispatch(*arguments)
        if response := flask.request.environ.get(RESPONSE):
            response.has_failed = False
        return result

    return call


def _note_error(_app: flask.Flask, **_: Any) -> None:
    if response := flask.request.environ.get(RESPONSE):
        response.has_failed = True
