"""The inventory in Python on asyncpg's pool under uvicorn. It reads the environment of the other inventories.

With the argument `uvloop` it uses uvloop and httptools.
"""

import asyncio
import importlib
import os
import sys
from typing import Any

import asyncpg  # type: ignore[import-untyped]
import uvicorn
from concordat_sdk import AsyncParticipants, Refused
from concordat_sdk.asyncpg import AsyncpgStore
from starlette.applications import Starlette

HAS_UVLOOP = sys.argv[1:] == ["uvloop"]
TAKE = "UPDATE stock SET quantity = quantity - $2 WHERE sku = $1 AND quantity >= $2"


async def main() -> None:
    port = int(os.environ["PORT"])
    pool = await asyncpg.create_pool(os.environ["DATABASE_URL"], min_size=16, max_size=16)
    coordinators = os.environ["CONCORDAT_COORDINATORS"].split(",")
    url = f"http://127.0.0.1:{port}"
    service = AsyncParticipants(AsyncpgStore(pool), coordinators=coordinators, url=url, batches=True)

    @service.on("inventory")
    async def take(connection: Any, goods: Any) -> None:
        if await connection.execute(TAKE, goods["sku"], goods["quantity"]) == "UPDATE 0":
            raise Refused("out of stock")

    app = Starlette()
    app.mount("/v1/branches", service.asgi)
    service.start()
    config = uvicorn.Config(
        app, port=port, http="httptools" if HAS_UVLOOP else "h11", log_level="error", lifespan="off"
    )
    await uvicorn.Server(config).serve()


(importlib.import_module("uvloop") if HAS_UVLOOP else asyncio).run(main())
