"""The secret that a service without a file gets when it registers, and the routes that need none."""

from __future__ import annotations

import asyncio
import json
import uuid
from typing import Any

import httpx
import psycopg
import pytest
from concordat_sdk import Group, Participants, current_branch
from concordat_sdk._internal.participant.registration import MOST_SECRETS
from concordat_sdk._internal.participant.routes import OF_SERVICE
from concordat_sdk._internal.recovery.recovery import Recovery
from concordat_sdk._internal.shared.calls import ROUTE
from concordat_sdk._internal.shared.concurrency import run
from concordat_sdk.django import view
from concordat_sdk.psycopg import PsycopgStore
from django.core.wsgi import get_wsgi_application
from django.urls import clear_url_caches, re_path
from support import AUTHORIZED, ORDER, SECRET_FILE, Node, orders_on, prepared, rows
from test_frameworks import django_store, urlpatterns

# The routes that answer without the secret. Peers use them while no node is up, and show the capability instead.
OPEN = {"status", "ballots/promise", "ballots/accept"}
BALLOT = {"ballot": {"round": 1, "proposer": 1}, "value": "aborted"}
OWN_URL = "http://127.0.0.1:1"
NO_SECRET = "orders has no secret from its cluster yet: start and upgrade all nodes, or set secret_file"


class Registering:
    """A service without a file, whose attempts to register the test makes one by one."""

    def __init__(self, url: str, node: Node, /, **options: Any) -> None:
        options = {"coordinators": [node.url], "url": OWN_URL, "secret_file": None, "batches": True} | options
        self.node, self.service = node, orders_on(url, **options)
        self.service._recovery = self.recovery = Recovery(self.service._runtime)

    def hears(self, *answers: tuple[int, dict]) -> str | None:
        """Returns the service's problem afterwards."""
        self.node.answers = list(answers)
        for registration in self.recovery._registrations.values():
            registration._polls_left = 0
        run(self.recovery.poll())
        return self.service.problem()

    def statuses(self, *secrets: str) -> list[int]:
        return [request(self.service, "learn", "x", {"concordat-secret": one}).status for one in secrets]


def request(service: Participants, route: str, xid: str, headers: dict, **members: Any) -> Any:
    """Each request would have an effect, if it were served."""
    call = {"operation": route, "epoch": 1, "participant": "orders", "payload": ORDER | {"order": xid}, **members}
    if route in OF_SERVICE:
        step = {"path": f"/{xid}/0/commit-one-phase", "headers": {}}
        step["body"] = json.dumps(call | {"operation": "commit-one-phase"})
        return service.serve(
            OF_SERVICE[route], f"/v1/branches/{route}", headers, json.dumps({"requests": [step]}).encode()
        )
    method, suffix = ("GET", "") if route == "status" else ("POST", f"/{route}")
    return service.serve(method, f"/v1/branches/{xid}/0{suffix}", headers, json.dumps(call | BALLOT).encode())


def stored(database: psycopg.Connection, xid: str) -> list:
    query = "SELECT t::text FROM concordat_{} t WHERE xid = %s"
    return [database.execute(query.format(table), [xid]).fetchall() for table in ("branch", "outcome", "alarm")]


@pytest.mark.parametrize("has_file", [False, True])
def test_only_the_routes_of_peers_answer_without_the_secret(url, database, node, has_file):
    own, other = Registering(url, node, secret_file=SECRET_FILE if has_file else None), Registering(url, node)
    own.hears((200, {"secrets": ["own"]}))
    other.hears((200, {"secrets": ["other"]}))
    right = AUTHORIZED if has_file else {"concordat-secret": "own"}
    wrong = [{}, {"concordat-secret": "own"} if has_file else AUTHORIZED]
    wrong += [{"concordat-secret": one, "authorization": f"Bearer {one}"} for one in ("", "ow", "öwn", "other")]
    routes = ["status", *OF_SERVICE, *ROUTE.pattern.rpartition("(")[2].partition(")")[0].split("|")]
    voted, unknown = uuid.uuid4().hex, uuid.uuid4().hex
    assert "yes" in request(own.service, "prepare", voted, right, protocol="3pc", capability="4f2a").body
    before = stored(database, voted), stored(database, unknown)

    for headers in wrong:
        assert {route for route in routes if request(own.service, route, voted, headers).status != 401} == OPEN
        # A branch without a prepare has no capability, so the routes of peers have nothing to compare.
        assert {request(own.service, route, unknown, headers).status for route in {*routes} - OPEN} == {401}
    for route in OPEN:
        for shown in ({}, {"capability": "4f2b"}):
            assert request(own.service, route, voted, {}, **shown).status == 403
    assert (stored(database, voted), stored(database, unknown)) == before
    assert (rows(database), len(prepared(database))) == ([], 1)

    assert {request(own.service, route, voted, {}, capability="4f2a").status for route in OPEN} == {200}
    assert request(own.service, "abort", voted, right).status == 200
    assert request(own.service, "batch", uuid.uuid4().hex, right).status == 200


def test_only_a_service_without_a_file_asks_for_a_secret(url, node):
    drawn = Registering(url, node)
    for one in (drawn, drawn, Registering(url, node, secret_file=SECRET_FILE)):
        assert one.hears((200, {"secrets": ["a"]})) is None
    wanted = {"base_url": OWN_URL, "wants_secret": True}
    sent = [(one.path.partition("?")[2], one.body) for one in node.requests]
    assert sent == [("", wanted), ("renew=true", wanted), ("", {"base_url": OWN_URL})]


def test_a_success_replaces_the_secrets_and_a_failure_adds_to_them(url, node, caplog):
    one = Registering(url, node)
    assert one.statuses("", "first") == [503, 503]
    assert one.hears((503, {"secrets": ["first", "", 7]})) is None
    assert one.statuses("first", "", "7") == [200, 401, 401]
    one.hears((200, {"secrets": ["second", "third"]}))
    assert one.statuses("first", "second", "third") == [401, 200, 200]
    for answer in ((200, {}), (200, {"secrets": []}), (403, {}), (503, {"secrets": ["fourth"]})):
        assert one.hears(answer) is None
    assert one.statuses("second", "third", "fourth") == [200, 200, 200]
    facts = request(one.service, "facts", "", {"concordat-secret": "third"})
    assert "fourth" not in facts.body + caplog.text
    one.hears((503, {"secrets": [str(number) for number in range(MOST_SECRETS - 1)]}))
    assert one.statuses("0", "fourth", "third") == [200, 200, 401]


def test_each_name_and_each_shard_has_its_own_secret(url, node):
    groups = [Group(name, [f"{node.url}/{name}"]) for name in "ab"]
    one = Registering(url, node, coordinators=(), groups=groups, name="shop")
    node.respond = lambda asked: (200, {"secrets": [asked.path.replace("/v1/participants/", "-")]})
    assert one.hears() is None
    assert one.statuses("/a-orders", "/b-orders", "/a-shop", "/b-shop", "/c-shop") == [200] * 4 + [401]


def test_readiness_says_why_there_is_no_secret(url, node):
    one = Registering(url, node)
    for status in (503, 408, 429):
        assert one.hears((status, {})) is None
    assert one.hears((400, {"detail": "unknown member"})) == f"{NO_SECRET} ({node.url} answers 400: unknown member)"
    assert "the service needs secret_file" in one.hears((403, {}), (200, {}))
    assert one.hears((200, {})) == NO_SECRET
    assert one.hears((403, {})).startswith(NO_SECRET)
    assert one.hears((200, {"secrets": ["a"]})) is None
    assert Registering(url, node, secret_file=SECRET_FILE).hears((403, {}), (200, {})) is None


def test_a_service_that_does_not_register_needs_a_file(url, node):
    for options in ({"url": OWN_URL}, {"coordinators": [node.url]}):
        problem = orders_on(url, secret_file=None, **options).problem()
        assert "does not register itself, so it needs secret_file" in problem
    assert Participants(PsycopgStore(lambda: psycopg.connect(url))).problem() is None  # it serves no branch


def test_a_handler_does_not_see_the_secret(url, node):
    one = Registering(url, node)
    one.service.on("echo")(lambda *_: [current_branch().header(name) for name in ("concordat-secret", "x-tenant")])
    one.hears((200, {"secrets": ["a"]}))
    headers = {"concordat-secret": "a", "x-tenant": "north", "concordat-results": "1"}
    reply = request(one.service, "commit-one-phase", uuid.uuid4().hex, headers, participant="echo")
    assert json.loads(reply.body)["result"] == [None, "north"]


def django_app(url: str, service: Participants) -> Any:
    django_store(url)
    urlpatterns[:] = [re_path("^v1/branches/", view(service))]
    clear_url_caches()
    return get_wsgi_application()


@pytest.mark.parametrize("adapter", ["wsgi", "asgi", "django"])
def test_each_adapter_passes_the_header_on(url, node, adapter):
    one = Registering(url, node)
    one.hears((200, {"secrets": ["a"]}))

    def status(secret):
        asked = {"url": "http://127.0.0.1/v1/branches/facts", "headers": {"Concordat-Secret": secret}}
        if adapter == "asgi":
            return asyncio.run(
                httpx.AsyncClient(transport=httpx.ASGITransport(one.service.asgi)).get(**asked)
            ).status_code
        app = one.service.wsgi if adapter == "wsgi" else django_app(url, one.service)
        return httpx.Client(transport=httpx.WSGITransport(app)).get(**asked).status_code

    assert (status("a"), status("b")) == (200, 401)
