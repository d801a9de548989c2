"""The scene service for Python, as tests/scenes/README.md describes it.

The actions are coroutines. For a blocking store they never suspend, so `run` finishes them on the request's thread.
"""

import asyncio
import contextlib
import contextvars
import datetime
import json
import logging
import os
import socketserver
import threading
import urllib.request
import uuid
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from decimal import Decimal
from wsgiref.simple_server import WSGIRequestHandler, WSGIServer, make_server

import concordat_sdk as sdk
import pydantic
import uvicorn
from concordat_sdk.errors import error_code
from concordat_sdk.store import resolved, run
from scene_blocks import ACTIONS, Blocks
from scene_cuts import run_cut
from scene_groups import call_groups, entered, run_node
from scene_locks import call_locks
from scene_sagas import RESULTS, run_saga
from scene_stores import APPLICATIONS, configure_django, kind_of
from scene_web import WSGI, http_client, with_fastapi

MIGRATION = "ALTER TABLE item ADD COLUMN label text"
DUPLICATE_COLUMN = ("42701", 1060)
PLACES = 4
JSON = {"Content-Type": "application/json"}


@dataclass
class Order:
    id: str
    quantity: int


class OrderModel(pydantic.BaseModel):
    id: str
    quantity: int


@dataclass
class Receipt:
    id: str
    amount: Decimal
    uuid: uuid.UUID
    date: datetime.date


def receipt(_tx, order: Order):
    return Receipt(order.id, Decimal("12.5"), uuid.uuid4(), datetime.date(2026, 12, 24))


async def receipt_async(tx, order: OrderModel):
    return receipt(tx, order)


def fail(kind, detail=None):
    if kind == "network":
        urllib.request.build_opener(urllib.request.ProxyHandler({})).open(detail)
    if kind == "bug":
        len(detail)
    raise EOFError if kind == "eof" else RuntimeError(detail)


class Scenes:
    def __init__(self, application, name, coordinators, http, files, **several):
        self.application, self.kept, self.detached = application, None, []
        is_async = application.is_async
        self.service = (sdk.AsyncParticipants if is_async else sdk.Participants)(
            application.store,
            grace=0.3,
            stop_timeout=60,
            batches=True,
            max_prepares=PLACES,
            **({"max_queued": 64} if is_async else {"max_queued": 16, "max_parts": 24}),
            name=name,
            **files,
            **several or {"coordinators": coordinators},
        )
        self.client = (sdk.AsyncClient if is_async else sdk.Client)(
            coordinators, name=name, token_file=files.get("token_file")
        )
        self.submitter = type(self.client)(coordinators, token_file=files.get("token_file"))
        self.http, self.blocks = http, Blocks(self, name, coordinators)
        self.events = (sdk.AsyncEvents if is_async else sdk.Events)(application.store)
        self.service.on(name)(self.function(lambda payload: payload.get("payload", payload)["do"]))
        self.service.undo(name)(self.function(lambda payload: payload["do"]))
        self.service.on(f"{name}-typed")(receipt_async if is_async else receipt)
        functions = {
            one: self.function(lambda payload, one=one: payload.get(one, []))
            for one in ("reserve", "confirm", "release")
        }
        self.service.reservation(f"{name}-seats", release_when_begun=True, **functions)

    def function(self, actions_of):
        async def work(tx, payload, _result=None):
            return await self.perform_all(tx, actions_of(payload))

        return work if self.application.is_async else lambda tx, payload, _result=None: run(work(tx, payload))

    async def perform_all(self, tx, actions):
        results = [await self.perform(tx, *action) for action in actions]
        return next((one for one in reversed(results) if one is not None), None)

    async def perform(self, tx, action, *arguments):
        application = self.application
        match action, arguments:
            case "try", [inner]:
                await self.swallow(tx, [inner])
            case "detach", _:
                self.detach(self.swallow(tx, arguments))
            case "keep", _:
                self.kept = tx
            case "hooks", [name]:
                sdk.current_branch().after_commit(lambda: application.note(f"{name}:commit"))
                sdk.current_branch().after_abort(lambda: application.note(f"{name}:abort"))
            case "refuse", [reason]:
                raise sdk.Refused(reason)
            case "refuse", [reason, code, details]:
                raise sdk.Refused(reason, code=code, details=details)
            case "note-tenant", [name]:
                branch = sdk.current_branch()
                note = f"{name}:{branch.metadata.get('tenant') or '-'}:{branch.header('X-Tenant') or '-'}"
                await self.perform(tx, "sql", "INSERT INTO note VALUES ('{}')".format(note.replace("'", "''")))
            case "conflict", _:
                raise sdk.Conflict
            case "later", [milliseconds]:
                raise sdk.TryLater(seconds=milliseconds / 1000)
            case "fail", _:
                fail(*arguments)
            case "publish", [topic, key, payload]:
                await resolved(sdk.current_branch().publish(topic, payload, key=key))
            case "publish-all", [topic, key, payloads]:
                events = ({"topic": topic, "payload": payload, "key": key} for payload in payloads)
                await resolved(sdk.current_branch().publish_all(events))
            case "fence", [lock, token]:
                await resolved(sdk.current_branch().fence(lock, token))
            case "describe", _:
                branch = sdk.current_branch()
                known = {name: getattr(branch, name) for name in ("xid", "branch", "participant", "is_step", "results")}
                return known | {"tenant": branch.header("X-Tenant")}
            case _:
                return await self.perform_joined(tx, action, arguments)
        return None

    async def perform_joined(self, tx, action, arguments):
        match action, arguments:
            case "call", [method, url, actions]:
                content = {"params": {"do": json.dumps(actions)}} if method == "GET" else {"json": {"do": actions}}
                response = await resolved(self.http.request(method, url, timeout=30, **content))
                response.raise_for_status()
                return response.json().get("value")
            case "submit", [xid]:
                await resolved(self.submitter.submit(xid, branches=[{"participant": "peer", "payload": {}}]))
                return "committed"
            case "echo", [value]:
                return value
            case "answer", _:
                pass  # `endpoint` reads it
            case "no-context", _ if self.application.is_async:
                return await asyncio.create_task(self.perform_all(tx, arguments), context=contextvars.Context())
            case "no-context", _:
                with ThreadPoolExecutor(1) as thread:
                    return thread.submit(run, self.perform_all(tx, arguments)).result()
            case "outside", _:
                with sdk.outside():
                    return await self.perform_all(tx, arguments)
            case "transaction", _:
                async with entered(self.service.transaction()) as inner:
                    return await self.perform_all(inner, arguments)
            case "insert", _ if tx is None:
                await self.blocks.block(None, None, [action, *arguments])
            case _ if action in ACTIONS:
                return await getattr(self.blocks, action)(tx, *arguments)
            case _:
                await resolved(getattr(self.application, action.replace("-", "_"))(tx, *arguments))
        return None

    async def endpoint(self, do):
        """With an ORM the handler opens its transaction as it would without the library."""
        async with entered(getattr(self.application, "begin", self.service.local_transaction)()) as tx:
            body = {"value": await self.perform_all(tx, do)}
        for _, status, size in (action for action in do if action[0] == "answer"):
            return json.dumps(body | {"padding": "x" * size}), status, JSON | {"X-Scene": "yes"}
        return json.dumps(body), 200, JSON

    async def transaction(self, do, brief=False, database=True):
        told, caller = {"result": "committed"}, self.service if database else self.client
        try:
            async with entered(caller.transaction(timeout=1 if brief else 60)) as tx:
                told["xid"] = sdk.current_xid()
                told["value"] = await self.perform_all(tx, do)
        except Exception as error:  # noqa: BLE001 - the scene reads it
            return told | {"result": RESULTS.get(type(error), "failed"), "error": str(error)}
        return told

    async def respond(self, path, body, headers):
        """Returns the text, the status and the headers."""
        await self.blocks.before_handler(headers)
        if path in ("/joined", "/independent", "/required", "/unlisted"):
            return await self.endpoint(**body)
        status, text = await self.route(path, body)
        return text, status, JSON

    async def swallow(self, tx, actions):
        with contextlib.suppress(Exception):
            await self.perform_all(tx, actions)

    def detach(self, work):
        if self.application.is_async:
            self.detached.append(asyncio.create_task(work))
        else:
            self.detached.append(threading.Thread(target=contextvars.copy_context().run, args=(run, work)))
            self.detached[-1].start()

    async def start(self):
        self.service.start()
        try:
            await resolved(self.application.request(MIGRATION))
        except Exception as error:
            if error_code(error) not in DUPLICATE_COLUMN:
                raise

    async def route(self, path, body):
        """Returns the status and the body."""
        try:
            match path:
                case "/readyz":
                    problem = await resolved(self.service.problem())
                    return 503 if problem else 200, problem or "ready"
                case "/metrics":
                    return 200, self.service.metrics()
                case "/handler" | "/serializable":
                    return 200, json.dumps({"value": await self.perform_all(None, body["do"])})
                case "/client":
                    return 200, json.dumps(await self.call_client(**body))
                case "/transaction":
                    return 200, json.dumps(await self.transaction(**body))
                case "/saga":
                    return 200, json.dumps(await run_saga(self.application.is_async, **body))
                case "/cut":
                    return 200, json.dumps(await run_cut(self.application.is_async, **body))
                case "/groups":
                    return 200, json.dumps(await call_groups(self.application.is_async, **body))
                case "/node":
                    return 200, json.dumps(run_node(**body))
                case "/locks":
                    return 200, json.dumps(await call_locks(self.application.is_async, **body))
                case "/sql":
                    await resolved(self.application.request(body["sql"]))
                case "/kept":
                    await self.perform_all(self.kept, [["insert", body["id"]], ["commit"]])
                case "/detached":
                    for one in self.detached:
                        await resolved(one if self.application.is_async else one.join())
                case "/once":
                    note = [["sql", f"INSERT INTO note VALUES ('{body['headers']['id']}')"]]
                    await resolved(self.events.once("scenes", body, self.function(lambda _: note)))
                case "/stop":
                    await resolved(self.service.stop())
        except Exception as error:  # noqa: BLE001 - the scene reads it
            return 500, repr(error)
        return 200, "{}"

    async def call_client(self, coordinators, deadline_ms, method, xid, reserve_retry_xids=False, **submission):
        kind = sdk.AsyncClient if self.application.is_async else sdk.Client
        client = kind(coordinators, deadline=deadline_ms / 1000, reserve_retry_xids=reserve_retry_xids)
        try:
            done = await resolved(getattr(client, method)(xid, **(submission if method in ("submit", "start") else {})))
            done = await resolved(done.result()) if method == "start" else done
        except sdk.Aborted as error:
            refusal = {"code": error.code, "details": error.details}
            return {"result": "conflict" if error.is_conflict else "aborted", "xid": error.xid} | refusal
        except (sdk.OutcomeUnknown, sdk.NotBegun) as error:
            return {"result": RESULTS[type(error)], "xid": error.xid, "error": error.reason}
        if done is None:
            return {"result": "not_found"}
        told = {"result": done.outcome, "xid": done.xid, "completed": done.completed, "results": done.results}
        if isinstance(done, sdk.Committed):
            told["branch_results"] = [
                result_of(done, number) for number in range(len(submission.get("branches") or ()))
            ]
        return told


def result_of(done, branch):
    try:
        return [done.result_of(branch, object)]
    except KeyError:
        return []


class Server(socketserver.ThreadingMixIn, WSGIServer):
    daemon_threads = True
    request_queue_size = 128


class Quiet(WSGIRequestHandler):
    def log_request(self, *_):
        pass


def serve_wsgi(scenes, app, port):
    run(scenes.start())
    make_server("127.0.0.1", port, app, Server, Quiet).serve_forever()


async def serve(name, port, database, participant, coordinators, groups=(), **files):
    kind = kind_of(name)
    application = APPLICATIONS[kind](name, database)
    several = {"groups": [sdk.Group(**one) for one in groups], "url": f"http://127.0.0.1:{port}"} if groups else {}
    http = http_client(kind, application.is_async)
    scenes = Scenes(application, participant, coordinators, http, files, **several)
    if kind in WSGI:
        threading.Thread(target=serve_wsgi, args=(scenes, WSGI[kind](scenes), port), daemon=True).start()
        await asyncio.Event().wait()
    await resolved(getattr(application, "pool", None))
    await (scenes.start() if application.is_async else asyncio.to_thread(run, scenes.start()))
    options = {"interface": "asgi3", "lifespan": "off", "ws": "none", "log_level": "warning"}
    await uvicorn.Server(uvicorn.Config(with_fastapi(scenes), host="127.0.0.1", port=port, **options)).serve()


async def main():
    logging.basicConfig(level=logging.WARNING)
    stores = json.loads(os.environ["STORES"])
    configure_django(stores)
    await asyncio.gather(*(serve(name, **store) for name, store in stores.items()))


asyncio.run(main())
