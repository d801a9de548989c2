"""Plain services, delays and metadata in headers wait for the last node of version 0.3.0, and nothing stops meanwhile."""

import subprocess

import pytest
import released
from fake_participant import FakeParticipant
from plain_service import PlainService
from stack import Cluster, call, program, register_participant, wait_until


@pytest.mark.programs_of(released.commit_of("0.3.0"))
def test_they_wait_for_the_last_node(tmp_path):
    with FakeParticipant() as orders, PlainService() as cards, Cluster(3, tmp_path) as group:
        first, _, last = group.nodes
        last.command[0] = str(released.program(released.commit_of("0.3.0"), "concordatd"))
        group.start()
        register_participant(group, "orders", orders.url)
        lead = [program("concordat"), "-s", first.url, "cluster", "transfer", "--to", "1", "--yes", "--reason", "test"]
        wait_until(lambda: group.wait_for_leader() is first or subprocess.run(lead, capture_output=True, check=False).returncode < 0,
                   "a new node leads", explain=group.log_tails)
        step = {"name": "one", "participant": "orders", "payload": {}, "pivot": True}
        new = {"/v1/participants/cards": {"base_url": cards.url, "plain": {"do": {"path": "/do"}}},
               "/v1/participants/orders": {"base_url": orders.url, "metadata": {"tenant": "X-Tenant"}},
               "/v1/transactions/delayed": {"protocol": "saga", "steps": [{**step, "delay": "1ms"}]}}
        wait_until(lambda: call("PUT", f"{first.url}/v1/transactions/usual", {"protocol": "saga", "steps": [step]}).member("outcome"),
                   "a usual saga is decided", explain=group.log_tails)
        for path, body in new.items():
            refusal = call("PUT", first.url + path, body)
            assert (refusal.status, refusal.member("code"), refusal.member("detail")[:7]) == (503, "not-ready", "node 3 "), refusal
        assert last.terminate() == 0, last.log_tail()
        last.command[0] = str(program("concordatd"))
        last.start()
        for path, body in new.items():
            wait_until(lambda path=path, body=body: call("PUT", first.url + path, body).status == 200, f"{path} is taken", explain=group.log_tails)
        paid = call("PUT", f"{last.url}/v1/transactions/paid", {"protocol": "saga", "steps": [{**step, "participant": "cards"}]})
        assert (paid.member("outcome"), len(cards.calls)) == ("committed", 1)
