"""Callers that are known by a certificate, whichever node they ask.

The nodes' own certificates are for servers only, as public authorities give them; version 0.2.0 needs those for both sides.
"""

from __future__ import annotations

import pytest
from callers import SUBMISSION, Group
from certificates import Certificates
from fake_participant import FakeParticipant
from ports import free_ports
from stack import Cluster, Program, call, program, register_participant, trust, wait_until


@pytest.fixture(scope="module")
def group(tmp_path_factory):
    made = Group(tmp_path_factory.mktemp("callers"))
    trust(made.people["ops"])
    with made.cluster, FakeParticipant() as participant:
        made.cluster.start()
        register_participant(made.cluster, "stock", participant.url)
        yield made
    trust(None)


def test_every_node_knows_them(group):
    """What a caller may do does not depend on who leads; the audit trail names the person."""
    for node in group.cluster.nodes:
        done = group.ask("shop", node, "PUT", f"/v1/transactions/by-{node.number}", SUBMISSION)
        assert (done.status, done.member("outcome")) == (200, "committed"), done
        assert group.ask("stock", node, "GET", f"/v1/inquiry/by-{node.number}").member("outcome") == "committed"
        assert group.ask("shop", node, "DELETE", "/v1/participants/none").status == 403
        assert group.ask("nobody", node, "GET", "/v1/transactions").status == 401
        reason = f"through {node.number}"
        assert group.ask("ops", node, "POST", f"/v1/transactions/by-{node.number}/retry", {"reason": reason}).status == 200
    leader = group.cluster.wait_for_leader()
    trail = group.ask("ops", leader, "GET", "/v1/audit").json["actions"]
    assert {one["who"] for one in trail if one["action"] != "refused"} == {"ops"}, trail

    def refusals():
        trail = group.ask("ops", leader, "GET", "/v1/audit").json["actions"]
        return {(one["who"], one["object"]) for one in trail if one["action"] == "refused"}

    assert group.ask("stock", group.cluster.follower(), "GET", "/v1/audit").status == 403
    wait_until(lambda: ("stock", "GET /v1/audit") in refusals(), "a follower names the refused certificate")


def test_nobody_else_speaks_for_them(group):
    """Only members say whose request they pass on."""
    forged = {"Concordat-Forwarded": "member; caller=ops"}
    leader = group.cluster.wait_for_leader()
    assert group.ask("shop", leader, "DELETE", "/v1/participants/none", headers=forged).status == 403
    assert group.ask("nobody", leader, "GET", "/v1/transactions", headers=forged).status == 401


def test_a_service_on_the_host_of_a_node_speaks_only_for_itself(group):
    forged = {"Concordat-Forwarded": "member; caller=ops"}
    for node in group.cluster.nodes:
        assert group.ask("neighbour", node, "GET", "/v1/audit", headers=forged).status == 403
        assert group.ask("neighbour", node, "GET", "/v1/inquiry/none").status not in (401, 403)


@pytest.mark.parametrize("role", ["viewer", "operator"])
def test_nodes_whose_certificate_is_in_the_access_file_still_forward(group, tmp_path, role):
    listed = Group(tmp_path, "serverAuth,clientAuth")
    with open(tmp_path / "callers", "a") as access:
        access.write(f"certificate {role} node\n")
    trust(listed.people["ops"])
    try:
        with listed.cluster:
            listed.cluster.start()
            opened = listed.ask("shop", listed.cluster.follower(), "PUT", "/v1/transactions/x", {"mode": "interactive"})
            assert opened.member("caller") == "shop", opened
    finally:
        trust(group.people["ops"])


def test_a_key_belongs_to_its_caller(group):
    """Two services that number their orders alike: the second one is told, and its order is not taken for the first one's."""
    nodes = group.cluster.nodes
    first = group.submit(nodes[0], "web", "order-1")
    assert first.member("outcome") == "committed", first
    again = group.submit(nodes[1], "web", "order-1")
    assert (again.member("xid"), again.member("outcome")) == (first.member("xid"), "committed")
    other = group.submit(nodes[2], "mobile", "order-1")
    assert (other.status, other.member("code")) == (422, "idempotency-key-reused")
    assert first.member("xid") not in other.text
    assert "another caller" in other.member("detail")


@pytest.mark.parametrize(("subject", "names", "seen"), [
    ("Users/CN=ops-1", "DNS:host.example", "ops-1"),
    ("", "URI:spiffe://shop.example/orders,DNS:host.example", "host.example"),
    ("", "URI:spiffe://shop.example/orders", "spiffe://shop.example/orders")])
def test_the_name_of_a_certificate_is_its_most_specific_one(tmp_path, subject, names, seen):
    """The first common name can be a directory's folder, which made all its people one caller."""
    made = Certificates(tmp_path)
    settings = made.settings() | {"api.access_file": tmp_path / "callers"}
    (tmp_path / "callers").write_text("certificate operator Users\n")
    trust(made.issue("person", "clientAuth", names, f"/O=shop{subject and '/CN=' + subject}"))
    try:
        with Cluster(1, tmp_path, settings, scheme="https") as cluster:
            [node] = cluster.nodes
            node.start()
            node.wait_until_ready()
            refused = call("GET", f"{node.url}/v1/caller")
            assert refused.status == 401 and f"'{seen}'" in refused.member("detail")
            wait_until(lambda: f'"certificate":"{seen}"' in node.log_text(), "the log has the name", explain=node.log_tail)
            (tmp_path / "callers").write_text(f"certificate client {seen}\n")
            wait_until(lambda: call("GET", f"{node.url}/v1/caller").member("name") == seen, "the caller is known")
    finally:
        trust(None)


@pytest.mark.parametrize("options", [["--dev"], ["--data", "data"]])
def test_a_node_without_an_access_file_serves_local_names(tmp_path, options):
    """A page whose own name leads to this machine is a stranger to it."""
    port = free_ports(1)[0]
    node = Program("node", [program("concordatd"), *options, "--listen", f"127.0.0.1:{port}"], tmp_path / "log")
    node.start()
    try:
        url = f"http://localhost:{port}"
        node.wait_for_url(f"{url}/readyz")
        refused = call("GET", f"{url}/v1/cluster", headers={"Host": f"evil.example:{port}"})
        assert refused.status == 403 and "evil.example" in refused.member("detail"), refused
        drain = call("POST", f"{url}/v1/node/drain", headers={"Sec-Fetch-Site": "cross-site"})
        assert drain.status == 403 and "another site" in drain.member("detail"), drain
        assert call("GET", f"{url}/readyz").status == 200
    finally:
        node.terminate()
