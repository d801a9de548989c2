"""What the scenes do not cover of batches: the option, and the context in which a call runs."""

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
from support import orders_on

tenant = contextvars.ContextVar("tenant", default="none")


def post_batch(service):
    """Sends one step, in a request for which middleware has set a tenant."""
    body = json.dumps({"operation": "commit-one-phase", "epoch": 1, "participant": "orders"})
    step = {"path": f"/v1/branches/{uuid.uuid4()}/0/commit-one-phase", "headers": {}, "body": body}
    tenant.set("acme")
    return service.serve("POST", "/v1/branches/batch", {}, json.dumps({"requests": [step]}).encode())


def test_batches_need_the_option(url):
    service = orders_on(url)
    assert (contextvars.Context().run(post_batch, service).status, service.reply_headers) == (404, {})
    with pytest.raises(TypeError, match="batches must be True or False"):
        orders_on(url, batches="false")


def test_a_blocking_call_runs_outside_its_request(url):
    service = Participants(PsycopgStore(lambda: psycopg.connect(url)), batches=True)
    service.on("orders")(lambda _connection, _payload: tenant.get())
    reply = contextvars.Context().run(post_batch, service)
    assert [answer["result"] for answer in json.loads(reply.body)["answers"]] == ["none"]


def test_an_asynchronous_call_runs_outside_its_request(url):
    async def main():
        async with asyncpg.create_pool(url, min_size=1) as pool:
            service = AsyncParticipants(AsyncpgStore(pool, pool_timeout=60), batches=True)

            @service.on("orders")
            async def tell(_connection, _payload):
                return tenant.get()

            return await post_batch(service)

    assert [answer["result"] for answer in json.loads(asyncio.run(main()).body)["answers"]] == ["none"]
