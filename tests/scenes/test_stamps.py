"""A branch whose coordinators have a stamp also asks the configured nodes, because its group may have moved."""

import pytest
from partners import LOST
from stack import wait_until
from stage import new_id
from stub import Stub

pytestmark = [pytest.mark.timeout(func_only=True), pytest.mark.sample("databases")]
STAMP = "/v1/g/00000000000000a1-00000000000000b2"
MISDIRECTED = (421, {"code": "misdirected"})


def test_only_a_stamped_branch_asks_the_configured_nodes(play, node, nobody):
    """Its stored addresses lead to no server, to another group, and to a version without stamps."""

    @play
    def _(store):
        unstamped, xid = new_id(), new_id()
        node.scripts[xid] = lambda _: (200, {"outcome": "committed"})
        with Stub(lambda *_: MISDIRECTED) as other, Stub(lambda *_: (404, {"code": "not-found"})) as released:
            stored = [nobody, other.url, released.url]
            store.prepare(unstamped, ["insert", unstamped], coordinators=stored)
            store.prepare(xid, ["insert", xid], coordinators=[url + STAMP for url in stored])
            wait_until(lambda: store.items(xid), "the younger branch commits")
        assert {request.path for request in node.requests[xid]} == {f"{STAMP}/v1/inquiry/{xid}"}
        assert node.requests[unstamped] == []
        store.end("commit", unstamped)


def test_a_ballot_reaches_the_configured_nodes(play, node, nobody):
    """The other participant is dead. The group has accepted the commit, and rejects inquiries."""

    @play
    def _(store):
        xid = new_id()
        store.group.acceptor_of.add(xid)
        node.scripts[xid] = lambda one: store.group.respond(one.method, one.path[len(STAMP) :], {}, one.body)
        peers = [{"branch": one, "participant": "p", "base_url": url} for one, url in enumerate((store.url, nobody))]
        members = {"protocol": "3pc", "quorum": 2, "participants": peers, "coordinator_is_acceptor": True}
        store.prepare(xid, ["insert", xid], coordinators=[nobody + STAMP], **members)
        wait_until(lambda: store.items(xid), "the ballot commits the branch")
        assert f"{STAMP}/v1/transactions/{xid}/ballots/accept" in {request.path for request in node.requests[xid]}


def test_a_silent_node_is_not_asked_again_under_each_stamp(play, node):
    @play
    def _(store):
        prefix, paths = new_id(), set()
        xids = [f"{prefix}-{number}" for number in range(4)]

        def stay_silent(_method, path, *_):
            paths.add(path)
            return LOST

        with Stub(stay_silent) as silent:
            for xid in xids:
                node.scripts[xid] = lambda _: (202, {"outcome": "undecided"})
                store.prepare(xid, ["insert", xid], coordinators=[silent.url + STAMP[:-1] + xid[-1]])
            wait_until(lambda: all(node.requests[xid] for xid in xids), "all branches ask the configured node")
            assert 0 < len(paths) < len(xids)
        for xid in xids:
            store.end("abort", xid)
