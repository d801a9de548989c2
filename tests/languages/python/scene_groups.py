"""The routes /groups and /node of the scene service."""

import contextlib

import concordat_sdk as sdk
from concordat_sdk.store import resolved
from concordat_sdk.testing import DevNode
from scene_sagas import RESULTS

kept_nodes = []


@contextlib.asynccontextmanager
async def entered(manager):
    """Enters a context manager of either kind."""
    async with contextlib.AsyncExitStack() as stack:
        yield (
            stack.enter_context(manager) if hasattr(manager, "__enter__") else await stack.enter_async_context(manager)
        )


async def call_groups(is_async, groups, deadline_ms, method, xid="", key=None, keys=(), **submission):
    try:
        kind = sdk.AsyncGroups if is_async else sdk.Groups
        groups = kind([sdk.Group(**one) for one in groups], deadline=deadline_ms / 1000)
    except ValueError as error:
        return {"result": "invalid", "error": str(error)}
    try:
        match method:
            case "owners":
                return {"owners": list(map(groups.owner, keys))}
            case "route":
                return {"result": "routed", "xid": (await resolved(groups.route(xid, key=key))).xid}
            case "transaction":
                async with entered(groups.transaction()) as opened:
                    return {"result": "committed", "xid": opened}
            case "find":
                route = await resolved(groups.find(xid, key=key))
                done = route and await resolved(route.client.status(route.xid))
            case _:
                done = await resolved(groups.submit(xid, key=key, **submission))
    except sdk.TransactionError as error:
        return {"result": RESULTS[type(error)], "xid": error.xid, "error": error.reason}
    return {"result": done.outcome, "xid": done.xid} if done else {"result": "not_found"}


def run_node(program, settings, keep):
    try:
        node = DevNode(program, settings=settings)
    except (OSError, RuntimeError) as error:
        return {"error": str(error)}
    answer = {"url": node.url, "answers": node.client.status("none") is None, "log": node.log()}
    if keep:
        kept_nodes.append(node)
    else:
        node.stop()
    return answer
