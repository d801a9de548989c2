"""What the shared scenes leave out: settings, limits, redirects, cancellation, and the code of the page."""

import asyncio
import contextvars
import runpy
from concurrent.futures import ThreadPoolExecutor

import concordat_sdk.httpx
import concordat_sdk.requests
import httpx
import psycopg
import pytest
import requests
from concordat_sdk import (
    Aborted,
    AsyncClient,
    Client,
    Doubt,
    Events,
    Group,
    Groups,
    NotBegun,
    NoTransaction,
    Refused,
    current_branch,
    current_xid,
    outside,
    wsgi,
)
from concordat_sdk.psycopg import PsycopgStore
from concordat_sdk.testing import AsyncJoinedRehearsal, JoinedRehearsal, Rehearsal
from fastapi import Response
from fastapi.exceptions import RequestValidationError
from stack import wait_until
from support import SOURCE, Node, orders_on, prepared, rows

TRACE = f"00-{'1' * 32}-{'2' * 16}-01"


def answer_with(node, status, header="Concordat-Steps: -"):
    node.answers = [(status, {"quantity": 3})]
    node.frame = lambda body: (body, dict([header.split(": ")]))


@pytest.fixture
def example(monkeypatch, node):
    """Runs `test(names, client, rehearsal)` against examples/joining.py. The node is its stock service."""
    for name, value in {"CONCORDAT_COORDINATORS": node.url, "STOCK_URL": node.url, "no_proxy": "*"}.items():
        monkeypatch.setenv(name, value)
    monkeypatch.delenv("SERVICE_URL", raising=False)
    answer_with(node, 200)

    names = runpy.run_path(str(SOURCE / "participant-sdk/python/examples/joining.py"))  # before a loop runs

    async def main(test):
        transport = httpx.ASGITransport(names["app"], root_path="/api")
        client = httpx.AsyncClient(transport=transport, base_url="http://127.0.0.1/api")
        async with names["lifespan"](names["app"]), AsyncJoinedRehearsal(names["service"]) as rehearsal:
            await test(names, client, rehearsal)

    return lambda test: asyncio.run(main(test))


def test_the_example_joins_and_calls(example, database):
    @example
    async def _(_names, client, rehearsal):
        await client.post("/orders/a?quantity=2", headers=rehearsal.headers)
        await client.post("/purchases/b")
        assert rows(database) == [("b", 3)]
        await rehearsal.commit()
        assert rows(database) == [("a", 2), ("b", 3)]


def test_an_exception_that_becomes_a_success_has_no_receipt(example, database):
    @example
    async def _(names, client, rehearsal):
        names["app"].add_exception_handler(
            RequestValidationError, lambda *_: Response(headers={"Concordat-Steps": "-"})
        )
        response = await client.post("/orders/a", headers=rehearsal.headers)
        assert (response.status_code, "Concordat-Steps" in response.headers) == (200, False)


def test_a_cancelled_caller_aborts(example, database):
    @example
    async def _(names, _client, rehearsal):
        @names["service"].transaction()
        async def purchase():
            await names["place"]("a", 1)
            asyncio.current_task().cancel()
            await asyncio.Event().wait()

        with pytest.raises(asyncio.CancelledError):
            await asyncio.create_task(purchase())
        assert (rows(database), prepared(database), list(rehearsal._steps)) == ([], [], [rehearsal.xid])


@pytest.fixture(params=["httpx", "requests"])
def http(request):
    if request.param == "httpx":
        return concordat_sdk.httpx.instrument(httpx.Client(follow_redirects=True, trust_env=False, timeout=60))
    session = requests.Session()
    session.trust_env = False
    return concordat_sdk.requests.instrument(session)


def test_a_redirect_shows_the_transaction_to_no_other_origin(http, node):
    client = Client([node.url], name="shop")
    with Node() as other, JoinedRehearsal(client):
        answer_with(node, 307, f"Location: {other.url}/")
        with pytest.raises(Doubt, match="no-receipt.*another origin"), client.transaction() as xid:
            http.get(node.url)
        with pytest.raises(NoTransaction, match="another origin"), client.transaction():
            http.post(node.url)
        with outside():
            http.get(node.url)
    assert node.requests[0].headers["Concordat-Transaction"] == xid
    assert ["concordat" in str(one.headers).lower() for one in other.requests] == [False]


def post_through(app, service, headers):
    middleware = wsgi.JoiningMiddleware(app, service, joins=["/"])
    return httpx.Client(transport=httpx.WSGITransport(middleware)).post("http://127.0.0.1/", headers=headers)


def test_a_service_without_a_database_passes_receipts_and_traces_on(http, node):
    def app(_environ, start_response):
        start_response("200 OK", [])
        yield http.post(node.url).content

    answer_with(node, 200, "Concordat-Steps: a, b")
    headers = {"Concordat-Transaction": "x", "Concordat-Callers": "shop", "traceparent": TRACE}
    assert post_through(app, Client([node.url], name="gateway"), headers).headers["Concordat-Steps"] == "a,b"
    assert [node.requests[0].headers[name] for name in headers] == ["x", "shop,gateway", TRACE]


def test_an_endpoint_must_use_its_transaction_or_call_a_service(url, database, http, node):
    def post(work, status="200 OK"):
        def app(_environ, start_response):
            work()
            start_response(status, [])
            return []

        with JoinedRehearsal(service) as rehearsal:
            return post_through(app, service, rehearsal.headers)

    def return_early():
        with service.local_transaction():
            pass

    service = orders_on(url, name="orders")
    answer_with(node, 200)
    node.answers = [(200, {"outcome": "committed"})]
    refusal = post(lambda: None)
    assert (refusal.status_code, "open service.local_transaction()" in refusal.text) == (409, True)
    assert post(lambda: None, "302 Found").status_code == 302
    for work in (
        return_early,
        lambda: http.post(node.url),
        lambda: http.get(node.url),
        lambda: outside()(http.post)(node.url),
        lambda: outside()(print)("as a call through a client without the hook"),
        lambda: outside()(Client([node.url]).submit)("intended"),
        lambda: current_branch().publish("orders", "a"),
        lambda: current_branch().after_commit(print),
    ):
        assert post(work).status_code == 200


def test_only_a_handler_sends_a_get_without_a_transaction(url, http, node):
    service = orders_on(url)
    service.on("call")(lambda _connection, method: http.request(method, node.url).status_code)
    answer_with(node, 200)
    assert Rehearsal(service).step("call", "GET").result == 200
    with pytest.raises(Refused, match="would commit by itself"):
        Rehearsal(service).step("call", "POST")
    with pytest.raises(NoTransaction, match=r"concordat_sdk\.outside"):
        http.get(node.url)
    assert ["concordat" in str(one.headers).lower() for one in node.requests] == [False]


def test_parts_wait_for_a_place_up_to_their_limit(url):
    service = orders_on(url, name="orders", max_prepares=1, max_parts=2)
    work = service.transaction()(current_xid)
    with JoinedRehearsal(service), ThreadPoolExecutor(1) as thread:
        with service.transaction():
            second = thread.submit(work)
            wait_until(lambda: service._runtime.branches._places._waiting, "a call waits")
            with outside(), pytest.raises(Aborted, match="max_parts"):
                work()
        assert second.result()


def test_bad_settings_name_the_remedy(url):
    assert "option coordinators" in orders_on(url, name="orders").problem()
    with pytest.raises(NotBegun, match="option name"), orders_on(url).transaction():
        pytest.fail("the block has run")
    with pytest.raises(ValueError, match="does not match"):
        orders_on(url, name="Orders")
    with pytest.raises(TypeError, match="async def"):
        orders_on(url).transaction()(asyncio.wait)
    for joins in ("/debit", ["debit"]):
        with pytest.raises((TypeError, ValueError), match="'/debit'"):
            wsgi.JoiningMiddleware(None, orders_on(url, name="orders"), joins=joins)


def test_old_functions_name_the_remedy(empty_url):
    with psycopg.connect(empty_url, autocommit=True) as database:
        for path in sorted((SOURCE / "migrations/participant").glob("*.up.sql"))[:16]:
            database.execute(path.read_text())
    with JoinedRehearsal(service := orders_on(empty_url, name="orders")):
        assert "older than version 0.9.0" in service.problem()
        with pytest.raises(Aborted, match="older than version 0.9.0"), service.transaction():
            pytest.fail("the block has run")


def test_a_new_transaction_inside_work_needs_outside(url, node):
    node.answers = [(200, {"outcome": "committed"})]
    client, service = Client([node.url]), orders_on(url, name="orders")

    @service.on("nests")
    def nest(*_):
        for begin in (client.submit, client.start, lambda xid: client.saga(xid, print)):
            with pytest.raises(NotBegun, match="outside"):
                begin("inner")
        if not current_xid():
            with pytest.raises(NotBegun, match="outside"), client.transaction():
                pytest.fail("the block has run")
        with outside():
            client.submit("intended")
        current_branch().after_commit(lambda: client.submit("hook"))

    with JoinedRehearsal(service), service.transaction():
        nest()
    Rehearsal(service).step("nests", None)
    assert [one.path.rpartition("/")[2] for one in node.requests] == ["intended", "hook"] * 2


def test_a_task_that_outlives_joined_work_submits_only_outside(node):
    node.answers = [(200, {"outcome": "committed"})]
    client, service = Client([node.url]), Client([node.url], name="shop")
    with JoinedRehearsal(service), service.transaction():
        late = contextvars.copy_context()
    with pytest.raises(NotBegun, match="outside"):
        late.run(client.submit, "inner")
    late.run(outside()(client.submit), "intended")
    assert [one.path.rpartition("/")[2] for one in node.requests] == ["intended"]


def test_no_switch_turns_the_checks_off(url, node):
    for create in (
        lambda on: orders_on(url, strict=on),
        lambda on: Client([node.url], strict=on),
        lambda on: AsyncClient([node.url], require_outside=on),
        lambda on: Groups([Group("a", [node.url])], strict=on),
        lambda on: Events(PsycopgStore(psycopg.connect), strict=on),
        lambda on: concordat_sdk.requests.instrument(requests.Session(), strict=on),
        lambda on: concordat_sdk.httpx.instrument(httpx.Client(transport=httpx.MockTransport(print)), strict=on),
    ):
        create(True)
        with pytest.raises(ValueError, match=r"cannot be turned off.*concordat_sdk\.outside"):
            create(False)


def test_strict_reserves_the_xids_of_retries(node):
    node.answers = [(200, {"outcome": "committed"})]
    assert Client([node.url]).submit("order-17.2").outcome == "committed"
    with pytest.raises(NotBegun, match="is reserved"):
        Client([node.url], strict=True).submit("order-17.2")
    with pytest.raises(NotBegun, match="is reserved"):
        asyncio.run(AsyncClient([node.url], strict=True).submit("order-17.2"))
