"""The snippets of the manual that need real nodes. tests/scenes has the behaviour of groups and of DevNode."""

import json
import os

import pytest
from concordat_sdk import Aborted, Group, Groups
from concordat_sdk._internal.shared.http_calls import request
from concordat_sdk.options import Settings
from concordat_sdk.testing import DevNode
from support import SOURCE, Node

pytestmark = pytest.mark.usefixtures("concordatd")


def test_a_node_lives_for_the_block() -> None:
    with DevNode() as node:
        assert node.client.status("order-17") is None
    node.stop()
    assert '"stopped"' in node.log()


def test_the_wheel_is_found_without_the_path(tmp_path, monkeypatch) -> None:
    (tmp_path / "concordatd").symlink_to(os.environ["CONCORDATD"])
    monkeypatch.delenv("CONCORDATD")
    monkeypatch.setenv("PATH", str(tmp_path / "empty"))
    monkeypatch.setattr("sysconfig.get_path", {"scripts": str(tmp_path)}.get)
    with DevNode() as node:
        assert node.client.status("order-17") is None


def test_a_prepare_names_the_port_that_the_system_has_chosen() -> None:
    with DevNode() as node, Node() as orders:
        orders.answers = [(200, {"status": 200, "vote": "no", "reason": "sold out"})]
        request("PUT", f"{node.url}/v1/participants/orders", {}, json.dumps({"base_url": orders.url}))
        with pytest.raises(Aborted):
            node.client.submit("order-17", branches=[{"participant": "orders", "payload": {}}] * 2)
    assert orders.requests[0].body["coordinators"] == [node.url]


def test_the_guide_to_groups() -> None:
    page = (SOURCE / "docs/guides/groups.md").read_text(encoding="utf-8")
    with DevNode() as a, DevNode() as b, Node() as orders:
        orders.answers = [(200, {"status": 200, "outcome": "committed"})]
        for node in a, b:
            request("PUT", f"{node.url}/v1/participants/orders", {}, json.dumps({"base_url": orders.url}))
        names = {"Group": Group, "Groups": Groups, "nodes_of_a": [a.url], "nodes_of_b": [b.url]}
        names |= {"branches": [{"participant": "orders", "payload": {}}], "book_trip": lambda _: None}
        exec(page.partition("```python\n")[2].partition("```")[0], names)  # noqa: S102
        for xid in "order-17", "trip-4":
            client, placed = names["groups"].find(xid)
            assert client.status(placed).outcome == "committed"


@pytest.mark.parametrize("key", [0, object()], ids=["number", "object"])
def test_a_key_must_be_text(key) -> None:
    groups = Groups([Group("a", ["http://127.0.0.1:1"])])
    for call in groups.route, groups.find:
        with pytest.raises(TypeError, match="must be a str"):
            call("order-17", key=key)


def test_a_service_takes_either_coordinators_or_groups() -> None:
    with pytest.raises(ValueError, match="not both"):
        Settings(coordinators=["http://127.0.0.1:1"], groups=[Group("a", ["http://127.0.0.1:1"])])
