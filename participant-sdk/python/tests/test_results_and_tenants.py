"""Results, metadata and refusal codes, beyond the shared scenes."""

import contextlib
import json
import pickle
import uuid

import psycopg
import pytest
from concordat_sdk import (
    Aborted,
    Client,
    Participants,
    Refused,
    SagaStopped,
    current_branch,
    schema_sql,
)
from concordat_sdk.mysql import MySQLStore
from concordat_sdk.psycopg import PsycopgStore
from concordat_sdk.testing import Rehearsal
from support import ORDER, SECRET_FILE, SOURCE, orders_on, rows, send
from test_sagas import OPENED
from test_secrets import Registering

TENANT = {"app.tenant": "tenant"}


def vote(service, **members):
    return json.loads(send(service, "prepare", wants_result=True, **members).body)


def seats_on(url, seen, **options):
    """Each function notes the tenant, and returns 7."""

    def function(connection, _payload):
        [setting] = connection.execute("SELECT current_setting('app.tenant', true)").fetchone()
        seen.append((current_branch().metadata.get("tenant"), setting))
        return 7

    service = Participants(PsycopgStore(lambda: psycopg.connect(url)), secret_file=SECRET_FILE, **options)
    service.reservation("seats", reserve=function, confirm=function, release=function)
    return service


def test_an_old_schema_refuses_results_and_metadata_until_it_is_upgraded(empty_url):
    seen = []
    with psycopg.connect(empty_url, autocommit=True) as database:
        for path in sorted((SOURCE / "migrations/participant").glob("*.up.sql"))[:35]:
            database.execute(path.read_text())
        seats, with_keys = seats_on(empty_url, seen), orders_on(empty_url, metadata=["tenant"])
        assert seats.problem() is None
        assert "concordat schema apply" in with_keys.problem()
        for refusal in (vote(seats), vote(orders_on(empty_url))):
            assert refusal["vote"] == "no" and "concordat schema apply" in refusal["reason"]
        assert seen == []
        database.execute(schema_sql())
    assert (vote(seats)["result"], with_keys.problem()) == (7, None)


class OnlyPool(PsycopgStore):
    def open_decision_connection(self):
        return None


def test_a_prepared_result_needs_a_connection_outside_the_pool(url, database):
    def service(**options):
        created = Participants(OnlyPool(lambda: psycopg.connect(url)), secret_file=SECRET_FILE, **options)
        created.on("orders")(lambda _tx, _order: 7)
        return created

    assert "set decision_store" in vote(service())["reason"]
    xid, with_second_pool = str(uuid.uuid4()), service(decision_store=OnlyPool(lambda: psycopg.connect(url)))
    assert vote(with_second_pool, xid=xid)["result"] == 7
    send(with_second_pool, "abort", xid)


def test_a_result_that_cannot_be_stored_puts_the_work_off(url, database, monkeypatch):
    service, xid = orders_on(url), str(uuid.uuid4())
    assert service.problem() is None
    with monkeypatch.context() as patch:
        patch.setattr(PsycopgStore, "open_decision_connection", lambda _: psycopg.connect(f"{url}_missing"))
        assert send(service, "prepare", xid, wants_result=True).status == 503
    assert vote(service, xid=xid)["result"] is None
    send(service, "commit", xid)
    assert rows(database) == [("A-1", 1)]


def test_work_that_swallows_an_error_is_refused_although_its_result_cannot_be_stored(url):
    service = Participants(PsycopgStore(lambda: psycopg.connect(url)), secret_file=SECRET_FILE)

    @service.on("orders")
    def swallow(connection, _order):
        with contextlib.suppress(psycopg.Error):
            connection.execute("SELECT 1 / 0")

    assert vote(service)["vote"] == "no"


def test_a_reservation_from_before_the_declaration(url, caplog):
    seen, confirmed, released = [], str(uuid.uuid4()), str(uuid.uuid4())
    for xid in (confirmed, released):
        send(seats_on(url, []), "prepare", xid)
    service = seats_on(url, seen, settings=TENANT)
    assert send(service, "commit", confirmed).status == 503
    assert send(service, "commit", confirmed, metadata={"tenant": "acme"}).status == 200
    assert send(service, "abort", released).status == 200
    assert seen == [("acme", "acme"), (None, None)]
    assert "is released without the metadata tenant" in caplog.text


@pytest.mark.parametrize("value", [None, ""])
def test_a_reservation_without_a_value_for_a_setting_is_only_released(url, caplog, value):
    seen, xid, metadata = [], str(uuid.uuid4()), {"tenant": value}
    send(seats_on(url, [], metadata=["tenant"]), "prepare", xid, metadata=metadata)
    service = seats_on(url, seen, settings=TENANT)
    reply = send(service, "commit", xid, metadata=metadata)
    assert (reply.status, "the metadata tenant" in reply.body, seen) == (503, True, [])
    assert (send(service, "abort", xid, metadata=metadata).status, seen) == (200, [(value, None)])
    assert "is released without the metadata tenant" in caplog.text


def test_a_service_with_keys_is_ready_once_it_has_registered(url, node):
    service = Registering(url, node, secret_file=SECRET_FILE, metadata=["region"], settings=TENANT)
    for status in (400, 503):
        assert "upgrade all nodes" in service.hears((status, {}))
    assert (service.hears((200, {})), service.hears((503, {}))) == (None, None)
    assert [one.body["metadata_keys"] for one in node.requests] == [["region", "tenant"]] * 4


def test_a_service_with_keys_that_may_not_register_is_ready_if_an_operator_has_registered_it(url, node):
    service = Registering(url, node, secret_file=SECRET_FILE, metadata=["tenant"])
    assert "upgrade all nodes" in service.hears((503, {}))
    assert "is not registered" in service.hears((403, {}), (404, {}))
    assert service.hears((403, {}), (200, {})) is None
    assert "needs secret_file" in Registering(url, node, metadata=["tenant"]).hears((403, {}))


def test_settings_need_postgresql():
    with pytest.raises(ValueError, match="needs PostgreSQL"):
        Participants(MySQLStore(lambda: None), settings=TENANT)


def test_a_rehearsal_runs_under_the_policies_of_a_role(url, database):
    role = f"Shop {uuid.uuid4().hex}"
    database.execute(
        f"""CREATE ROLE "{role}"; GRANT ALL ON orders TO "{role}"; INSERT INTO orders VALUES ('acme', 0), ('other', 0);
        ALTER TABLE orders ENABLE ROW LEVEL SECURITY;
        CREATE POLICY own_rows ON orders USING (id = current_setting('app.tenant'))"""
    )
    service = Participants(PsycopgStore(lambda: psycopg.connect(url)), settings=TENANT)

    @service.on("orders")
    @service.undo("orders")
    def add(connection, _order, _result=None):
        connection.execute("UPDATE orders SET quantity = quantity + 1")
        current_branch().publish("orders", current_branch().metadata)

    with Rehearsal(service, metadata={"tenant": "acme"}, role=role) as orders:
        orders.prepare("orders", ORDER).commit()
        orders.step("orders", ORDER).undo()
    with pytest.raises(Refused, match="needs a value for the metadata tenant"):
        Rehearsal(service).step("orders", ORDER)
    assert rows(database) == [("acme", 3), ("other", 0)]
    assert database.execute("SELECT payload FROM concordat_outbox").fetchall() == [(b'{"tenant": "acme"}',)] * 3


@pytest.mark.parametrize(
    ("details", "reason", "sent"), [({1, 2}, "no", [1, 2]), (object(), "no (its details cannot be sent as JSON)", None)]
)
def test_the_details_of_a_refusal_are_encoded_as_results_are(url, details, reason, sent):
    service = Participants(PsycopgStore(lambda: psycopg.connect(url)))

    @service.on("orders")
    def refuse(_connection, _order):
        raise Refused("no", code="no_stock", details=details)

    with pytest.raises(Refused) as refusal:
        Rehearsal(service).step("orders", ORDER)
    assert (str(refusal.value), refusal.value.code, refusal.value.details) == (reason, "no_stock", sent)


def test_a_saga_function_passes_the_code_on_and_takes_no_absent_result_for_null(node):
    refused = {"phase": "refused", "last_error": "full", "refusal_code": "no_stock", "details": [1]}
    node.answers = [OPENED, (200, refused), (200, {"outcome": "aborted"}), OPENED, (200, {"phase": "prepared"})]
    with pytest.raises(Aborted) as aborted:
        Client([node.url]).saga("x", lambda saga: saga.hold("rooms", 1))
    copy = pickle.loads(pickle.dumps(aborted.value))
    assert (copy.code, copy.details, "result" in node.requests[1].body) == ("no_stock", [1], False)
    with pytest.raises(SagaStopped, match="lacks the result"):
        Client([node.url]).saga("y", lambda saga: saga.hold("rooms", 1, result_type=int | None))
