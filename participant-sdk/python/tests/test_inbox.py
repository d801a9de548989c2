"""publish(), once() and the transactions of a consumer, on every store."""

import asyncio
import contextlib
import json
import re
import time
import uuid
from types import SimpleNamespace
from unittest import mock

import pytest
import scene_stores
import sqlalchemy as sa
from concordat_sdk import (
    Aborted,
    AsyncEvents,
    Events,
    NotBegun,
    OutcomeUnknown,
    Participants,
    Payload,
    Refused,
    TryLater,
    UnknownRecord,
    current_branch,
)
from concordat_sdk._internal.events import checks
from concordat_sdk._internal.events.consumer_state import ConsumerState
from concordat_sdk._internal.events.cursor import Cursor, _is_outage
from concordat_sdk._internal.shared import doubts
from concordat_sdk._internal.shared.concurrency import run
from concordat_sdk._internal.shared.http_calls import request
from concordat_sdk.kafka import _Partition
from concordat_sdk.sqlalchemy import SQLAlchemyStore
from concordat_sdk.store import resolved
from concordat_sdk.testing import DevNode, Rehearsal
from confluent_kafka import Message
from django.db import connections
from mysql_server import MysqlServer
from postgres import UNSYNCED, PostgresCluster
from support import SOURCE, Node, orders_on
from test_frameworks import django_store

VECTORS = json.loads((SOURCE / "participant-sdk/contract/event-vectors.json").read_text(encoding="utf-8"))
ON_BOTH = ["sqlalchemy", "sqlalchemy-async", "django-unpooled"]
STORES = ["psycopg", "asyncpg", *ON_BOTH, *(f"{name}-mariadb" for name in ("pymysql", *ON_BOTH))]
pytestmark = pytest.mark.filterwarnings("ignore:Model .* was already registered")  # each test makes its application
on_both_servers = pytest.mark.parametrize("shop", ["sqlalchemy", "sqlalchemy-mariadb"], indirect=True)


@pytest.fixture(scope="module")
def servers(url, concordatd):
    with PostgresCluster(settings=UNSYNCED) as postgres, MysqlServer("mariadb", "--max-allowed-packet=4M") as mariadb:
        for server in (postgres, mariadb):
            server.create_database("shop")
            server.execute("shop", "CREATE TABLE item (id varchar(100) PRIMARY KEY)")
        postgres.execute("shop", (SOURCE / "migrations/participant.sql").read_text())
        mariadb.apply_schema("shop")
        by_store = {name: mariadb if name.endswith("mariadb") else postgres for name in STORES}
        django_store(url)  # a process has only one set of settings
        more = scene_stores.django_databases({name: {"database": one.url("shop")} for name, one in by_store.items()})
        with mock.patch.dict(connections.settings, connections.configure_settings(more) | connections.settings):
            yield by_store
            connections.close_all()


class Shop:
    """Gives blocking and asynchronous stores one blocking interface."""

    def __init__(self, name, server, runner):
        kind = scene_stores.APPLICATIONS[scene_stores.kind_of(name)]
        self.server, self.is_mysql, self.consumer = server, name.endswith("mariadb"), uuid.uuid4().hex
        self.wait = lambda value: (runner.run if kind.is_async else run)(resolved(value))
        self.app = kind(name, server.url("shop"))
        self.wait(getattr(self.app, "pool", None))
        self.events = (AsyncEvents if kind.is_async else Events)(self.app.store)
        self.sql("DELETE FROM item")
        checks.warned.clear()
        doubts.logged.clear()

    def close(self):
        if hasattr(self.app, "pool"):
            self.wait(self.app.pool.close())
        if hasattr(self.app, "engine"):
            self.wait(self.app.engine.dispose())

    def sql(self, text):
        return self.server.execute("shop", text)

    def effect(self, *statements, swallows=False):
        async def send(tx):
            for text in statements:
                with contextlib.suppress(Exception if swallows else ()):
                    await resolved(self.app.sql(tx, text))

        return lambda tx, _: send(tx)

    def once(self, record, *statements, events=None, swallows=False):
        return self.wait(
            (events or self.events).once(self.consumer, record, self.effect(*statements, swallows=swallows))
        )

    def publish(self, *arguments, events=None, **options):
        """Returns the id, the key and the payload in the outbox."""

        async def write():
            async with self.events._store.transaction() as tx:
                return await resolved((events or self.events).publish(tx, *arguments, **options))

        return self.stored(self.wait(write()))

    def stored(self, event):
        key = "event_key" if self.is_mysql else "key"
        return event, *self.sql(f"SELECT {key}, payload FROM concordat_outbox WHERE event_id = '{event}'")[0]

    def failure(self, state, number):
        return (
            f"SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = {number}"
            if self.is_mysql
            else f"DO $$ BEGIN RAISE SQLSTATE '{state}'; END $$"
        )


@pytest.fixture(params=STORES)
def shop(request, servers):
    with asyncio.Runner() as runner, contextlib.closing(Shop(request.param, servers[request.param], runner)) as made:
        yield made


def record_at(offset, **members):
    return {"topic": "order", "partition": 0, "offset": offset, "time_ms": 1766476800000} | members


def insert(item):
    return f"INSERT INTO item VALUES ('{item}')"


def test_the_vectors_of_publish(shop):
    for case in VECTORS["publish"]:
        shop.sql("DELETE FROM concordat_outbox")
        times, key = case.get("repeat", 1), bytes.fromhex(case["key"]) if "key" in case else None
        values = [bytes.fromhex(case["hex"])] if "hex" in case else [case["value"]] if "value" in case else []
        form = str if case["form"] == "bare" else getattr(Payload, case["form"])
        payload = form(*(one * times if times > 1 else one for one in values))
        with pytest.raises(ValueError) if case.get("refused") else contextlib.nullcontext():
            found = shop.publish(
                case.get("topic", "order"), payload, key=key, id=case.get("id"), headers=case.get("headers", {"a": "ü"})
            )
        if not case.get("refused"):
            sent = None if case["sent"] is None else bytes.fromhex(case["sent"]) * times
            assert found == (case.get("returned", found[0]), key, sent), case["name"]


def test_the_vectors_of_once(shop):
    for case in VECTORS["once"]:
        shop.consumer = uuid.uuid4().hex
        records = [
            record_at(**one) | {"headers": [(name, bytes.fromhex(value)) for name, value in one["headers"]]}
            for one in case["records"]
        ]
        assert list(map(shop.once, records)) == case["applied"], case["name"]


@on_both_servers
def test_bare_values_are_sent_and_flawed_events_refused(shop):
    for value, sent in ((None, b"null"), ("a", b'"a"'), ({"ü": 1}, b'{"\\u00fc": 1}'), (b"\xff\0", b"\xff\0")):
        assert shop.publish("order", value, key=7)[1:] == (b"7", sent)
    with pytest.raises(ValueError, match="reserved header id"):
        shop.publish("order", "a", headers={"id": "7"})
    with pytest.raises(ValueError, match="max_payload_bytes"):
        shop.publish("order", b"a" * 900_001)
    shop.publish("order", Payload.bytes(b"a" * 1_000_001), events=Events(shop.app.store, max_payload_bytes=1_000_001))


@on_both_servers
def test_a_branch_publishes_a_tombstone(shop):
    service, event = Participants(shop.app.store, prepared_transactions=False), uuid.uuid4()
    service.on("orders")(lambda _tx, _: current_branch().publish("order", Payload.tombstone(), key=b"\xff", id=event))
    Rehearsal(service).step("orders", None)
    assert shop.stored(event) == (event, b"\xff", None)


@on_both_servers
def test_autocommit_is_refused(shop, caplog):
    engine = sa.create_engine(shop.app.engine.url, isolation_level="AUTOCOMMIT", poolclass=sa.NullPool)
    store = SQLAlchemyStore(engine)
    for one in (store, SimpleNamespace(transaction=store.transaction, query=store.query, is_mysql=store.is_mysql)):
        with pytest.raises(ValueError, match="autocommit"):
            shop.once(record_at(0), insert("a"), events=Events(one))
    assert shop.once(record_at(0), insert("a"))
    with engine.connect() as connection:
        with pytest.raises(ValueError, match="autocommit"):
            Events(store).publish(connection, "order", 1)
        assert "autocommit" in caplog.text
        connection.exec_driver_sql("BEGIN")
        Events(store).publish(connection, "order", Payload.json(1))


@pytest.mark.parametrize(
    "shop", ["psycopg", "pymysql-mariadb", "django-unpooled", "django-unpooled-mariadb"], indirect=True
)
def test_a_caught_error_leaves_nothing_in_the_callers_transaction(shop):
    store = shop.app.store
    with store.transaction() as outer:
        if not hasattr(store, "has_outer_transaction"):
            store.transaction, store.has_outer_transaction = lambda: contextlib.nullcontext(outer), lambda: True
        with pytest.raises(Exception, match=r"(?i)duplicate"):
            shop.once(record_at(0), insert("a"), insert("a"))
        assert shop.events.once(shop.consumer, record_at(0), lambda *_: shop.once(record_at(1), insert("b")))
    assert shop.sql("SELECT id FROM item") == [("b",)]


@pytest.mark.parametrize("shop", STORES[:5], indirect=True)
def test_a_swallowed_error_is_no_success(shop):
    with pytest.raises(Exception, match="aborted"):
        shop.once(record_at(0), insert("a"), insert("a"), swallows=True)
    assert shop.once(record_at(0), insert("a"))


@on_both_servers
def test_an_unknown_record_is_reported(shop, caplog):
    columns = f"consumer, topic, {'part' if shop.is_mysql else 'partition'}, next_offset, newest_ms, updated_at"
    shop.sql(f"INSERT INTO concordat_inbox_position ({columns}) VALUES ('{shop.consumer}', 'order', 0, 9, 0, now())")
    for offset in (3, 4):
        with pytest.raises(UnknownRecord, match=rf"offset {offset} of order\[0\].*concordat inbox settle"):
            shop.once(record_at(offset))
    assert caplog.text.count("concordat inbox settle") == 1
    assert 'result="unknown"} 2' in shop.events.metrics()


@on_both_servers
def test_old_privileges_are_refused_until_the_grant(shop):
    if shop.is_mysql:
        shop.server.create_user("modest", "EXECUTE")
    else:
        shop.sql("CREATE ROLE modest LOGIN")
    for table in ("concordat_inbox", "concordat_inbox_position"):
        shop.sql(f"GRANT ALL ON {table} TO modest")
    engine = sa.create_engine(shop.app.engine.url.set(username="modest"))
    record = record_at(0, time_ms=int(time.time() * 1000), headers={"id": b"\xff\0"})
    events = Events(SQLAlchemyStore(engine))
    with pytest.raises(RuntimeError, match=r"older than version 0\.9\.0"):
        events.once(shop.consumer, record, lambda *_: pytest.fail("the effect has run"))
    shop.sql(f"GRANT ALL ON {'shop.*' if shop.is_mysql else 'ALL TABLES IN SCHEMA public'} TO modest")

    def is_handled():
        with contextlib.suppress(RuntimeError):  # a pooled session of MySQL fails once more
            return shop.once(record, events=events)

    assert is_handled() or is_handled()
    assert not shop.once(record, events=events)
    engine.dispose()


def start_cursor(shop, id_of=None, first=0):
    state = ConsumerState(shop.events._inbox, shop.consumer, 1, id_of)
    cursor = Cursor(state, "order", 0)
    shop.wait(cursor.locate(0, None, (first, 9)))
    return cursor, state


def message_at(offset, **members):
    return Message(topic="order", partition=0, offset=offset, timestamp=(2, int(time.time() * 1000)), **members)


def test_only_failures_of_the_record_count_as_attempts(shop):
    cursor, _ = start_cursor(shop)

    def take(handler, value=b"\xff"):
        members = record_at(cursor.offset, timestamp=(1, 1), key=None, value=value, headers=None)
        message = SimpleNamespace(**{name: lambda one=one: one for name, one in members.items()})
        with contextlib.suppress(Exception):
            shop.wait(cursor.take([message], handler))
        shop.wait(cursor.locate(cursor.offset, cursor.checkpoint))
        return cursor.offset

    def session():
        return shop.wait(
            shop.app.store.query(f"SELECT {'CONNECTION_ID()' if shop.is_mysql else 'pg_backend_pid()'}", (), None)
        )

    def fail(*_):
        raise ConnectionRefusedError("deadlock detected")

    before = session()
    assert take(shop.effect(shop.failure("25006", 1290))) == 0
    if not hasattr(shop.app, "pool"):  # these pools may have several connections
        assert session() != before
    assert [take(mock.Mock(side_effect=kind("xid"))) for kind in (NotBegun, OutcomeUnknown)] == [0, 0]
    kill = "KILL CONNECTION_ID()" if shop.is_mysql else "SELECT pg_terminate_backend(pg_backend_pid())"
    outages = [shop.failure("40P01", 1213), shop.failure("53100", 1114), kill]
    assert [take(shop.effect(text)) for text in (*outages, insert("a"))] == [0, 0, 0, 1]
    deferred = "CREATE TEMP TABLE t (n int UNIQUE INITIALLY DEFERRED)", "INSERT INTO t VALUES (1), (1)"
    poison = shop.effect(insert("a")) if shop.is_mysql else shop.effect(*deferred)
    assert [take(fail), take(fail), take(poison), take(poison, b"a" * 9_000_000)] == [1, 2, 2, 3]
    parked = f"SELECT record_offset, payload FROM concordat_inbox_parked WHERE consumer = '{shop.consumer}' ORDER BY 1"
    assert shop.sql(parked) == [(1, b"\xff"), (2, None)]
    assert shop.sql(f"SELECT record_offset FROM concordat_inbox_retry WHERE consumer = '{shop.consumer}'") == [(1,)]
    assert [take(mock.Mock(side_effect=NotBegun("no valid xid"))) for _ in range(2)] == [3, 4]


def take_batch(shop, cursor, ids, *, after_y=(), swallows=False):
    """Each letter is the id of a record, and the item that its handler inserts."""

    def handler(tx, message):
        item = message.value().decode()
        return shop.effect(insert(item), *(after_y if item == "y" else ()), swallows=swallows)(tx, message)

    numbered = enumerate(map(str.encode, ids), cursor.offset)
    shop.wait(
        cursor.take([message_at(at, value=one, headers=[("id", b"\xff" + one)]) for at, one in numbered], handler)
    )


def test_a_batch_skips_duplicates_and_fails_as_a_whole(shop):
    cursor, _ = start_cursor(shop)
    take_batch(shop, cursor, "aabac")
    take_batch(shop, cursor, "bcdd")
    assert shop.sql(
        f"SELECT next_offset, skipped FROM concordat_inbox_position WHERE consumer = '{shop.consumer}'"
    ) == [(9, 5)]

    failures = [(insert("a"), False), ("ROLLBACK", True)]
    for text, swallows in failures if shop.is_mysql else [*failures, (insert("a"), True), ("COMMIT", False)]:
        with pytest.raises(Exception, match=r"(?i)duplicate|transaction|commit|concordat_batch"):
            take_batch(shop, cursor, "xyz", after_y=[text], swallows=swallows)
        assert (cursor.offset, cursor.single_until, len(shop.sql("SELECT id FROM item"))) == (9, 11, 4)
    for one in "xyz":  # one attempt would have parked the first
        take_batch(shop, cursor, one)
    assert shop.sql("SELECT id FROM item ORDER BY id") == [(one,) for one in "abcdxyz"]
    assert dict(re.findall(r'result="(\w+)"} ([1-9])', shop.events.metrics())) == {"handled": "7", "duplicate": "5"}


@pytest.mark.parametrize("shop", ["sqlalchemy"], indirect=True)
def test_a_session_is_flushed_between_the_handlers_of_a_batch(shop):
    (cursor, _), flushes = start_cursor(shop), []

    def handler(session, _):
        flushes.append(session.flush.call_count if flushes else 0)
        session.flush = mock.Mock(wraps=session.flush)

    shop.wait(cursor.take([message_at(0), message_at(1)], handler))
    assert flushes[1] > 0


@on_both_servers
def test_the_vectors_of_failures(shop):
    cursor, _ = start_cursor(shop)
    errors = {"TryLater": TryLater(), "OutcomeUnknown": OutcomeUnknown("xid"), "Refused": Refused("no")}
    for offset, case in enumerate(VECTORS["failures"]):
        sql, repaired = case.get("mysql" if shop.is_mysql else "postgresql"), mock.Mock(return_value=None)
        failing = shop.effect(sql) if sql else mock.Mock(side_effect=errors[case["thrown"]])
        with contextlib.suppress(Exception):
            shop.wait(cursor.take([message_at(offset)], failing))
        assert cursor.offset == offset
        shop.wait(cursor.take([message_at(offset)], repaired))
        assert repaired.called == case["waits"], case


@pytest.mark.parametrize("shop", ["psycopg"], indirect=True)
def test_a_record_waits_for_a_paused_participant(shop):
    cursor, _ = start_cursor(shop)
    with DevNode() as node, Node() as orders:

        def submit(*_):
            node.client.submit("order-17", branches=[{"participant": "orders", "payload": {}}])

        def join():
            service = orders_on(shop.server.url("shop"), name="orders", coordinators=[node.url])
            with service.recovering(), service.transaction() as connection:
                connection.execute(insert("a"))

        orders.answers = [(200, {"status": 200, "outcome": "committed"})]
        registration = f"{node.url}/v1/participants/orders"
        request("PUT", registration, {}, json.dumps({"base_url": orders.url}))
        request("POST", f"{registration}/pause", {}, "{}")
        with pytest.raises(Aborted) as joined:
            join()
        for kind, handler in (NotBegun, submit), (Aborted, mock.Mock(side_effect=joined.value)):
            with pytest.raises(kind, match="paused"):
                shop.wait(cursor.take([message_at(0)], handler))
        request("POST", f"{registration}/resume", {}, "{}")
        shop.wait(cursor.take([message_at(0)], submit))
        assert node.client.status("order-17").outcome == "committed"


@pytest.mark.parametrize("shop", ["psycopg"], indirect=True)
def test_a_rejected_joined_step_counts_as_an_attempt(shop):
    with DevNode() as node:
        service = orders_on(shop.server.url("shop"), name="unregistered", coordinators=[node.url])
        with service.recovering(), pytest.raises(Aborted, match="not taken") as joined, service.transaction() as tx:
            tx.execute(insert("a"))
    assert not _is_outage(joined.value)


def test_a_parked_record_is_applied_from_its_row(shop):
    cursor, state = start_cursor(shop, first=3)
    message = message_at(3, value=b"", headers=[("a", None), ("a", b""), ("ü", b"\xff\0")])
    handler = mock.Mock(side_effect=[KeyError(), KeyError(), None])
    with pytest.raises(KeyError):
        shop.wait(cursor.take([message], handler))
    shop.wait(cursor.take([message], handler))
    assert shop.wait(cursor.store_error(OSError("a fetch has failed")))
    shop.sql("UPDATE concordat_inbox_state SET failing_since = '2020-01-01' WHERE error_offset = 4")
    shop.wait(state.maintain())
    gauges = dict(re.findall(r'concordat_inbox_(\w+){consumer="\w+"} (\d+)', shop.events.metrics()))
    assert (gauges["parked_records"], gauges["lost_offsets"], int(gauges["blocked_seconds"]) > 0) == ("1", "3", True)

    for calls in (2, 3):
        shop.sql("UPDATE concordat_inbox_retry SET is_requested = true")
        shop.wait(cursor.locate(cursor.offset, cursor.checkpoint))
        while cursor.has_retries:
            shop.wait(cursor.retry(_Partition("order", 0, cursor).rebuild, handler))
        assert (handler.call_count, cursor.offset) == (calls, 4)
    for name in ("topic", "partition", "offset", "timestamp", "key", "value", "headers", "error"):
        assert getattr(handler.call_args.args[1], name)() == getattr(message, name)()
    assert not shop.sql(f"SELECT 1 FROM concordat_inbox_parked WHERE consumer = '{shop.consumer}'")


@on_both_servers
def test_a_consumer_can_choose_its_ids(shop, caplog):
    for id_of, applied in ((None, b"a"), (Message.value, b"abc"), (lambda _: None, b"aabc")):
        shop.consumer = uuid.uuid4().hex
        (cursor, _), handler = start_cursor(shop, id_of), mock.Mock()
        for value in (b"a", b"a", b"b", b"c"):
            message = message_at(cursor.offset, value=value, headers=[("id", b"7"), ("ce_id", b"7")])
            shop.wait(cursor.take([message], handler))
        assert b"".join(call.args[1].value() for call in handler.call_args_list) == applied
    assert re.findall(r"id_conflicts_total{.*} (\d+)", shop.events.metrics()) == ["2"]
    assert caplog.text.count("id_of") == 1


@on_both_servers
def test_an_address_is_no_id(shop):
    """Python reuses addresses, so different records would count as duplicates."""
    (cursor, _), handler = start_cursor(shop, lambda message: message.value), mock.Mock()
    with pytest.raises(ValueError, match="the result of id_of has no stable text"):
        shop.wait(cursor.take([message_at(cursor.offset, value=b"a")], handler))
    handler.assert_not_called()


@pytest.mark.parametrize("shop", ["django-unpooled", "django-unpooled-mariadb"], indirect=True)
def test_once_lets_old_ids_expire_outside_the_callers_transaction(shop, request):
    shop.sql("INSERT INTO concordat_inbox_retention (id, days) VALUES (1, 8)")
    request.addfinalizer(lambda: shop.sql("DELETE FROM concordat_inbox_retention"))
    old = "SELECT 1 FROM concordat_inbox_id WHERE day = '2020-01-01'"
    for offset in (0, 1):
        shop.sql(f"UPDATE concordat_inbox_id SET day = '2020-01-01' WHERE consumer = '{shop.consumer}'")
        with shop.app.store.transaction():
            assert shop.once(record_at(offset))
    assert shop.sql(old)
    assert shop.once(record_at(2))
    assert not shop.sql(old)
