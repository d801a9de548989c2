"""Idempotency keys in a group whose nodes are of two versions."""

from __future__ import annotations

import pytest
import released
from callers import Group
from fake_participant import FakeParticipant
from stack import call, trust, wait_until


@pytest.mark.programs_of(released.commit_of("0.2.0"))
def test_keys_beside_a_node_of_an_earlier_version(tmp_path):
    """Whichever version leads, a repeated request is the same transaction; only nodes of this one tell callers apart."""
    group = Group(tmp_path, "serverAuth,clientAuth")
    new, _, old = group.cluster.nodes
    old.command[0] = str(released.program(released.commit_of("0.2.0"), "concordatd"))
    admin = {"Authorization": "Bearer admin"}

    def lead(node):
        def leads():
            leader = group.cluster.wait_for_leader()
            if leader is not node:
                call("POST", f"{leader.url}/v1/cluster/transfer", {"to": node.number}, headers=admin)
            return leader is node
        wait_until(leads, f"node {node.number} leads", explain=group.cluster.log_tails)

    trust(group.people["ops"])
    try:
        with group.cluster, FakeParticipant() as participant:
            group.cluster.start()
            lead(old)
            registered = call("PUT", f"{old.url}/v1/participants/stock", {"base_url": participant.url}, headers=admin)
            assert registered.status == 200, registered
            before = group.submit(new, "web", "before")
            assert before.member("outcome") == "committed", before
            lead(new)
            after = group.submit(new, "web", "after")
            assert after.member("outcome") == "committed", after
            for leader in (new, old):
                lead(leader)
                for first, key in ((before, "before"), (after, "after")):
                    for node in (new, old):
                        assert group.submit(node, "web", key).member("xid") == first.member("xid"), (leader.number, key)
            lead(new)
            assert group.submit(old, "mobile", "after").status == 422
            assert len(participant.calls) == 2, participant.calls
    finally:
        trust(None)
