"""What generated clients talk to: a real node with a fake participant, as it is and as a later version may be."""

import pytest
from fake_participant import FakeParticipant
from later_version import LaterVersion
from ports import free_ports
from stack import Program, call, program


@pytest.fixture(scope="session")
def node(tmp_path_factory):
    """The URL of a node that knows the participant "shop"."""
    [port] = free_ports(1)
    url = f"http://127.0.0.1:{port}"
    process = Program("node", [program("concordatd"), "--dev", "--listen", f"127.0.0.1:{port}"], tmp_path_factory.mktemp("node") / "log")
    with FakeParticipant() as shop:
        process.start()
        try:
            process.wait_for_url(f"{url}/readyz")
            registered = call("PUT", f"{url}/v1/participants/shop", {"base_url": shop.url})
            assert registered.status in (200, 201), registered.text
            yield url
        finally:
            process.terminate()


@pytest.fixture(scope="session")
def later_node(node):
    with LaterVersion(node) as later:
        yield later.url
