"""The locks of each library, at a real node. contract/lease-vectors.json has the rules that depend on time."""

import contextlib
import threading
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote

import pytest
from partners import LOST, Request
from stack import call, wait_until
from stage import new_id
from stub import Stub

pytestmark = pytest.mark.timeout(func_only=True)


class Owner:
    """One object for locks in a scene service."""

    def __init__(self, store, coordinators, ttl_ms=60_000):
        self.store, self.name = store, new_id()
        self("open", coordinators=coordinators, ttl_ms=ttl_ms)

    def __call__(self, what, **members):
        answer = self.store.post("/locks", call=what, owner=self.name, **members)
        assert answer.status == 200, answer.text
        return answer.json

    def acquire(self, name, wait_ms=0, **members):
        handle = new_id()
        return self("acquire", id=handle, name=name, wait_ms=wait_ms, **members) | {"id": handle}

    def close(self):
        self("close")


def owner(store, url, **options):
    return contextlib.closing(Owner(store, [url], **options))


def lock_state(node, name):
    return call("GET", f"{node.direct}/v1/locks/{quote(name, safe='')}").json


def test_a_lock_has_one_holder_and_rising_tokens(play_clients, node):
    @play_clients
    def _(store):
        name = f"billing/{new_id()}"
        with owner(store, node.direct) as one, owner(store, node.direct) as other, ThreadPoolExecutor(1) as threads:
            first = one.acquire(name)
            assert (first["result"], first["token"]) == ("held", lock_state(node, name)["token"])
            assert one("state", id=first["id"]) == {"held": True, "lost": False}
            assert (one.acquire(name)["result"], other.acquire(name, 1)["result"]) == ("taken", "taken")
            wait_until(lambda: not lock_state(node, name).get("waiting"), "the claim leaves the queue")
            second = threads.submit(other.acquire, name, 60_000)
            wait_until(lambda: lock_state(node, name).get("waiting"), "the claim waits")
            one("release", id=first["id"])
            assert second.result()["token"] > first["token"]
        wait_until(lambda: not lock_state(node, name).get("holders"), "closing frees the lock", 90)


def test_readers_and_slots_share_a_lock(play_clients, node):
    @play_clients
    def _(store):
        read, slotted = new_id(), new_id()
        with owner(store, node.direct) as one:
            results = [one.acquire(read, shared=shared)["result"] for shared in (True, True, False)]
            assert results == ["held", "held", "taken"]
            assert [one.acquire(slotted, slots=2)["slot"] for _ in range(2)] == [1, 2]
            assert one.acquire(slotted, slots=2)["result"] == "taken"


def test_holders_and_leaders_are_cancelled_while_renewals_hang(play_clients, node):
    @play_clients
    def _(store):
        office, name, reachable, renewed = new_id(), new_id(), threading.Event(), threading.Event()
        reachable.set()

        def respond(*parts):
            if not reachable.is_set():
                reachable.wait(120)
                return LOST
            if parts[1].endswith("/renew"):
                renewed.set()
            return Request(*parts).send_to(node.direct)

        with Stub(respond) as proxy, owner(store, proxy.url, ttl_ms=3000) as one:
            one("lead", name=office)
            held = wait_until(lambda: (lock := one.acquire(name))["result"] == "held" and lock, "a lock")
            term = wait_until(lambda: renewed.is_set() and one("terms")["begun"], "a renewal and a leader")[-1]
            reachable.clear()
            try:
                for taken in (office, name):  # after a stall they belong to different sessions
                    wait_until(lambda taken=taken: not lock_state(node, taken).get("holders"), "the session ends")
                assert not one("state", id=held["id"])["held"]
                wait_until(
                    lambda: one("state", id=held["id"])["lost"] and term in one("terms")["ended"], "cancellation"
                )
            finally:
                reachable.set()
            wait_until(lambda: one("terms")["begun"][-1] > term, "the service leads again")


def test_work_is_done_once_unless_it_fails(play_clients, node):
    @play_clients
    def _(store):
        name = f"jobs/{new_id()}"
        runs = ("day:1/2", True), ("day:1/2", False), ("day:1/2", False), ("day:1", False)
        with owner(store, node.direct) as one:
            results = [one("once", name=name, key=key, fails=fails)["result"] for key, fails in runs]
        assert results == ["error", "ran", "skipped", "ran"]


def test_a_fence_refuses_an_older_token(play):
    @play
    def _(store):
        name, token = new_id(), 1767168000000001
        for number, offset in enumerate((0, 1, 0, 1)):
            store.work("commit-one-phase", new_id(), ["fence", name, token + offset], ["insert", f"{name}{number}"])
        assert store.items(name) == [f"{name}{number}" for number in (0, 1, 3)]
