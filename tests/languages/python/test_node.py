"""The snippets of the manual that need real nodes. tests/scenes has the behaviour of DevNode."""

import json

import pytest
from concordat_sdk import Aborted
from concordat_sdk.http_calls import request
from concordat_sdk.testing import DevNode
from support import Node


def test_a_node_lives_for_the_block() -> None:
    with DevNode() as node:
        assert node.client.status("order-17") is None
    node.stop()
    assert '"stopped"' in node.log()


def test_a_prepare_names_the_port_that_the_system_has_chosen() -> None:
    with DevNode() as node, Node() as orders:
        orders.answers = [(200, {"status": 200, "vote": "no", "reason": "sold out"})]
        request("PUT", f"{node.url}/v1/participants/orders", {}, json.dumps({"base_url": orders.url}))
        with pytest.raises(Aborted):
            node.client.submit("order-17", branches=[{"participant": "orders", "payload": {}}] * 2)
    assert orders.requests[0].body["coordinators"] == [node.url]
