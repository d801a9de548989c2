"""Lets the group run a saga's function again until the saga has ended. docs/guides/sagas.md describes it.

A program is a participant without a database. It is the pivot of an outer saga, whose coordinator calls it until it
answers. Its memory is an inner saga with the xid `XID.steps`, in which the function runs.

If you change this file, keep three rules:

- The outer step is the pivot. Otherwise the outer saga can abort while the inner one commits.
- A `seal` opens the inner saga before it aborts it. Otherwise a late call could begin it.
- Errors get 503, not 500. Unknown answers open the breaker for all sagas of the program.
"""

import asyncio
import contextlib
import hmac
import json
import logging
from collections.abc import Awaitable, Callable
from datetime import UTC, datetime
from decimal import Decimal
from typing import Annotated, Any, Literal

from concordat_sdk import Aborted, AsyncClient, AsyncHandle, AsyncSaga, Refused, Status, TransactionError
from fastapi import APIRouter, Header, HTTPException
from fastapi.encoders import jsonable_encoder
from fastapi.responses import JSONResponse

INNER = ".steps"
MAX_XID = 64 - len(INNER)
MAX_RESULT_BYTES = 16384
RUN_SECONDS = 5  # the coordinator waits for 10 s

Function = Callable[[AsyncSaga, Any], Awaitable[Any]]
log = logging.getLogger("programs")


async def start(client: AsyncClient, xid: str, program: str, argument: Any, timeout: float) -> AsyncHandle:
    """Submits the outer saga. The function's value becomes the result of its step `run`."""
    if len(xid) > MAX_XID or xid.endswith(INNER):
        raise ValueError(f"the xid of a program has at most {MAX_XID} characters, and does not end in {INNER}")
    step = {"name": "run", "participant": program, "pivot": True, "payload": {"timeout": timeout, "input": argument}}
    return await client.start(xid, steps=[step], timeout=timeout)


def wait_until(saga: AsyncSaga, moment: datetime) -> None:
    """Stops each run before this moment. Compute it from `saga.started`, the input or a result."""
    if datetime.now(UTC) < moment:
        saga.stop(f"the program waits until {moment.isoformat()}")


class Program:
    """Serves a function at `router`. `secret` is the output of `concordat participant secret NAME`."""

    def __init__(self, client: AsyncClient, function: Function, secret: str) -> None:
        self.router = APIRouter()
        self.router.add_api_route("/v1/branches/{xid}/{branch}/{operation}", self._serve, methods=["POST"])
        self._client = client
        self._function = function
        if not secret:
            raise ValueError("the secret is empty")
        self._secret = secret

    async def _serve(
        self,
        xid: str,
        operation: Literal["commit-one-phase", "seal"],
        call: dict[str, Any],
        authorization: Annotated[str, Header()] = "",
    ) -> JSONResponse:
        if not hmac.compare_digest(authorization.encode(), f"Bearer {self._secret}".encode()):
            raise HTTPException(401, "the secret is missing or wrong")
        if not xid.endswith(INNER):
            answer = await self._answer(xid, None if operation == "seal" else call)
        elif operation == "seal":
            answer = {"status": 200, "outcome": "aborted"}
        else:  # the last step of the inner saga has no effect, and puts the function's value into the log
            answer = {"status": 200, "outcome": "committed", "result": call.get("payload")}
        return JSONResponse(answer, answer["status"])

    async def _answer(self, xid: str, call: dict[str, Any] | None) -> dict[str, Any]:
        """Never answers 500, because unknown answers would open the breaker for all sagas of the program."""
        inner, reason = None, "the saga is being decided"
        try:
            async with asyncio.timeout(RUN_SECONDS):
                inner = await self._client.status(xid + INNER)
                if inner is None or inner.outcome == "undecided":
                    with contextlib.suppress(Aborted):
                        await (self._run(xid, call, inner) if call else self._seal(xid, inner))
                    inner = await self._client.status(xid + INNER)
        except (TransactionError, TimeoutError) as error:
            reason = str(error) or "a step is under way"
        except Exception as error:
            log.exception("the function of %s has failed", xid)
            reason = f"the function raised {type(error).__name__}"  # clients read this
        return _answer_for(inner, reason)

    async def _run(self, xid: str, call: dict[str, Any], inner: Status | None) -> None:
        async def recorded(saga: AsyncSaga) -> None:
            result = jsonable_encoder(
                await self._function(saga, call["payload"]["input"]), custom_encoder={Decimal: str}
            )
            if len(json.dumps(result)) > MAX_RESULT_BYTES:
                raise Refused("the result of the program exceeds 16 KiB")
            await saga.step(call["participant"], result, compensation=None)

        for step in inner.answer["branches"] if inner else ():
            if step["phase"] in ("running", "preparing", "in_doubt"):  # a run would only wait for it
                raise TransactionError(xid, f"step {step['step']} ({step['participant']}) is {step['phase']}")
        known = inner or await self._client.status(xid)
        metadata = known.answer.get("metadata") if known else None
        await self._client.saga(xid + INNER, recorded, timeout=call["payload"]["timeout"], metadata=metadata)

    async def _seal(self, xid: str, inner: Status | None) -> None:
        """Opens the inner saga if necessary, so that no late call can begin it."""

        async def refuse(_saga: AsyncSaga) -> None:
            raise Refused("the program was aborted before its first run")

        await (self._client.abort(xid + INNER) if inner else self._client.saga(xid + INNER, refuse))


def _answer_for(inner: Status | None, reason: str) -> dict[str, Any]:
    if inner and inner.outcome == "committed":  # a forgotten record has no steps
        steps = inner.answer.get("branches") or [{}]
        return {"status": 200, "outcome": "committed", "result": steps[-1].get("result")}
    if inner and inner.outcome == "aborted":
        return {"status": 200, "outcome": "aborted", "kind": "service", "reason": inner.reason}
    age = (datetime.now(UTC) - datetime.fromisoformat(inner.answer["created_at"])).total_seconds() if inner else 0
    return {"status": 503, "reason": reason, "retry_after_ms": round(1000 * min(max(age / 10, 0.2), 60))}
