"""The examples of HTTP in docs/reference, against a node and a scripted participant."""

import json
from collections.abc import Iterator
from typing import Any

import manual
import pytest
from fake_participant import Behaviour, FakeParticipant, answer
from stack import Cluster, call, register_participant, wait_until

API, CONTRACT = "docs/reference/api.md", "docs/reference/contract.md"
PATIENCE = 120


class Exchange:
    """A request, an empty line, and the answer. "..." stands for further members."""

    def __init__(self, page: str, words: str) -> None:
        request, self.answer = manual.block(page, words).replace(", ...}", "}").split("\n\n")
        head, brace, body = request.partition("{")
        first, *headers = head.splitlines()
        self.method, self.path = first.split()
        self.headers = dict(line.split(": ") for line in headers)
        self.body = json.loads(brace + body) if brace else None

    def check(self, url: str, **headers: str) -> None:
        got = call(self.method, url + self.path, self.body, PATIENCE, self.headers | headers)
        status, members = self.answer.split(maxsplit=1)
        assert got.status == int(status) and json.loads(members).items() <= got.json.items(), got.text


def scripted(line: str) -> Behaviour:
    status, body = line.split(maxsplit=1)
    return answer(int(status), raw=body.encode())


def form_of(value: Any) -> Any:
    """Returns the names and types of a JSON value."""
    if isinstance(value, dict):
        return {name: form_of(member) for name, member in value.items()}
    return [form_of(value[0])] if isinstance(value, list) else type(value)


@pytest.fixture(scope="module")
def inventory() -> Iterator[FakeParticipant]:
    with FakeParticipant() as service:
        yield service


@pytest.fixture(scope="module")
def url(inventory: FakeParticipant, tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    with FakeParticipant() as orders, Cluster(1, tmp_path_factory.mktemp("reference")) as cluster:
        [node] = cluster.nodes
        node.command += ["--member", node.members[0]]  # a node tells its URL only if it is a named member
        node.command += ["--peer-listen", node.members[0].split(",")[1]]
        cluster.start()
        register_participant(cluster, "orders", orders.url)
        register_participant(cluster, "inventory", inventory.url)
        yield node.url


def test_submission_prepare_and_inquiry(url: str, inventory: FakeParticipant) -> None:
    prepare = Exchange(CONTRACT, "POST /v1/branches/transfer-17/1/prepare")
    inventory.script("prepare", scripted(prepare.answer))
    Exchange(API, "PUT /v1/transactions/transfer-17").check(url)

    sent = inventory.of("transfer-17", "prepare")[0]
    assert prepare.path == f"/v1/branches/{sent.xid}/{sent.branch}/{sent.operation}"
    assert {name.lower() for name in prepare.headers} <= {name.lower() for name in sent.headers}
    for name in prepare.body.keys() - {"payload"}:
        assert form_of(sent.body[name]) == form_of(prepare.body[name]), name

    Exchange(CONTRACT, "GET /v1/inquiry/transfer-17").check(url)


def test_answers_to_steps(url: str, inventory: FakeParticipant) -> None:
    def run(xid: str, line: str) -> Any:
        inventory.script("commit-one-phase", scripted(line))
        step = {"name": "book", "participant": "inventory", "payload": {}, "compensation": None}
        saga = {"protocol": "saga", "steps": [step]}
        path = f"{url}/v1/transactions/{xid}"
        return wait_until(lambda: (got := call("PUT", path, saga, PATIENCE)).status == 200 and got, "it is decided")

    done, refused = manual.block(CONTRACT, '"result": {"booking"').splitlines()
    booked, sold_out = run("booked", done), run("sold-out", refused)
    assert booked.json["outcome"] == "committed" and '"H-9"' in booked.text
    assert (sold_out.json["outcome"], sold_out.json["detail"]) == ("aborted", "inventory: sold out")
