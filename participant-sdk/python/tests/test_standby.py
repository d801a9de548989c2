"""Drivers and stores that do not tell the source of a warning, on a server whose synchronous standby never comes."""

import importlib.util

import pytest
import sqlalchemy as sa
from concordat_sdk import Participants, schema_sql
from concordat_sdk._internal.shared.stores import standby
from concordat_sdk.sqlalchemy import SQLAlchemyStore
from postgres import UNSYNCED, PostgresCluster
from stack import wait_until
from standby_waits import Canceller
from support import SECRET_FILE, engine_of, send


@pytest.fixture
def postgres(url):
    with PostgresCluster(settings=UNSYNCED | {"synchronous_commit": "local"}) as cluster:
        cluster.execute("postgres", schema_sql())
        yield cluster


def require_standby(postgres):
    postgres.reload(synchronous_standby_names="absent")
    postgres.stop()  # a reload alone takes effect at an unknown time
    postgres.start()


class OwnStore:
    """Has only the three required methods, and listens to no warning."""

    def __init__(self, url):
        self.engine = engine_of(url, poolclass=sa.NullPool)
        self.transaction = self.engine.begin

    def query(self, sql, values, tx):
        if tx is None:
            with self.engine.execution_options(isolation_level="AUTOCOMMIT").connect() as connection:
                return self.query(sql, values, connection)
        result = tx.exec_driver_sql(sql, tuple(values), {"no_parameters": not values})
        return result.scalar() if result.returns_rows else None

    def is_lost(self, error):
        return getattr(error, "connection_invalidated", False)


def on_psycopg2(url):
    if not importlib.util.find_spec("psycopg2"):
        pytest.skip("install psycopg2-binary")
    return SQLAlchemyStore(sa.create_engine(url.replace(":", "+psycopg2:", 1), poolclass=sa.NullPool))


def decisions_on(url):
    return SQLAlchemyStore(engine_of(url, poolclass=sa.NullPool))


def service_on(store, **options):
    service = Participants(store, secret_file=SECRET_FILE, **options)
    service.on("orders")(lambda _tx, _order: None)
    return service


@pytest.mark.parametrize("kind", ["psycopg2", "own store"])
def test_cancelled_waits_give_no_promise(postgres, kind):
    url = postgres.url()
    if kind == "psycopg2":
        service = service_on(on_psycopg2(url))
    else:
        service = service_on(OwnStore(url), decision_store=decisions_on(url))
    require_standby(postgres)
    assert service.problem() is None
    with Canceller(postgres, "postgres") as canceller:
        for call in (("commit-one-phase", "a"), ("prepare", "b"), ("prepare", "b"), ("commit", "b")):
            answer, waits = canceller.during(lambda call=call: send(service, *call))
            assert answer.result().status in (500, 503) and waits, (call, answer.result())


def test_a_reservation_does_not_begin_after_a_cancelled_wait(postgres):
    service, runs = service_on(OwnStore(postgres.url()), decision_store=decisions_on(postgres.url())), []
    functions = dict.fromkeys(("reserve", "confirm", "release"), lambda *_: runs.append(1))
    service.reservation("seats", release_when_begun=True, **functions)
    require_standby(postgres)
    with Canceller(postgres, "postgres") as canceller:
        answer, _ = canceller.during(lambda: send(service, "prepare", participant="seats"))
        assert (answer.result().status in (500, 503), runs) == (True, [])


def test_a_service_with_a_decision_store_notices_a_new_standby(postgres):
    service = service_on(OwnStore(postgres.url()), decision_store=decisions_on(postgres.url()))
    service.start()
    try:
        assert send(service, "commit-one-phase").status == 200
        postgres.reload(synchronous_standby_names="absent")
        wait_until(lambda: service._runtime.database.info.confirm, "the service notices the standby without a probe")
        with Canceller(postgres, "postgres") as canceller:
            answer, waits = canceller.during(lambda: send(service, "prepare"))
            assert answer.result().status in (500, 503) and waits
    finally:
        postgres.reload(synchronous_standby_names="")
        service.stop()


def test_psycopg2_is_not_ready_if_the_server_speaks_another_language(postgres, monkeypatch):
    monkeypatch.setattr(standby, "PROBE", standby.PROBE.replace("SQLERRM", "'Division durch Null'"))
    require_standby(postgres)
    assert "lc_messages" in service_on(on_psycopg2(postgres.url())).problem()


def test_a_store_that_hides_warnings_stops_serving_when_a_standby_is_required(postgres):
    service = service_on(OwnStore(postgres.url()))
    service.start()
    try:
        assert send(service, "commit-one-phase").status == 200
        postgres.reload(synchronous_standby_names="absent")
        wait_until(lambda: service._runtime.database.info is None, "the service notices the standby without a probe")
        assert send(service, "commit-one-phase").status == 503
        assert "set decision_store" in service.problem()
    finally:
        postgres.reload(synchronous_standby_names="")
        service.stop()
