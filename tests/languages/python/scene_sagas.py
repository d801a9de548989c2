"""The route /saga of the scene service."""

import contextlib

import concordat_sdk as sdk
from concordat_sdk.store import resolved, run

RESULTS = {
    sdk.Aborted: "aborted",
    sdk.OutcomeUnknown: "unknown",
    sdk.NotBegun: "not_begun",
    sdk.SagaStopped: "stopped",
    sdk.AlreadyCommitted: "stopped",
}


async def perform(saga, action, *arguments):
    match action:
        case "step":
            return await resolved(saga.step(*arguments, compensation=sdk.SAME_PAYLOAD))
        case "named":
            return await resolved(saga.step("peer", arguments[0], compensation=sdk.SAME_PAYLOAD, name=arguments[0]))
        case "hold":
            return await resolved(saga.hold(*arguments))
        case "hold-result":
            return await resolved(saga.hold(*arguments, result_type=object))
        case "code-of":
            try:
                await perform(saga, *arguments[0])
            except sdk.Refused as refusal:
                return [refusal.code, refusal.details]
        case "or":
            try:
                return await perform(saga, *arguments[0])
            except sdk.Refused:
                return await perform(saga, *arguments[1])
        case "swallow":
            with contextlib.suppress(BaseException):
                await perform(saga, *arguments[0])
            return None
    raise (sdk.Refused if action == "refuse" else RuntimeError)("as the scene says")


async def run_saga(is_async, coordinators, deadline_ms, xid, timeout_ms, do):
    async def function(saga):
        return [await perform(saga, *action) for action in do]

    client = (sdk.AsyncClient if is_async else sdk.Client)(coordinators, deadline=deadline_ms / 1000)
    try:
        value = client.saga(xid, function if is_async else lambda saga: run(function(saga)), timeout=timeout_ms / 1000)
        return {"result": "committed", "value": await resolved(value)}
    except Exception as error:  # noqa: BLE001 - the scene reads it
        return {"result": RESULTS.get(type(error), "failed"), "error": str(error)}
