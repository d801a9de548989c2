"""A program that books a trip, and that goes on after a crash: uvicorn trips:app"""

import os
from datetime import timedelta
from typing import Any

from concordat_sdk import SAME_PAYLOAD, AsyncClient, AsyncSaga, Refused
from fastapi import FastAPI
from program import Program, wait_until


async def trip(saga: AsyncSaga, order: dict[str, Any]) -> Any:
    for city in order["cities"]:
        await saga.step("rooms", {"city": city}, compensation=SAME_PAYLOAD)
    wait_until(saga, saga.started + timedelta(seconds=order["cooling_off"]))
    try:
        return await saga.step("flights", {"at": "day"}, compensation=SAME_PAYLOAD)
    except Refused:
        return await saga.step("flights", {"at": "night"}, compensation=SAME_PAYLOAD)


client = AsyncClient(os.environ["CONCORDAT_COORDINATORS"].split(","))
app = FastAPI()
app.include_router(Program(client, trip, os.environ["CONCORDAT_SECRET"]).router)
