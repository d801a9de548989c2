"""The lease's vectors, and what the shared scenes leave out."""

import asyncio
import json
from concurrent.futures import ThreadPoolExecutor

import asyncpg
import pytest
from concordat_sdk import Aborted, AsyncParticipants, current_branch
from concordat_sdk._internal.locks.lease import Lease
from concordat_sdk._internal.shared.http_calls import request
from concordat_sdk.asyncpg import AsyncpgStore
from concordat_sdk.locks import AsyncLocks, LockError, LockLost, LockRequest, Locks
from concordat_sdk.testing import AsyncJoinedRehearsal, JoinedRehearsal
from stack import wait_until
from support import SOURCE, orders_on

VECTORS = json.loads((SOURCE / "participant-sdk/contract/lease-vectors.json").read_text())


def test_the_time_out_of_a_renewal():
    for one in VECTORS["attempts"]:
        assert round(1000 * Lease(one["ttl"] / 1000, 0).attempt) == one["timeout"]


@pytest.mark.parametrize("case", VECTORS["cases"], ids=lambda case: case["name"])
def test_the_lease(case):
    lease, renewal = Lease(case["ttl"] / 1000, 0, lambda: event["at"] / 1000), ()
    for event in case["events"]:
        claim, accepted, cancels, frees = event.get("claim"), None, (), ()
        match event["do"]:
            case "ask":
                lease.request(claim)
            case "grant":
                accepted = lease.grant(claim)
            case "release":
                frees = [claim] * lease.release(claim)
            case "renew":
                renewal = event["at"] / 1000, lease.held()
            case "renewed":
                cancels, frees = lease.renewed(*renewal, event["claims"])
            case "end":
                cancels = lease.end()
        seen = {"accepted": accepted, "cancels": sorted(cancels), "frees": sorted(frees), "held": sorted(lease.held())}
        seen |= {"left": round(1000 * lease.time_left()), "pause": round(1000 * lease.pause())}
        assert {name: seen.get(name, value) for name, value in event.items()} == event


def waiting(coordinators, name):
    return request("GET", f"{coordinators[0]}/v1/locks/{name}", {}, timeout=60).body["waiting"]


def test_a_holder_fences_its_transaction(coordinators, url, database):
    with JoinedRehearsal(service := orders_on(url, name="orders")):
        locks = Locks(coordinators, owner="billing-2", ttl=60)
        with locks.hold("invoices", wait=30) as lock, service.transaction():
            current_branch().fence("invoices", lock.token)
        assert not lock.is_held
        locks.close()
    assert database.execute("SELECT token FROM concordat_fence WHERE name = 'invoices'").fetchone() == (lock.token,)


def test_a_request_that_has_not_joined_can_fence(coordinators, url, database):
    service = orders_on(url)
    locks = Locks(coordinators, owner="billing-2", ttl=60)
    with locks.hold("invoices", wait=30) as lock, service.local_transaction() as tx:
        service.fence(tx, "invoices", lock.token)
    locks.close()
    with pytest.raises(Exception, match="has been lost"), service.local_transaction() as tx:
        service.fence(tx, "invoices", lock.token - 1)


def test_a_fence_that_is_not_awaited_still_refuses(url, database):
    async def main():
        async with asyncpg.create_pool(url, min_size=1) as pool:
            service = AsyncParticipants(AsyncpgStore(pool), name="orders")
            async with AsyncJoinedRehearsal(service), service.transaction():
                current_branch().fence("reports", 1)

    database.execute("SELECT concordat_fence('reports', 2)")
    with pytest.raises(Aborted, match="has been lost"):
        asyncio.run(main())


def test_a_follower_sees_holders_and_their_metadata(coordinators):
    with Locks(coordinators, owner="one", ttl=60) as locks:
        states = locks.follow("z")
        assert next(states).holders == []
        lock = locks.try_acquire("z", LockRequest("y", shared=True))
        assert (next(states).token, list(lock.tokens), locks.try_acquire("y")) == (lock.token, ["z", "y"], None)
        locks.set_metadata({"url": "here"})
        assert [(one.owner, one.metadata) for one in next(states).holders] == [("one", {"url": "here"})]
    assert list(states) == []
    with pytest.raises(LockError, match="closed"):
        locks.acquire("z")


def test_nested_blocks_hear_of_a_deadlock(coordinators):
    def opposite():
        with locks.hold("b"), locks.hold("a"):
            return True

    with ThreadPoolExecutor(1) as thread, Locks(coordinators, owner="one", ttl=60) as locks:
        with locks.hold("a"):
            other = thread.submit(opposite)
            wait_until(lambda: waiting(coordinators, "a"), "a request waits for the lock")
            with pytest.raises(LockError) as caught:
                locks.acquire("b", wait=60)
        assert (caught.value.code, other.result()) == ("lock-deadlock", True)


def test_a_block_that_has_lost_its_lock_fails(coordinators):
    locks = Locks(coordinators, owner="one", ttl=60)
    with pytest.raises(LockLost), locks.hold("c"):
        locks.close()


def test_a_cancelled_wait_leaves_the_queue_and_a_loss_cancels_the_block(coordinators):
    async def main():
        async with AsyncLocks(coordinators, owner="one", ttl=60) as locks, locks.hold("d"):
            second = asyncio.create_task(locks.acquire("d"))
            await asyncio.to_thread(wait_until, lambda: waiting(coordinators, "d"), "a request waits for the lock")
            second.cancel()
            await asyncio.to_thread(wait_until, lambda: not waiting(coordinators, "d"), "the request is withdrawn")
            await asyncio.gather(locks.close(), asyncio.Event().wait())

    with pytest.raises(LockLost):
        asyncio.run(main())
