"""What the tests of plain services share: registrations, sagas, and waiting for their steps."""

import contextlib
import itertools
import subprocess

from plain_service import PlainService
from stack import program, register_participant, wait_until

KEY = {"repeats": "Idempotency-Key"}
ASK = {"ask": {"path": "/find?order={/payload/order}", "found": "/0"}}
NEITHER = {}
_numbers = itertools.count(1)


def functions(promise, **more):
    """`more` is for "do"."""
    return {"do": {"path": "/do", "lingers": "200ms", **promise, **more}, "undo": {"path": "/undo", "lingers": "200ms", **KEY}}


@contextlib.contextmanager
def services(cluster):
    """make(plain, **definition): a registered PlainService with a `name` of its own."""
    with contextlib.ExitStack() as made:
        def make(plain, name=None, **definition):
            service = made.enter_context(PlainService())
            service.name = name or f"plain-{next(_numbers)}"
            register_participant(cluster, service.name, service.url, plain=plain, **definition)
            return service

        yield make


def step(service, name="pay", **members):
    last = {} if members.get("pivot") else {"compensation": {}}
    return {"name": name, "participant": service.name, "payload": {"order": name}, **last, **members}


def begin(api, xid, *steps, **members):
    got = api("PUT", f"/v1/transactions/{xid}", {"protocol": "saga", "steps": list(steps), **members}, {"Prefer": "respond-async"})
    assert got.status in (200, 202), got.text


def read(api, xid):
    return api("GET", f"/v1/transactions/{xid}").json


def until(api, xid, holds):
    return wait_until(lambda: holds(saga := read(api, xid)) and saga, f"{xid} comes so far", explain=lambda: str(read(api, xid)))


def ended(api, xid):
    return until(api, xid, lambda saga: "finished_at" in saga)


def in_doubt(api, xid):
    return until(api, xid, lambda saga: "in_doubt" in phases(saga))


def phases(saga):
    return [branch["phase"] for branch in saga.get("branches", [])]


def events(saga):
    return [event["event"] for event in saga["timeline"]]


def answer_when_quiet(api, xid, **answer):
    """That a call did not happen is taken only when none can arrive any more."""
    wait_until(lambda: api("POST", f"/v1/transactions/{xid}/answer", {"reason": "books", **answer}).status == 200, "the answer is taken")


def command(url, *words, text=None):
    return subprocess.run([program("concordat"), "-s", url, *words], input=text, capture_output=True, text=True, timeout=60, check=False)
