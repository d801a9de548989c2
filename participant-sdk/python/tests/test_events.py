"""Events, typed payloads, reservations and metrics, as an application uses them."""

import datetime
import enum
import json
import time
import uuid
from dataclasses import dataclass, field
from decimal import Decimal
from types import SimpleNamespace
from typing import Annotated, Literal

import concordat_sdk.prometheus
import prometheus_client
import psycopg
import pydantic
import pytest
import sqlalchemy as sa
from concordat_sdk import Events, Participants, Refused, current_branch
from concordat_sdk._internal.shared import codec
from concordat_sdk.psycopg import PsycopgStore
from concordat_sdk.sqlalchemy import SQLAlchemyStore
from concordat_sdk.testing import Rehearsal
from sqlalchemy.orm import Session
from support import INSERT, ORDER, engine_of, orders_on, rows, send


def test_an_ordinary_transaction_publishes(url, database):
    engine = engine_of(url, poolclass=sa.NullPool)
    events = Events(SQLAlchemyStore(engine))
    with Session(engine) as session, session.begin():
        events.publish(session, "orders", ORDER, key="A-1", type="order.placed")
    with Session(engine) as session:
        events.publish(session, "orders", b"rolled back")
    [(key, kind, payload)] = database.execute("SELECT key, type, payload FROM concordat_outbox")
    assert (key, kind, json.loads(payload)) == (b"A-1", "order.placed", ORDER)


def test_a_key_needs_a_stable_text(url, database):
    engine = engine_of(url, poolclass=sa.NullPool)
    events = Events(SQLAlchemyStore(engine))
    with Session(engine) as session, session.begin():
        for key in (object(), ("A", object()), uuid.uuid4, Decimal(1).sqrt, {"a", "b"}, iter("a")):
            with pytest.raises(ValueError, match="the key of an event has no stable text"):
                events.publish(session, "orders", ORDER, key=key)
        for key in (17, ("A", 1), Colour.RED, "<job at 0x1f>"):
            events.publish(session, "orders", ORDER, key=key)
    keys = {key for (key,) in database.execute("SELECT key FROM concordat_outbox")}
    assert keys == {b"17", b"('A', 1)", b"Colour.RED", b"<job at 0x1f>"}


def test_a_function_publishes_with_its_commit(url, database):
    service = Participants(SQLAlchemyStore(engine_of(url, poolclass=sa.NullPool)))

    @service.on("orders")
    def place(_session, order):
        current_branch().publish("orders", order, key=order["order"], type="order.placed")

    with Rehearsal(service) as orders:
        orders.prepare("orders", ORDER).abort()
        orders.prepare("orders", ORDER).commit()
    assert database.execute("SELECT key, type FROM concordat_outbox").fetchall() == [(b"A-1", "order.placed")]


def test_records_of_the_usual_clients_are_the_same(url, database):
    events, now = Events(SQLAlchemyStore(engine_of(url, poolclass=sa.NullPool))), int(time.time() * 1000)
    members = {
        "topic": "orders",
        "partition": 0,
        "offset": 7,
        "headers": [("id", b"e-1"), ("raw", b"\xff"), ("no", None)],
    }
    of_kafka_python = SimpleNamespace(**members, timestamp=now, timestamp_type=0)
    as_methods = members | {"offset": 8, "timestamp": (1, now)}
    of_confluent = SimpleNamespace(**{name: lambda value=value: value for name, value in as_methods.items()})
    with pytest.raises(ZeroDivisionError):
        events.once("shipping", of_confluent, lambda *_: 1 / 0)

    def ship(session, record):
        session.execute(sa.text(INSERT.format(**ORDER)))

    for record in (of_kafka_python, of_confluent):
        events.once("shipping", record, ship)
    assert rows(database) == [("A-1", 1)]
    for result in ("failed", "handled", "duplicate"):
        assert f'concordat_inbox_records_total{{consumer="shipping",result="{result}"}} 1\n' in events.metrics()


class Colour(enum.Enum):
    RED = "red"


class Customer(pydantic.BaseModel, strict=True):
    since: datetime.date = pydantic.Field(alias="customerSince")


@dataclass
class Line:
    price: Decimal
    colour: Colour | None = None
    unit: Literal["kg", "m"] = "kg"


@dataclass
class Basket:
    id: uuid.UUID
    at: datetime.datetime
    lines: list[Line]
    customer: Customer
    sizes: dict[int, tuple[float, bool]] = field(default_factory=dict)


BASKET = Basket(
    uuid.uuid4(),
    datetime.datetime(2026, 12, 24, tzinfo=datetime.UTC),
    [Line(Decimal("0.12345678901234567890"), Colour.RED), Line(Decimal(1))],
    Customer(customerSince=datetime.date(2020, 1, 1)),
    {3: (1.5, True)},
)


def test_payloads_and_results_keep_their_types(url):
    service, seen = Participants(PsycopgStore(lambda: psycopg.connect(url))), []

    @service.on("baskets")
    def keep(_connection: OnlyForTypeCheckers, basket: Basket) -> Customer:  # noqa: F821
        return basket.customer

    @service.undo("baskets")
    def drop(_connection: "OnlyForTypeCheckers", basket: "Basket", customer: Customer) -> None:  # noqa: F821, UP037
        seen.extend([basket, customer])

    Rehearsal(service).step("baskets", BASKET).undo()
    assert seen == [BASKET, BASKET.customer]
    with pytest.raises(Refused, match=r"^invalid payload.id: is missing$"):
        Rehearsal(service).step("baskets", {})


type Tree[Leaf] = list[Tree[Leaf]] | Leaf
type Lines = Tree[Line]
type Json = dict[str, Json] | list[Json] | str
type Noted = Annotated[list[list[Line]], "a note"]
type Id = int
type Unknown = OnlyForTypeCheckers  # noqa: F821


@pytest.mark.parametrize(
    ("kind", "expected"),
    [
        (Lines, [[Line(Decimal(1))]]),
        (Noted, [[Line(Decimal(1))]]),
        (Json, [[{"price": 1}]]),
        (Unknown, [[{"price": 1}]]),
    ],
)
def test_a_type_statement_names_the_payload(url, kind, expected):
    service, seen = Participants(PsycopgStore(lambda: psycopg.connect(url))), []

    @service.on("lines")
    def keep(_connection, lines: kind) -> None:
        seen.append(lines)

    Rehearsal(service).step("lines", [[{"price": 1}]])
    assert seen == [expected]


def test_a_type_statement_names_the_keys():
    assert codec.decode({"1": {"price": 2}}, dict[Id, Line], "payload") == {1: Line(Decimal(2))}


@pytest.mark.parametrize(
    ("members", "member"),
    [
        ({"id": "secret"}, "id"),
        ({"at": 7}, "at"),
        ({"lines": [{"price": "NaN"}]}, "lines.0.price"),
        ({"lines": [{"price": 1, "colour": "secret"}]}, "lines.0.colour"),
        ({"lines": [{"price": 1, "unit": "secret"}]}, "lines.0.unit"),
        ({"customer": {"customerSince": "secret"}}, "customer.customerSince"),
        ({"sizes": {"3": [1, 1]}}, "sizes.*.1"),
    ],
)
def test_a_wrong_value_is_named_and_not_quoted(members, member):
    with pytest.raises(ValueError) as error:
        codec.decode(json.loads(codec.encode(BASKET)) | members, Basket, "payload")
    assert str(error.value).startswith(f"payload.{member}: ") and "secret" not in str(error.value)


def test_a_reservation_is_rehearsed(url):
    service, calls = Participants(PsycopgStore(lambda: psycopg.connect(url))), []

    def note(name):
        def function(_connection, line: Line):
            calls.append((name, current_branch().header("X-Tenant"), line.price))

        return function

    authorise, capture, cancel = map(note, ("authorise", "capture", "cancel"))
    service.reservation("payments", reserve=authorise, confirm=capture, release=cancel, release_when_begun=True)
    with Rehearsal(service) as payments:
        payments.prepare("payments", Line(Decimal("1.10")), headers={"X-Tenant": "north"})
    assert calls == [(name, "north", Decimal("1.10")) for name in ("authorise", "cancel")]


def test_prometheus_client_has_the_metrics(url):
    service = orders_on(url)
    send(service, "prepare")  # refused, because there is no table
    concordat_sdk.prometheus.register(service)
    concordat_sdk.prometheus.register(service)
    send(service, "prepare")
    assert prometheus_client.REGISTRY.get_sample_value("concordat_branch_votes_total", {"vote": "no"}) == 2
    assert prometheus_client.REGISTRY.get_sample_value("concordat_branches_in_doubt") == 0
