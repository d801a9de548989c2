"""A node reads an order on a connection that was used before, and dies without an answer. The order may commit."""

import contextlib

from checks import concordat
from postgres import UNSYNCED, PostgresCluster
from secret_files import TESTER, file_for
from stack import Program, call, free_ports, program
from stub import Stub

REFUSAL = 403, {"status": 403, "code": "forbidden", "title": "Forbidden", "effect": "none", "retryable": False}


def scripted(*answers):
    left = list(answers)
    return Stub(lambda *_: left.pop(0) if left else REFUSAL, keep_alive=True)


def test_a_refusal_of_the_repetition_leaves_the_outcome_unknown(tmp_path):
    address = f"127.0.0.1:{free_ports(1)[0]}"
    with contextlib.ExitStack() as stack:
        node = stack.enter_context(scripted(REFUSAL, (0, {})))
        postgres = stack.enter_context(PostgresCluster(settings=UNSYNCED))
        options = ["--listen", address, "--database", postgres.url("postgres"), "--coordinator", node.url]
        options += ["--no-register", "--secret-file", file_for(TESTER)]
        service = Program("order", [program("order-service"), *options], tmp_path / "order.log")
        service.start()
        stack.callback(service.kill)
        service.wait_for_url(f"http://{address}/readyz")
        order = {"customer": "ada", "sku": "lamp", "quantity": 1, "amount": 1}
        outcomes = [call("POST", f"http://{address}/orders", order).member("outcome") for _ in range(2)]
    assert outcomes == ["none", "unknown"]


def test_the_command_line_says_so_too():
    with scripted((200, {"roles": []}), (0, {})) as node:
        assert concordat([node.url], "participant", "set", "stock", "--url", node.url).returncode == 6
