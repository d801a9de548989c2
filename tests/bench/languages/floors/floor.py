"""The floor of Python: asyncpg under uvicorn, without the library. It is unsafe, and serves only ../run.py."""

import asyncio
import json
import os
from typing import Any

import asyncpg  # type: ignore[import-untyped]
import uvicorn

TAKE = "UPDATE stock SET quantity = quantity - $2 WHERE sku = $1 AND quantity >= $2"
OFFER = [(b"concordat-batch", b"requests"), (b"concordat-batch-prepares", b"1")]


async def answer(pool: Any, path: str, body: str | bytes) -> str:
    *_, xid, branch, operation = path.split("/")
    async with pool.acquire() as connection:
        if operation == "commit":
            await connection.execute(f"COMMIT PREPARED '{xid}:{branch}'")
            return '{"status": 200, "outcome": "committed"}'
        goods = json.loads(body)["payload"]
        await connection.execute("BEGIN")
        await connection.execute(TAKE, goods["sku"], goods["quantity"])
        await connection.execute(f"PREPARE TRANSACTION '{xid}:{branch}'")
        return '{"status": 200, "vote": "yes"}'


async def main() -> None:
    pool = await asyncpg.create_pool(
        os.environ["DATABASE_URL"], min_size=16, max_size=16, reset=lambda _: asyncio.sleep(0)
    )

    async def app(scope: Any, receive: Any, send: Any) -> None:
        body, has_more, text = b"", True, "{}"
        while has_more:
            message = await receive()
            body, has_more = body + message["body"], message["more_body"]
        if scope["path"].endswith("/batch"):
            calls = (answer(pool, one["path"], one["body"]) for one in json.loads(body)["requests"])
            text = f'{{"answers": [{",".join(await asyncio.gather(*calls))}]}}'
        elif scope["method"] == "POST":
            text = await answer(pool, scope["path"], body)
        await send({"type": "http.response.start", "status": 200, "headers": OFFER})
        await send({"type": "http.response.body", "body": text.encode()})

    config = uvicorn.Config(app, port=int(os.environ["PORT"]), http="h11", log_level="error", lifespan="off")
    await uvicorn.Server(config).serve()


asyncio.run(main())
