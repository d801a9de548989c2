"""A service on FastAPI and asyncpg that starts transactions and takes part in them: uvicorn orders_async:app"""

import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from decimal import Decimal

import asyncpg  # type: ignore[import-untyped]
from concordat_sdk import AsyncClient, AsyncParticipants, current_branch
from concordat_sdk.asyncpg import AsyncpgStore
from fastapi import FastAPI
from pydantic import BaseModel, PositiveInt

coordinators = os.environ["CONCORDAT_COORDINATORS"].split(",")
service = AsyncParticipants(
    AsyncpgStore(lambda: app.state.pool),
    coordinators=coordinators,
    url=os.environ.get("SERVICE_URL"),
    batches=True,
)
transactions = AsyncClient(coordinators)


class Order(BaseModel):
    order: str
    quantity: PositiveInt
    price: Decimal = Decimal(0)


@service.on("orders")
async def place(connection: asyncpg.Connection, order: Order) -> None:
    await connection.execute("INSERT INTO orders VALUES ($1, $2)", order.order, order.quantity)
    await current_branch().publish("orders", order, key=order.order, type="order.placed")


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[None]:
    async with asyncpg.create_pool(os.environ["DATABASE_URL"], min_size=1, max_size=10) as app.state.pool:
        service.start()
        yield
        await service.stop()


app: FastAPI = FastAPI(lifespan=lifespan)
app.mount("/v1/branches", service.asgi)


@app.post("/orders")
async def checkout(order: Order) -> str:
    branches: list[dict[str, object]] = [
        {"participant": "orders", "payload": order},
        {"participant": "inventory", "payload": {"sku": "lamp", "quantity": order.quantity}},
    ]
    return (await transactions.submit(order.order, branches=branches, conflict_retries=3)).xid
