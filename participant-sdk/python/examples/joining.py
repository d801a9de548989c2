"""A service on FastAPI and asyncpg with an endpoint that joins, and with a caller: uvicorn joining:app"""

import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import asyncpg  # type: ignore[import-untyped]
import httpx
from concordat_sdk import AsyncParticipants
from concordat_sdk.asgi import JoiningMiddleware
from concordat_sdk.asyncpg import AsyncpgStore
from concordat_sdk.httpx import instrument
from fastapi import FastAPI

service = AsyncParticipants(
    AsyncpgStore(lambda: app.state.pool),
    name="orders",
    coordinators=os.environ["CONCORDAT_COORDINATORS"].split(","),
    url=os.environ.get("SERVICE_URL"),
    instance_url=os.environ.get("INSTANCE_URL"),
    secret_file=os.environ.get("CONCORDAT_SECRET_FILE"),
    batches=True,
)


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[None]:
    async with asyncpg.create_pool(os.environ["DATABASE_URL"], min_size=1, max_size=10) as app.state.pool:
        service.start()
        yield
        await service.stop()


app: FastAPI = FastAPI(lifespan=lifespan)
app.add_middleware(JoiningMiddleware, service=service, required=["POST /orders/{order}"])


@app.post("/orders/{order}")
async def place(order: str, quantity: int) -> None:
    async with service.local_transaction() as connection:
        await connection.execute("INSERT INTO orders VALUES ($1, $2)", order, quantity)


stock = instrument(httpx.AsyncClient(base_url=os.environ["STOCK_URL"], timeout=15))


@app.post("/purchases/{order}")
async def purchase(order: str) -> None:
    async with service.transaction(timeout=30) as connection:
        taken = (await stock.post("/take", json={"sku": "lamp"})).raise_for_status().json()
        await connection.execute("INSERT INTO orders VALUES ($1, $2)", order, taken["quantity"])
