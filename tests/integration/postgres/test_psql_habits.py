"""A handler's SQL means what it means in psql: session locks, a raised time limit, and sequences."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from branch_process import Database
from stack import wait_until

pytestmark = pytest.mark.both_routes
NUMBERS = "CREATE SEQUENCE numbers CACHE 100"
DRAW = {"add": "INSERT INTO item VALUES ('a', nextval('numbers'))"}


@pytest.mark.parametrize("way", ["add", "libpqxx", "released"])
@pytest.mark.parametrize("lock", ["pg_advisory_lock(-7)", "pg_try_advisory_lock(1, -2)", "PG_ADVISORY_LOCK_SHARED(7)"])
def test_an_advisory_lock_lasts_until_the_decision(database: Database, way: str, lock: str) -> None:
    """The next holder would not see the prepared rows, and book the same room."""
    service = database.service()
    take = f"SELECT {lock}" if way == "libpqxx" else {"add": f"SELECT {lock}"}
    release = [{"add": "SELECT pg_advisory_unlock_all()"}] * (way == "released")
    assert service.prepare("x", take, *release).vote == "yes"
    is_free = f"SELECT pg_try_advisory_xact_lock{lock[lock.index('(') :]}"
    assert database.execute(is_free) == [(False,)]
    assert service.commit("x").status == 200
    assert database.execute(is_free) == [(True,)]


@pytest.mark.parametrize("way", ["add", "libpqxx"])
def test_a_raised_statement_timeout_is_honoured(database: Database, way: str) -> None:
    service, limit = database.service(statement_timeout_ms=500), "SET LOCAL statement_timeout = '1min'"
    steps = [{"add": limit}, {"run": "SELECT true"}] if way == "add" else [limit]
    assert service.prepare("x", *steps, {"run": "SELECT true FROM pg_sleep(6)"}).vote == "yes"


def test_a_statement_that_is_given_up_is_cancelled(database: Database, pool: ThreadPoolExecutor) -> None:
    """It would keep its rows locked, and each retry would add another."""
    database.execute(
        "CREATE FUNCTION hidden() RETURNS boolean LANGUAGE sql AS "
        "$$ SELECT set_config('statement_timeout', '0', true) = '0' $$"
    )
    service = database.service(statement_timeout_ms=500)
    running = "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep' AND datname = current_database()"
    asked = pool.submit(service.prepare, "x", {"run": "SELECT hidden()"}, {"run": "SELECT true FROM pg_sleep(600)"})
    wait_until(lambda: database.execute(running), "the statement runs")
    assert (asked.result().status, "statement_timeout has passed" in asked.result().reason) == (503, True)
    wait_until(lambda: not database.execute(running), "the statement has ended")


@pytest.mark.parametrize("style", ["prepared", "reservation"])
def test_a_sequence_keeps_its_cache(database: Database, style: str) -> None:
    service = database.service(connections=1, style=style)
    database.execute(NUMBERS)
    for number in range(10):
        assert service.prepare(f"x{number}", DRAW).vote == "yes"
        assert service.commit(f"x{number}").status == 200
    assert database.execute("SELECT max(value) < 300 FROM item") == [(True,)]


ASKS = {
    "first": [{"add": "SELECT currval('numbers')"}],
    "later": [{"run": "SELECT true"}, {"add": "SELECT LASTVAL()"}],
    "libpqxx": [{"run": "SELECT true"}, "SELECT lastval()"],
    "function": [{"add": "SELECT hidden()"}],
}


@pytest.mark.parametrize("way", ASKS)
def test_currval_shows_only_the_own_number(database: Database, way: str) -> None:
    """Else a line would be attached to another customer's order."""
    database.execute(NUMBERS)
    if way == "function":
        database.execute("CREATE FUNCTION hidden() RETURNS bigint LANGUAGE sql AS 'SELECT lastval()'")
    service = database.service(connections=1)
    for number in range(2):
        for xid in ("a", "b"):
            assert service.prepare(f"{xid}{number}", DRAW).vote == "yes"
        assert "is not yet defined in this session" in service.prepare(f"c{number}", *ASKS[way]).reason
        assert service.prepare(f"d{number}", DRAW, *ASKS[way]).vote == "yes"
