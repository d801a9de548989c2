"""asyncpg sends the pool's reset with the ending of a prepare. That must not change what a branch does."""

import asyncio
import json
import uuid

import asyncpg
import psycopg
import pytest
from concordat_sdk import AsyncParticipants, current_branch
from concordat_sdk.asyncpg import AsyncpgStore
from support import AUTHORIZED, SECRET_FILE, prepared, rows

pytestmark = pytest.mark.usefixtures("database")


def run(url, work, scene, **options):
    """Calls `scene(order, pool)`. The pool has one connection, and `order` prepares and commits a branch."""

    async def main():
        async with asyncpg.create_pool(url, min_size=1, max_size=1, **options) as pool:
            service = AsyncParticipants(AsyncpgStore(pool, pool_timeout=60), max_prepares=1, secret_file=SECRET_FILE)
            service.on("orders")(work)

            async def order(**members):
                xid = str(uuid.uuid4())
                reply = await send(service, "prepare", xid, **members)
                await send(service, "commit" if reply.get("vote") == "yes" else "abort", xid)
                return reply

            return await scene(order, pool)

    return asyncio.run(main())


async def send(service, operation, xid, **members):
    body = json.dumps({"operation": operation, "epoch": 1, "participant": "orders", "payload": xid, **members})
    return json.loads(
        (await service.serve("POST", f"/v1/branches/{xid}/0/{operation}", AUTHORIZED, body.encode())).body
    )


async def insert(connection, xid):
    await connection.execute("INSERT INTO orders VALUES ($1, 1)", xid)


async def twice(order, _pool):
    return [(await order()).get("vote") for _ in range(2)]


def test_a_claim_that_differs_from_the_last_one_gets_its_own_ending(url, database):
    queries = []

    async def log_queries(connection):
        connection.add_query_logger(lambda record: queries.append(record.query))

    async def scene(order, pool):
        votes = []
        for level in ("on", "remote_apply"):
            await pool._holders[0]._con.execute(f"SET synchronous_commit = {level}")
            votes.append((await order())["vote"])
        return votes

    assert run(url, insert, scene, init=log_queries) == ["yes", "yes"]
    assert ["remote_apply" in query for query in queries if query.startswith("SET CONSTRAINTS")] == [False, True]
    assert (len(rows(database)), prepared(database)) == (2, [])


def test_a_setting_of_the_work_does_not_stay_in_the_pool(url):
    async def work(connection, xid):
        await connection.execute("SET app.tenant = 'acme'")
        await insert(connection, xid)

    async def scene(order, pool):
        tenant = "SELECT current_setting('app.tenant', true)"
        seen = [*await twice(order, pool), await pool.fetchval(tenant)]
        await pool.execute("SET app.tenant = 'other'")  # the pool must still reset by itself
        return [*seen, await pool.fetchval(tenant)]

    assert run(url, work, scene) == ["yes", "yes", "", ""]


@pytest.mark.parametrize("has_subclass", [False, True])
def test_the_reset_of_the_application_runs_after_each_prepare(url, has_subclass):
    resets = []

    async def reset(connection, **_options):
        resets.append(connection.is_in_transaction())

    subclass = type("Connection", (asyncpg.Connection,), {"reset": reset})
    options = {"connection_class": subclass} if has_subclass else {"reset": reset}
    assert (run(url, insert, twice, **options), resets) == (["yes", "yes"], [False, False])


@pytest.mark.parametrize("failing", ["SELECT 1 / 0", "SELECT pg_cancel_backend(pg_backend_pid())"])
def test_a_failed_reset_is_no_refusal(url, database, monkeypatch, failing):
    """The branch is prepared by then, so its hooks must hear of the commit."""
    resets, heard = iter([f"{failing} FROM generate_series(1, 1000)"]), asyncio.Queue()
    monkeypatch.setattr(asyncpg.Connection, "get_reset_query", lambda _self: next(resets, "RESET ALL"))

    async def work(connection, xid):
        current_branch().after_outcome(heard.put_nowait)
        await insert(connection, xid)

    async def scene(order, _pool):
        return (await order()).get("vote"), await asyncio.wait_for(heard.get(), 60)

    assert (run(url, work, scene), len(rows(database))) == (("yes", True), 1)


def test_a_name_that_another_database_has_prepared_is_no_vote(url, database):
    """Names count for the whole server, so PREPARE TRANSACTION fails and rolls the work back."""
    with psycopg.connect(url, dbname="postgres", autocommit=True) as other:

        async def work(connection, xid):
            names.append(f"concordat:{xid}:0")
            other.execute(f"BEGIN; PREPARE TRANSACTION '{names[0]}'")
            await insert(connection, xid)

        names = []
        try:
            reply = run(url, work, lambda order, _pool: order())
        finally:
            other.execute(f"ROLLBACK PREPARED '{names[0]}'")
    assert (reply["vote"], rows(database)) == ("no", [])


def test_the_text_of_a_claim_has_no_capability(url):
    queries, use = [], "00000000000000a1-00000000000000b2.1111111111111111.dddddddddddddddd"

    async def log_queries(connection):
        connection.add_query_logger(lambda record: queries.append(record.query))

    async def scene(order, _pool):
        return [(await order(use=use, capability="sesame"))["vote"] for _ in range(2)]

    assert run(url, insert, scene, init=log_queries) == ["yes", "yes"]
    assert sum("concordat_claim_call($1, $2, $3)" in query for query in queries) == 2
    assert [query for query in queries if "sesame" in query or b"sesame".hex() in query] == []
