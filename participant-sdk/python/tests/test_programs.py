"""examples/program.py and examples/trips.py, with a real node. A stub stands for the rooms and the flights."""

import asyncio
import importlib
from types import SimpleNamespace

import httpx
import pytest
from concordat_sdk import SAME_PAYLOAD, Aborted, Client
from concordat_sdk._internal.shared.http_calls import request
from fastapi import FastAPI
from stack import wait_until
from support import SOURCE

ORDER = {"cities": ["Rome", "Bari"], "cooling_off": 0}


def post(app, path, body, secret="secret"):
    client = httpx.AsyncClient(transport=httpx.ASGITransport(app), headers={"Authorization": f"Bearer {secret}"})
    response = asyncio.run(client.post(f"http://127.0.0.1{path}", json=body))
    return response.status_code, response.json()


@pytest.fixture
def stage(coordinators, node, monkeypatch):
    """`deploy(function)` replaces the program, as a new process with other code does."""
    monkeypatch.setenv("CONCORDAT_COORDINATORS", coordinators[0])
    monkeypatch.setenv("CONCORDAT_SECRET", "secret")
    monkeypatch.syspath_prepend(SOURCE / "participant-sdk/python/examples")
    program, trips = map(importlib.import_module, ("program", "trips"))

    def deploy(function):
        (app := FastAPI()).include_router(program.Program(trips.client, function, "secret").router)
        stage.app = app

    def respond(call):
        if call.body["participant"] == "trips":
            status, body = post(stage.app, call.path, call.body)
            stage.reasons.append(body.get("reason", ""))
            return status, body
        if call.body.get("payload") in ({"at": "day"}, {"city": "Atlantis"}):
            return 200, {"status": 200, "outcome": "aborted", "reason": "sold out"}
        return 200, {"status": 200, "outcome": "committed", "result": call.body.get("payload")}

    stage = SimpleNamespace(app=trips.app, program=program, trips=trips, deploy=deploy, reasons=[])
    stage.client, node.respond = Client(coordinators), respond
    for name in ("trips", "rooms", "flights"):
        url = f"{coordinators[0]}/v1/participants/{name}"
        assert request("PUT", url, {}, f'{{"base_url": "{node.url}"}}', timeout=60).is_success
    return stage


def start(stage, xid, **order):
    return asyncio.run(stage.program.start(stage.trips.client, xid, "trips", ORDER | order, timeout=120))


def wait_for_stop(stage, reason):
    wait_until(lambda: any(reason in one for one in stage.reasons), "the program stops")


def final_phases(stage, xid):
    wait_until(lambda: stage.client.status(f"{xid}.steps").completed, "the saga is complete")
    return [step["phase"] for step in stage.client.status(f"{xid}.steps").answer["branches"]]


def test_the_client_gets_the_value_of_the_function(stage):
    async def main(program, client):
        order = {"cities": ["Rome"], "cooling_off": 0}
        handle = await program.start(client, "trip-17", "trips", order, timeout=3600)
        flight = (await handle.result()).results["run"]
        assert flight == {"at": "night"}

    asyncio.run(main(stage.program, stage.trips.client))


def test_a_program_goes_on_after_a_crash_and_after_changed_code(stage):
    async def crash(saga, _order):
        await saga.step("rooms", {"city": "Rome"}, compensation=SAME_PAYLOAD)
        raise KeyError("private")

    stage.deploy(crash)
    handle = start(stage, "crash")
    wait_for_stop(stage, "the function raised KeyError")
    stage.deploy(lambda saga, _: stage.trips.trip(saga, ORDER | {"cities": ["Oslo"]}))
    wait_for_stop(stage, "step 1 (rooms) is rejected")
    stage.deploy(stage.trips.trip)
    assert asyncio.run(handle.result()).results == {"run": {"at": "night"}}
    assert final_phases(stage, "crash") == ["done", "done", "refused", "done", "done"]


def test_a_refusal_aborts_both_sagas(stage):
    with pytest.raises(Aborted, match="sold out"):
        asyncio.run(start(stage, "refused", cities=["Rome", "Atlantis"]).result())
    assert final_phases(stage, "refused") == ["undone", "refused"]


def test_an_abort_undoes_a_program_that_waits(stage):
    start(stage, "waiting", cooling_off=3600)
    wait_for_stop(stage, "the program waits until")
    assert stage.client.abort("waiting").outcome == "aborted"
    assert final_phases(stage, "waiting") == ["undone", "undone"]


def test_a_call_after_the_seal_begins_nothing(stage):
    call = {"participant": "trips", "payload": {"timeout": 120, "input": ORDER}}
    for path in ("/v1/branches/late/0/seal", "/v1/branches/late/0/commit-one-phase"):
        assert wait_until(lambda path=path: post(stage.app, path, call)[1].get("outcome"), "an outcome") == "aborted"
    assert final_phases(stage, "late") == []


def test_a_call_needs_the_secret(stage):
    assert post(stage.app, "/v1/branches/x/0/seal", {"operation": "seal"}, "wrong")[0] == 401
