"""A group that version 0.4.0 has founded, alone or with others, has no id and keeps its xids and keys."""

import pytest
import released
from plain_service import PlainService
from stack import Cluster, call, program, register_participant, wait_until

EARLIER = released.commit_of("0.4.0")
SAGA = {"protocol": "saga", "steps": [{"name": "pay", "participant": "cards", "payload": {}, "pivot": True}]}
PLAIN = {"do": {"path": "/do", "repeats": "Idempotency-Key"}}
NO_MEMORY = {"transactions.finished_retained": "1", "transactions.remembered": "0"}


def lead(group, node):
    def leads():
        leader = group.wait_for_leader()
        if leader is not node:
            call("POST", f"{leader.url}/v1/cluster/transfer", {"to": node.number})
        return leader is node

    wait_until(leads, f"node {node.number} leads", explain=group.log_tails)


def made_by(node, cards):
    """The xid of an idempotency key and the key of its call. The group forgets both afterwards."""
    url = f"{node.url}/v1/transactions"
    saga = {**SAGA, "wait_for": "completion"}
    cards.calls.clear()
    xid = call("POST", url, saga, headers={"Idempotency-Key": "order-1"}).json["xid"]
    key = cards.calls[0].headers["idempotency-key"]
    wait_until(lambda: call("POST", url, saga) and call("GET", f"{url}/{xid}").status == 404, "it is forgotten")
    return xid, key


@pytest.mark.programs_of(EARLIER)
def test_an_unfinished_saga_repeats_its_key_after_an_upgrade_and_a_downgrade(tmp_path):
    earlier = released.program(EARLIER, "concordatd")
    with PlainService() as cards, Cluster(1, tmp_path) as group:
        (node,) = group.nodes
        cards.script("held", "held")
        for calls, version in enumerate((earlier, program("concordatd"), earlier), 1):
            node.kill()
            node.command[0] = str(version)
            group.start()
            if calls == 1:
                register_participant(group, "cards", cards.url, plain=PLAIN)
                saga = {**SAGA, "timeout": "5m"}
                call("PUT", f"{node.url}/v1/transactions/trip-17", saga, headers={"Prefer": "respond-async"})
            wait_until(lambda calls=calls: len(cards.calls) >= calls, "the service is called", explain=group.log_tails)
            assert "group_id" not in call("GET", f"{node.url}/v1/cluster").json
        assert len({one.headers["idempotency-key"] for one in cards.calls}) == 1


@pytest.mark.programs_of(EARLIER)
def test_founders_of_two_versions_make_the_same_xids_and_keys(tmp_path):
    with PlainService() as cards, Cluster(3, tmp_path, NO_MEMORY) as group:
        new, _, old = group.nodes
        old.command[0] = str(released.program(EARLIER, "concordatd"))
        old.command += ["--set", "log.election_timeout=10s"]  # so a new node is the first leader
        group.start()
        url, definition = f"{new.url}/v1/participants/cards", {"base_url": cards.url, "plain": PLAIN}
        wait_until(lambda: call("PUT", url, definition).status == 200, "it is registered", explain=group.log_tails)
        lead(group, new)
        assert "group_id" not in call("GET", f"{new.url}/v1/cluster").json
        first = made_by(new, cards)
        made = call("POST", f"{new.url}/v1/transactions", {**SAGA, "wait_for": "completion"}).json["xid"]
        lead(group, old)
        assert made_by(old, cards) == first
        assert call("PUT", f"{old.url}/v1/transactions/{made}", SAGA).member("code") == "xid-closed"
