"""Scenes for the code around a handler: middleware before it, and callbacks and background tasks after it.

The tuples declare the verdicts, by the beginnings of the stores' names.
"""

import threading

from comparison import UNTOUCHED, Run, doubts
from handlers import BALANCE, DEBIT, DEBIT_LAST, NOTE
from owners import Chain
from stack import wait_until
from test_joining_callee import receipts, request

# Their middleware has no handle of the transaction, so it would miss the writes, and its read is refused.
LOADER_IS_REFUSED = ("go/",)
# Their middleware runs inside the transaction from the first request on, so an abort also undoes its writes.
AUDIT_IS_ROLLED_BACK = ("python/",)
# Each thread has its own connection, so the write of another thread commits at once.
TASK_IS_UNNOTICED = ("python/django",)

CALLS = 3
DEBITED_AND_NOTED = ["account 90", "fact note", "ledger 100"]


def loader(store, node, peer) -> None:
    run, chain, before = Run(store, peer, store.kind), Chain(node), doubts(store, "unseen-write")
    debit, options = (
        run.with_key(run.block(DEBIT_LAST)),
        {"path": "/handler", "headers": run.with_key({"X-Load": BALANCE})},
    )
    chain.send(store, debit, **options)
    if store.name.startswith(LOADER_IS_REFUSED):
        assert chain.attempt(store, debit, **options).status >= 400
        node.abort(chain.xid)
        assert (run.data(), doubts(store, "unseen-write") > before) == (UNTOUCHED, True)
        return
    for _ in range(CALLS - 1):
        chain.send(store, debit, **options)
    assert (run.data(), chain.commit()) == (UNTOUCHED, "committed")
    assert (run.data()[0], doubts(store, "unseen-write")) == ("account 70", before)


def audit(store, node, peer) -> None:
    for commits in (True, False):
        run, chain = Run(store, peer, store.kind), Chain(node)
        load = {} if store.name.startswith(LOADER_IS_REFUSED) else {"X-Load": BALANCE}
        headers = run.with_key(load | {"X-Audit": NOTE[1]})
        for _ in range(CALLS):
            chain.send(store, run.with_key(run.block(DEBIT)), path="/handler", headers=headers)
        if commits:
            assert chain.commit() == "committed"
        else:
            node.abort(chain.xid)
        notes = CALLS if commits or not store.name.startswith(AUDIT_IS_ROLLED_BACK) else 0
        assert run.data() == ["account 70" if commits else "account 100", *["fact note"] * notes, "ledger 100"]


def with_callback(run: Run, peer, calls: list) -> list:
    """A debit whose callback writes a note, and then sends a POST to a listed service."""
    notify = peer.call(lambda sent: calls.append(sent.xid) or (200, {"value": None}))
    return run.with_key(run.block(DEBIT, ["callback", NOTE[1], notify[2]]))


def callback_of_callee(store, node, peer) -> None:
    aborted, committed, calls = Run(store, peer, store.kind), Run(store, peer, store.kind), []
    xid = node.open()
    receipts(request(store, xid, with_callback(aborted, peer, calls), path="/handler"))
    node.abort(xid)
    xid = node.open()
    steps = receipts(request(store, xid, with_callback(committed, peer, calls), path="/handler"))
    assert (committed.data(), len(calls), node.commit(xid, steps)) == (UNTOUCHED, 0, "committed")
    wait_until(lambda: calls, "the callback calls the other service")
    assert (calls, committed.data(), aborted.data()) == ([None], DEBITED_AND_NOTED, UNTOUCHED)


def task(store, node, peer, commits: bool, is_late: bool) -> list[str]:
    """Returns the data after a task that writes after the response. A late task also waits for the decision."""
    run, xid, may_write, has_begun = Run(store, peer, store.kind), node.open(), threading.Event(), threading.Event()
    gate = peer.reads(lambda _: may_write.wait(60) and has_begun.set())[2]
    try:
        actions = run.with_key([run.block(DEBIT), ["task", gate, NOTE[1]]])
        steps = receipts(request(store, xid, *actions, path="/handler"))
        if not is_late:
            may_write.set()
            assert has_begun.wait(60)
        if commits:
            assert node.commit(xid, steps) == "committed"
        else:
            node.abort(xid)
    finally:
        may_write.set()
    assert store.post("/detached").status == 200
    return run.data()
