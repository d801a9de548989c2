"""The routes inside frameworks. Flask is in orders.py, which the contract's checks run against."""

from __future__ import annotations

import asyncio
import contextvars
import io
import json
import runpy
import uuid
from typing import Any
from unittest import mock

import django
import psycopg
import pytest
import sqlalchemy as sa
from concordat_sdk import Participants, TryLater
from concordat_sdk.django import DjangoStore, readiness_view, view
from concordat_sdk.psycopg import PsycopgStore
from django.conf import settings
from django.test import Client
from django.urls import clear_url_caches, re_path
from fastapi import FastAPI
from support import AUTHORIZED, ORDER, SECRET_FILE, SOURCE, Node, orders_on, rows

PREPARE = {"operation": "prepare", "epoch": 1, "participant": "orders", "payload": ORDER}
COMMIT = {"operation": "commit", "epoch": 1}
CALLS = ((PREPARE, {"status": 200, "vote": "yes"}), (COMMIT, {"status": 200, "outcome": "committed"}))
urlpatterns: list = []


def django_store(url: str, using: str = "default") -> DjangoStore:
    if not settings.configured:
        parts = sa.make_url(url)
        place = {"HOST": parts.host, "PORT": parts.port, "USER": parts.username, "NAME": parts.database}
        database = {"ENGINE": "django.db.backends.postgresql", **place}
        settings.configure(
            ROOT_URLCONF="test_frameworks",
            ALLOWED_HOSTS=["*"],
            SECRET_KEY="test",
            DATABASES={
                "default": database | {"ATOMIC_REQUESTS": True},
                "second": database | {"ATOMIC_REQUESTS": True},
                "manual": database | {"AUTOCOMMIT": False},
                "sqlite": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"},
            },
            INSTALLED_APPS=[f"django.contrib.{name}" for name in ("auth", "contenttypes", "sessions")],
            MIDDLEWARE=[
                "django.middleware.csrf.CsrfViewMiddleware",
                "django.contrib.sessions.middleware.SessionMiddleware",
                "django.contrib.auth.middleware.AuthenticationMiddleware",
                "django.contrib.auth.middleware.LoginRequiredMiddleware",
            ],
        )
        django.setup()
    return DjangoStore(using)


async def post(app: Any, path: str, body: dict) -> Any:
    """Calls an ASGI application, and returns the JSON of its answer."""
    sent, headers = [], [(b"content-type", b"application/json"), (b"concordat-secret", b"drawn")]
    headers.append((b"authorization", AUTHORIZED["authorization"].encode()))

    async def receive() -> dict:
        return {"type": "http.request", "body": json.dumps(body).encode()}

    async def send(event: dict) -> None:
        sent.append(event.get("body", b""))

    await app({"type": "http", "method": "POST", "path": path, "headers": headers, "query_string": b""}, receive, send)
    return json.loads(b"".join(sent))


async def prepare_and_commit(app: Any) -> None:
    xid = uuid.uuid4()
    for call, answer in CALLS:
        assert await post(app, f"/v1/branches/{xid}/0/{call['operation']}", call) == answer


def test_fastapi_with_asyncpg(database: psycopg.Connection, node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("CONCORDAT_COORDINATORS", node.url)
    monkeypatch.setenv("SERVICE_URL", "http://127.0.0.1:1")
    node.answers = [(200, {"state": "committed", "outcome": "committed", "secrets": ["drawn"]})]

    # uvicorn may import the application before it starts its loop.
    example = runpy.run_path(str(SOURCE / "participant-sdk/python/examples/orders_async.py"))

    async def main() -> None:
        async with example["lifespan"](example["app"]):
            while await example["service"].problem():  # until it has registered
                await asyncio.sleep(0.02)
            await prepare_and_commit(example["app"])
            assert await post(example["app"], "/orders", ORDER | {"price": "0.10"}) == "A-1"

    asyncio.run(main())
    assert rows(database) == [("A-1", 1)]
    [submission] = [one for one in node.requests if one.path.startswith("/v1/transactions/")]
    assert submission.body["branches"][0]["payload"] == ORDER | {"price": "0.10"}


def test_fastapi_passes_its_context_to_a_store_that_blocks(url: str, database: psycopg.Connection) -> None:
    service = Participants(PsycopgStore(lambda: psycopg.connect(url)), secret_file=SECRET_FILE)
    tenant = contextvars.ContextVar("tenant")
    service.on("orders")(lambda connection, _: connection.execute("INSERT INTO orders VALUES (%s, 1)", [tenant.get()]))
    app = FastAPI()
    app.mount("/v1/branches", service.asgi)
    tenant.set("north")
    asyncio.run(prepare_and_commit(app))
    assert rows(database) == [("north", 1)]


def test_wsgi_reads_a_body_without_a_length(url: str, database: psycopg.Connection) -> None:
    service, xid = orders_on(url), uuid.uuid4()
    for call, answer in CALLS:
        environ = {"REQUEST_METHOD": "POST", "PATH_INFO": f"/{xid}/0/{call['operation']}"}
        environ["HTTP_AUTHORIZATION"] = AUTHORIZED["authorization"]
        environ |= {"wsgi.input": io.BytesIO(json.dumps(call).encode()), "wsgi.input_terminated": True}
        assert json.loads(b"".join(service.wsgi(environ, lambda *_: None))) == answer


@pytest.mark.parametrize("using", ["default", "second"])
def test_django(url: str, database: psycopg.Connection, using: str) -> None:
    """The project wraps each request in a transaction, requires a login, and checks where forms come from."""
    service = Participants(django_store(url, using), secret_file=SECRET_FILE)
    service.on("orders")(lambda connection, _: connection.cursor().execute("INSERT INTO orders VALUES ('C-1', 1)"))
    urlpatterns[:] = [re_path("^v1/branches/", view(service))]
    clear_url_caches()
    client = Client(enforce_csrf_checks=True, headers=AUTHORIZED)
    for call, answer in CALLS:
        path = f"/v1/branches/django-{using}/0/{call['operation']}"
        assert client.post(path, call, content_type="application/json").json() == answer
    assert rows(database) == [("C-1", 1)]


def test_django_logs_no_error_for_a_503(url: str, caplog: pytest.LogCaptureFixture) -> None:
    """By default Django mails each such error to the administrators, before it answers."""
    service = Participants(django_store(url), secret_file=SECRET_FILE)

    @service.on("orders")
    def put_off(_connection: Any, _order: Any) -> None:
        raise TryLater

    unready = Participants(django_store(url, "sqlite"))
    urlpatterns[:] = [re_path("^v1/branches/", view(service)), re_path("^readyz", readiness_view(unready))]
    clear_url_caches()
    client = Client(headers=AUTHORIZED)
    assert client.post("/v1/branches/later/0/prepare", PREPARE, content_type="application/json").status_code == 503
    assert Client().get("/readyz").status_code == 503
    assert [record for record in caplog.records if record.name == "django.request"] == []


def test_the_system_check_warns_if_no_database_can_take_part(url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    django_store(url)
    from concordat_sdk.django import apps

    assert apps.check_settings() == apps.check_databases(["default", "sqlite"]) == []
    monkeypatch.setattr(apps.schema, "has_tables", lambda alias: alias == "manual")
    assert [warning.id for warning in apps.check_settings()] == ["concordat.W001"]


def test_django_rejects_wrong_settings(url: str) -> None:
    django_store(url)
    import concordat_sdk.django
    from concordat_sdk.django import apps, service
    from django.core.exceptions import ImproperlyConfigured
    from django.test import override_settings

    with override_settings(CONCORDAT={"strict": False}), pytest.raises(ImproperlyConfigured, match="turned off"):
        service._default_service.__wrapped__()
    for listed in ("second", ["third"]):
        with (
            override_settings(CONCORDAT_OUTSIDE_DATABASES=listed),
            pytest.raises(ImproperlyConfigured, match="list of"),
        ):
            apps.ConcordatConfig("concordat_sdk.django", concordat_sdk.django).ready()


def test_django_warns_of_settings_that_are_nearly_right(url: str, caplog: pytest.LogCaptureFixture) -> None:
    django_store(url)
    import concordat_sdk.django
    from concordat_sdk.django import apps
    from django.test import override_settings

    harmless = {"CONCORDAT": {"token": "a"}, "CONCORDAT_TOKEN": "a", "CONCORDAT_DASHBOARD": "", "CONCORDAT_JOINS": []}
    with (
        override_settings(CONCORDAT_ISOLATIONS={}, CONCORDAT_SECRET_FILE="secret", **harmless),
        mock.patch.multiple(apps, checks=mock.DEFAULT, signals=mock.DEFAULT),  # they would outlive the test
    ):
        apps.ConcordatConfig("concordat_sdk.django", concordat_sdk.django).ready()
    assert caplog.messages == [
        "the library ignores the setting CONCORDAT_ISOLATIONS: did you mean CONCORDAT_ISOLATION?",
        "the library ignores the setting CONCORDAT_SECRET_FILE: did you mean CONCORDAT['secret_file']?",
    ]
