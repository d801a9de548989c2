"""The web framework and the HTTP client of each store in the scene service."""

import functools
import json
import os
import ssl
import sys

import concordat_sdk.django
import concordat_sdk.flask
import concordat_sdk.httpx
import concordat_sdk.requests
import fastapi
import flask
import httpx
import requests
from concordat_sdk.asgi import JoiningMiddleware
from concordat_sdk.store import run
from django.conf import settings
from django.core.handlers.wsgi import WSGIHandler
from django.http import HttpResponse
from django.urls import re_path

METHODS = ["GET", "POST"]
NO_TLS = {"verify": ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), "trust_env": False}  # loading certificates is slow


def lists_of(scenes):
    return {
        "joins": ["/joined", "POST /handler"],
        "independent": [] if scenes.service._settings.instance_url else ["POST /independent"],
        "required": ["POST /required"],
        "isolation": {"POST /serializable": "serializable"},
    }


def with_flask(scenes):
    app = flask.Flask(__name__)
    concordat_sdk.flask.init_app(app, scenes.service, **lists_of(scenes))
    app.register_error_handler(500, lambda error: (repr(error.original_exception), 500))

    @app.route("/<_path>", methods=METHODS)
    def serve(_path):
        request = flask.request
        return run(scenes.respond(request.path, body_of(request.get_data(), request.args), request.headers))

    return app


def django_view(request):
    text, status, headers = run(
        request.META["scenes"].respond(request.path, body_of(request.body, request.GET), request.headers)
    )
    return HttpResponse(text, status=status, headers=headers)


def handler500(_request):
    return HttpResponse(repr(sys.exception()), status=500)


urlpatterns = [re_path("", django_view)]


def with_django(scenes):
    """All Django stores share the settings, so each handler gets its service while it loads its middleware."""
    globals()["middleware"] = functools.partial(concordat_sdk.django.JoiningMiddleware, service=scenes.service)
    settings.MIDDLEWARE, settings.ROOT_URLCONF = [f"{__name__}.middleware"], __name__
    for name, endpoints in lists_of(scenes).items():
        setattr(settings, f"CONCORDAT_{name.upper()}", endpoints)
    handler = WSGIHandler()
    return lambda environ, start_response: handler(environ | {"scenes": scenes}, start_response)


def with_fastapi(scenes):
    app = fastapi.FastAPI(exception_handlers={500: lambda _, error: fastapi.Response(repr(error), 500)})
    app.add_middleware(JoiningMiddleware, service=scenes.service, **lists_of(scenes))

    async def read(request: fastapi.Request):
        return request.url.path, body_of(await request.body(), request.query_params), request.headers

    request = fastapi.Depends(read)

    async def serve(request=request):
        return fastapi.Response(*await scenes.respond(*request))

    def serve_blocking(request=request):
        return run(serve(request))

    app.add_api_route("/{path}", serve if scenes.application.is_async else serve_blocking, methods=METHODS)
    return app


def body_of(text, query):
    return {"do": json.loads(query["do"])} if "do" in query else json.loads(text or "{}")


def http_client(name, is_async):
    if name in ("sqlalchemy", "django"):
        session = requests.Session()
        session.trust_env, session.verify = False, os.environ.get("SSL_CERT_FILE") or True
        return concordat_sdk.requests.instrument(session)
    return concordat_sdk.httpx.instrument((httpx.AsyncClient if is_async else httpx.Client)(**NO_TLS))


WSGI = {"sqlalchemy": with_flask, "django": with_django, "django-unpooled": with_django}
