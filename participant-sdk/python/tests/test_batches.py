"""What the scenes do not cover of batches: the option, the context of a call, and the statements that calls share."""

import asyncio
import contextvars
import json
import uuid

import asyncpg
import psycopg
import pytest
from concordat_sdk import AsyncParticipants, Participants
from concordat_sdk.asyncpg import AsyncpgStore
from concordat_sdk.psycopg import PsycopgStore
from support import AUTHORIZED, ORDER, SECRET_FILE, orders_on, rows, send
from test_stores import stored  # noqa: F401 - it is a fixture

tenant = contextvars.ContextVar("tenant", default="none")


def post_batch(service):
    """Sends one step, in a request for which middleware has set a tenant."""
    body = json.dumps({"operation": "commit-one-phase", "epoch": 1, "participant": "orders"})
    step = {"path": f"/v1/branches/{uuid.uuid4()}/0/commit-one-phase", "headers": {}, "body": body}
    tenant.set("acme")
    return service.serve("POST", "/v1/branches/batch", AUTHORIZED, json.dumps({"requests": [step]}).encode())


def test_batches_need_the_option(url):
    service = orders_on(url)
    assert (contextvars.Context().run(post_batch, service).status, service.reply_headers) == (404, {})
    with pytest.raises(TypeError, match="batches must be True or False"):
        orders_on(url, batches="false")


def test_a_blocking_call_runs_outside_its_request(url):
    service = Participants(PsycopgStore(lambda: psycopg.connect(url)), batches=True, secret_file=SECRET_FILE)
    service.on("orders")(lambda _connection, _payload: tenant.get())
    reply = contextvars.Context().run(post_batch, service)
    assert [answer["result"] for answer in json.loads(reply.body)["answers"]] == ["none"]


def test_an_asynchronous_call_runs_outside_its_request(url):
    async def main():
        async with asyncpg.create_pool(url, min_size=1) as pool:
            service = AsyncParticipants(AsyncpgStore(pool, pool_timeout=60), batches=True, secret_file=SECRET_FILE)

            @service.on("orders")
            async def tell(_connection, _payload):
                return tenant.get()

            return await post_batch(service)

    assert [answer["result"] for answer in json.loads(asyncio.run(main()).body)["answers"]] == ["none"]


def batch_of(operation, xids):
    def request(xid):
        body = {"operation": operation, "epoch": 1, "participant": "orders", "payload": ORDER | {"order": xid}}
        return {"path": f"/v1/branches/{xid}/0/{operation}", "headers": {}, "body": json.dumps(body)}

    return "POST", "/v1/branches/batch", AUTHORIZED, json.dumps({"requests": [request(xid) for xid in xids]}).encode()


def members(reply, name):
    return [answer.get(name) for answer in json.loads(reply.body)["answers"]]


@pytest.fixture
def patient_batches(monkeypatch):
    monkeypatch.setattr("concordat_sdk._internal.participant.batches.PATIENCE_SECONDS", 60)


@pytest.mark.usefixtures("patient_batches")
@pytest.mark.parametrize("is_async", [False, True])
def test_one_commit_records_the_prepares_of_a_batch(url, database, is_async):
    xids = [uuid.uuid4().hex for _ in range(6)]

    async def main():
        async with asyncpg.create_pool(url, min_size=1) as pool:
            service = AsyncParticipants(AsyncpgStore(pool, pool_timeout=60), batches=True, secret_file=SECRET_FILE)

            @service.on("orders")
            async def idle(_connection, _payload): ...

            return [await service.serve(*batch_of(operation, xids)) for operation in ("prepare", "commit")]

    service = orders_on(url, batches=True)
    votes, _ = (
        asyncio.run(main()) if is_async else [service.serve(*batch_of(one, xids)) for one in ("prepare", "commit")]
    )
    records = database.execute("SELECT xmin::text FROM concordat_branch WHERE xid = ANY(%s)", [xids]).fetchall()
    assert (members(votes, "vote"), len(records), len(set(records))) == (["yes"] * 6, 6, 1)


@pytest.mark.usefixtures("patient_batches")
def test_one_failed_commit_changes_no_other_answer(stored, database):  # noqa: F811
    service, execute = Participants(stored[0]._store._store, batches=True, secret_file=SECRET_FILE), stored[1]
    service.on("orders")(lambda tx, order: execute(tx, f"INSERT INTO orders VALUES ('{order['order']}', 1)") and None)
    xids = sorted(uuid.uuid4().hex for _ in range(7))
    service.serve(*batch_of("prepare", xids))
    send(service, "abort", xids[1])
    assert members(service.serve(*batch_of("commit", xids)), "status") == [200, 409, 200, 200, 200, 200, 200]
    assert [order for order, _ in rows(database)] == [xids[0], *xids[2:]]
    assert 'outcomes_total{outcome="committed"} 6' in service.metrics()


@pytest.mark.usefixtures("patient_batches")
def test_one_failed_asynchronous_commit_changes_no_other_answer(url, database):
    xids = sorted(uuid.uuid4().hex for _ in range(9))

    async def main():
        async with asyncpg.create_pool(url, min_size=1) as pool:
            service = AsyncParticipants(
                AsyncpgStore(pool, pool_timeout=60), batches=True, secret_file=SECRET_FILE, max_prepares=9
            )

            @service.on("orders")
            async def place(connection, order):
                await connection.execute("INSERT INTO orders VALUES ($1, 1)", order["order"])

            await service.serve(*batch_of("prepare", xids))
            await send(service, "abort", xids[1])
            return await service.serve(*batch_of("commit", xids))

    assert members(asyncio.run(main()), "status") == [200, 409, *[200] * 7]
    assert [order for order, _ in rows(database)] == [xids[0], *xids[2:]]
