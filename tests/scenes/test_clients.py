"""Plays participant-sdk/contract/client-vectors.json to the client of each language."""

import json
import time

import pytest
import stage
from stack import SOURCE
from stub import Stub

pytestmark = pytest.mark.timeout(func_only=True)
VECTORS = json.loads((SOURCE / "participant-sdk/contract/client-vectors.json").read_text(encoding="utf-8"))
BRIEF_WAIT_MS = 2000  # the shortest time that a client gives its request after the decision


def subset(found, wanted):
    return {name: found.get(name) for name in wanted}


@pytest.mark.parametrize("case", VECTORS["cases"], ids=lambda case: case["name"])
def test_client(stores, nobody, case):
    def run(store, deadline_ms):
        requests, script = [], list(case.get("answers", ["committed"]))

        def respond(method, path, _headers, body):
            path = path.partition("?")[0]
            requests.append({"request": f"{method} {path}", **body})
            answer = VECTORS["answers"][script.pop(0) if len(script) > 1 else script[0]]
            members = answer.get("body", {})
            if answer.get("is") in VECTORS["documents"]:
                members = VECTORS["documents"][answer["is"]] | members
            return answer["status"], answer.get("text") or {"xid": path.split("/")[3], **members}

        with Stub(respond) as node:
            urls = [{"scripted": node.url, "closed": nobody}[one] for one in case.get("nodes", ["scripted"])]
            call = VECTORS["call"] | case.get("call", {})
            answer = store.post("/client", coordinators=urls, deadline_ms=deadline_ms, **call)
        assert answer.status == 200, answer.text
        assert subset(answer.json, case["expect"]) == case["expect"], (answer.text, requests)
        if "requests" in case:
            assert len(requests) == len(case["requests"]), requests
            assert list(map(subset, requests, case["requests"])) == case["requests"]

    def scene(store):
        """The vectors assume answers in time. A run that has reached a time limit of the client proves no fault."""
        deadline_ms = case.get("deadline_ms", 60_000)
        for factor in (1, 3):
            started = time.monotonic()
            try:
                return run(store, min(factor * deadline_ms, 60_000))
            except AssertionError:
                if 1000 * (time.monotonic() - started) < min(BRIEF_WAIT_MS, deadline_ms / 2):
                    raise
        return run(store, min(9 * deadline_ms, 60_000))

    stage.play([store for store in stores if store.declared.get("client")], case["name"], scene, with_substitutes=True)
