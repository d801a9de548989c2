"""JSON numbers that a float cannot hold."""

import uuid
from dataclasses import dataclass
from decimal import Decimal
from typing import Any

import pydantic
import pytest
from concordat_sdk import Client
from support import AUTHORIZED, orders_on

LONG = "1.234567890123456789"
PAYLOAD = f'{{"amounts": [{LONG}], "rate": {LONG}, "other": {LONG}, "id": 9007199254740993}}'


@dataclass
class Plain:
    amounts: list[Decimal]
    rate: float
    other: Any
    id: int


class Model(pydantic.BaseModel, strict=True):
    sums: list[Decimal | None] = pydantic.Field(alias="amounts")
    rate: float
    other: Any
    id: int


def assert_exact(value):
    members = list(vars(value).values())
    assert members == [[Decimal(LONG)], float(LONG), float(LONG), 2**53 + 1]
    assert list(map(type, members)) == [list, float, float, int]


@pytest.mark.parametrize("kind", [Plain, Model])
def test_a_payload_keeps_its_digits_until_it_is_confirmed(url, kind):
    service, seen, xid = orders_on(url), [], uuid.uuid4()

    def note(_tx, payload: kind):
        seen.append(payload)

    service.reservation("bank", reserve=note, confirm=note, release=note)
    for operation in ("prepare", "commit"):
        body = f'{{"operation": "{operation}", "epoch": 1, "participant": "bank", "payload": {PAYLOAD}}}'
        assert service.serve("POST", f"/v1/branches/{xid}/0/{operation}", AUTHORIZED, body.encode()).status == 200
    assert len(seen) == 2
    for one in seen:
        assert_exact(one)


def test_a_result_keeps_its_digits(node):
    node.answers = [(200, {"outcome": "committed", "branches": [{"step": "pay", "result": None}]})]
    node.frame = lambda body: (body.replace(b"null", PAYLOAD.encode()), {})
    done = Client([node.url]).submit("x", steps=[])
    assert_exact(done.result_of("pay", Plain))
    assert type(done.results["pay"]["rate"]) is float


def test_a_float_with_17_digits_stays_an_ordinary_float(node):
    node.answers = [(200, {"outcome": "committed", "branches": [{"step": "pay", "result": None}]})]
    node.frame = lambda body: (body.replace(b"null", b"19.989999999999998"), {})
    assert Client([node.url]).submit("x", steps=[]).result_of("pay", Decimal) == Decimal("19.99")
