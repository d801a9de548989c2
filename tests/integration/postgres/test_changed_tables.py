"""Tables change while a service runs: what its sessions have prepared must not be older than the table it writes to.

PostgreSQL keeps the types of a prepared statement's parameters, and refuses it only when its result has other columns.
"""

from __future__ import annotations

from collections.abc import Iterator
from concurrent.futures import Executor
from contextlib import contextmanager

import psycopg
import pytest
from branch_process import BranchService, Database
from stack import wait_until
from test_sessions import STYLES, run

WARM = 3  # branches, after which a session has prepared what it needs


def branch(service: BranchService, xid: str, *steps: object, ending: str = "yes") -> None:
    answer = run(service, xid, ending, *steps)
    assert answer.vote == ending or answer.outcome == "committed", answer
    assert service.commit(xid).status == 200


def warm_up(service: BranchService, *steps: object, ending: str = "yes") -> None:
    for number in range(WARM):
        branch(service, f"before{number}", *steps, ending=ending)


# What is there before, the values, the change, and what a statement that is prepared now stores.
CHANGES = {
    "date to timestamptz": ("at date", "2026-01-05 14:30", "ALTER TABLE visit ALTER at TYPE timestamptz", "2026-01-05 14:30:00+00"),
    "date to timestamp": ("at date", "2026-01-05 14:30", "ALTER TABLE visit ALTER at TYPE timestamp", "2026-01-05 14:30:00"),
    "real to double precision": ("at real", "0.1", "ALTER TABLE visit ALTER at TYPE double precision", "0.1"),
    "integer to bigint": ("at integer", "5", "ALTER TABLE visit ALTER at TYPE bigint", "5000000000"),
    "integer to text": ("at integer", "7", "ALTER TABLE visit ALTER at TYPE text", "007"),
    "jsonb to json": ("at jsonb", "{}", "ALTER TABLE visit ALTER at TYPE json", '{"b":1,  "a":2}'),
    "domain to another": ("at day", "2026-01-05", "CREATE DOMAIN moment AS timestamp; ALTER TABLE visit ALTER at TYPE moment", "2026-01-05 14:30:00"),
    "another table of this name": ("at date", "2026-01-05", "ALTER TABLE visit RENAME TO old; CREATE TABLE visit (id text, at timestamp)",
                                   "2026-01-05 14:30:00"),
    "another type of this name": ("at mood", "sad", ("DROP TABLE visit; DROP TYPE mood; CREATE TYPE mood AS ENUM ('glad'); "
                                                     "CREATE TABLE visit (id text, at mood)"), "glad"),
}


@pytest.fixture(name="visits")
def _visits(database: Database) -> Database:
    database.execute(f"ALTER DATABASE {database.name} SET timezone = 'UTC'")
    database.execute("CREATE DOMAIN day AS date; CREATE TYPE mood AS ENUM ('sad')")
    return database


def stored(database: Database, xid: str) -> str:
    """As it is, in UTC."""
    (value,), = database.execute(f"SELECT at::text FROM visit WHERE id = '{xid}'")
    return value


@pytest.mark.parametrize("connections", [1, 4])
@pytest.mark.parametrize("change", CHANGES)
def test_values_are_stored_as_the_table_has_them_now(visits: Database, change: str, connections: int) -> None:
    column, before, sql, after = CHANGES[change]
    visits.execute(f"CREATE TABLE visit (id text, {column})")
    service = visits.service(connections=connections)
    visit = {"add": "INSERT INTO visit (id, at) VALUES ($1, $2)"}
    warm_up(service, visit | {"values": ["x", before]})
    visits.execute(sql)
    for number in range(WARM):
        xid = f"after{number}"
        branch(service, xid, visit | {"values": [xid, after]})
        assert stored(visits, xid) == after


@pytest.mark.parametrize("style", STYLES)
@pytest.mark.parametrize("ending", ["yes", "one phase"])
@pytest.mark.parametrize("rest", [[], [{"run": "SELECT true"}], ["SELECT 1"]], ids=["nothing", "run", "libpqxx"])
def test_every_way_to_end_a_branch_notices(visits: Database, style: str, ending: str, rest: list) -> None:
    visits.execute("CREATE TABLE visit (id text, at date)")
    service = visits.service(style=style, connections=1)
    visit = {"add": "INSERT INTO visit (id, at) VALUES ($1, $2)"}
    warm_up(service, visit | {"values": ["x", "2026-01-05"]}, *rest, ending=ending)
    visits.execute("ALTER TABLE visit ALTER at TYPE timestamp")
    branch(service, "y", visit | {"values": ["y", "2026-01-05 14:30"]}, *rest, ending=ending)
    assert stored(visits, "y") == "2026-01-05 14:30:00"


@pytest.mark.parametrize("isolation", ["read_committed", "serializable"])
def test_a_change_between_two_statements_of_a_branch(visits: Database, pool: Executor, isolation: str) -> None:
    """The branch has begun, and has not touched this table yet."""
    visits.execute("CREATE TABLE visit (id text, at date)")
    service = visits.service(connections=1, isolation=isolation, lock_timeout_ms=60_000)
    visit = {"add": "INSERT INTO visit (id, at) VALUES ($1, $2)"}
    gate = "SELECT pg_advisory_xact_lock(5) IS NOT NULL"
    warm_up(service, {"run": gate}, visit | {"values": ["x", "2026-01-05"]})
    keeper = visits.service()
    assert keeper.prepare("keeper", gate).vote == "yes"
    waits = pool.submit(service.prepare, "y", {"run": gate}, visit | {"values": ["y", "2026-01-05 14:30"]})
    wait_until(lambda: visits.execute("SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND NOT granted") == [(1,)], "it waits")
    visits.execute("ALTER TABLE visit ALTER at TYPE timestamp")
    assert keeper.commit("keeper").status == 200
    assert waits.result().vote == "yes"
    assert service.commit("y").status == 200
    assert stored(visits, "y") == "2026-01-05 14:30:00"


@pytest.mark.parametrize("style", STYLES)
@pytest.mark.parametrize("ending", ["yes", "one phase"])
def test_a_no_is_not_taken_from_an_old_statement(visits: Database, style: str, ending: str) -> None:
    """It compares the time with a day, and finds nothing."""
    visits.execute("CREATE TABLE visit (id text, at date); INSERT INTO visit VALUES ('free', '2026-01-05')")
    service = visits.service(style=style, connections=1)
    take = {"require": "UPDATE visit SET id = $1 WHERE at = $2", "reason": "not free"}
    warm_up(service, take | {"values": ["free", "2026-01-05"]})
    visits.execute("ALTER TABLE visit ALTER at TYPE timestamp USING at + interval '14 hours'")
    branch(service, "y", take | {"values": ["taken", "2026-01-05 14:00"]}, ending=ending)
    assert stored(visits, "taken") == "2026-01-05 14:00:00"
    refused = service.prepare("z", take | {"values": ["taken", "2026-01-06 14:00"]})
    assert (refused.vote, refused.reason) == ("no", "not free")


def test_a_confirmation_notices_too(visits: Database) -> None:
    visits.execute("CREATE TABLE visit (id text, at date)")
    service = visits.service(style="reservation", connections=1)
    for xid in "xy":
        visit = {"add": "INSERT INTO visit (id, at) VALUES ($1, $2)", "values": [xid, "2026-01-05 14:30"]}
        assert (service.prepare(xid, confirm=[visit]).vote, service.commit(xid).status) == ("yes", 200)
        visits.execute("ALTER TABLE visit ALTER at TYPE timestamp")
    assert stored(visits, "y") == "2026-01-05 14:30:00"


def test_a_statement_that_lacked_its_value_is_checked_too(visits: Database) -> None:
    visits.execute("CREATE TABLE visit (id text, at integer)")
    service = visits.service(connections=1)
    visit = {"add": "INSERT INTO visit VALUES ('y', $1)"}
    assert service.prepare("x", visit).vote == "no"
    visits.execute("ALTER TABLE visit ALTER at TYPE text")
    branch(service, "y", visit | {"values": ["007"]})
    assert stored(visits, "y") == "007"


def test_a_role_that_cannot_see_the_tables_repeats_nothing(visits: Database) -> None:
    visits.execute("CREATE SCHEMA private; CREATE TABLE private.visit (number serial, id text)")
    service = visits.service(connections=1)
    visit = {"add": "INSERT INTO private.visit (id) VALUES ($1)", "values": ["x"]}
    warm_up(service, visit, {"add": "SET LOCAL ROLE pg_monitor"}, ending="one phase")
    assert visits.execute("SELECT max(number) FROM private.visit") == [(WARM,)]


def test_views_and_functions_that_are_replaced(visits: Database) -> None:
    visits.execute("CREATE TABLE visit (id text, at timestamp); CREATE VIEW by_day AS SELECT id, at::date AS day FROM visit; "
                   "CREATE FUNCTION book(id text, at date) RETURNS boolean LANGUAGE sql AS 'INSERT INTO visit VALUES (id, at) RETURNING true'")
    service = visits.service(connections=1)
    book = {"run": "SELECT book($1, $2)"}
    look = {"run": "SELECT count(*) > 0 FROM by_day WHERE day = $1"}
    warm_up(service, book | {"values": ["x", "2026-01-05"]}, look | {"values": ["2026-01-05"]})
    visits.execute("DROP FUNCTION book(text, date); CREATE FUNCTION book(id text, at timestamp) RETURNS boolean LANGUAGE sql "
                   "AS 'INSERT INTO visit VALUES (id, at) RETURNING true'")
    branch(service, "y", book | {"values": ["y", "2026-01-05 14:30"]})
    assert stored(visits, "y") == "2026-01-05 14:30:00"
    visits.execute("DROP VIEW by_day; CREATE VIEW by_day AS SELECT id, at AS day FROM visit")
    branch(service, "z", look | {"values": ["2026-01-05 14:30"]})


def test_each_tenant_has_tables_of_its_own(visits: Database) -> None:
    """One text means another table as soon as the branch says so, whichever way."""
    visits.execute("CREATE SCHEMA ada; CREATE SCHEMA bob; CREATE TABLE ada.visit (id text, at date); CREATE TABLE bob.visit (id text, at timestamp)")
    service = visits.service(connections=1)
    visit = {"add": "INSERT INTO visit (id, at) VALUES ($1, $2)"}
    ways = [{"add": "SET LOCAL search_path = {}"}, {"add": "SELECT set_config('search_path', '{}', true)"},
            {"add": "set schema '{}'"}, "SET search_path = {}", {"add": "DO $$ BEGIN SET search_path = {}; END $$"}]
    for number, way in enumerate([*ways, *ways]):
        for tenant in ("ada", "bob"):
            switch = way.format(tenant) if isinstance(way, str) else {"add": way["add"].replace("{}", tenant)}
            xid = f"{tenant}{number}"
            branch(service, xid, switch, visit | {"values": [xid, "2026-01-05 14:30"]})
    assert visits.execute("SELECT DISTINCT at::text FROM ada.visit") == [("2026-01-05",)]
    assert visits.execute("SELECT DISTINCT at::text FROM bob.visit") == [("2026-01-05 14:30:00",)]


def test_now_is_when_the_branch_runs(visits: Database) -> None:
    """The server reads 'now' once, when it prepares a statement."""
    visits.execute("CREATE TABLE visit (id text, at timestamptz)")
    service = visits.service(connections=1)
    for number in range(2 * WARM):
        branch(service, f"x{number}", {"add": "INSERT INTO visit (id, at) VALUES ($1, 'now')", "values": ["x"]})
    assert visits.execute("SELECT count(DISTINCT at) FROM visit") == [(2 * WARM,)]


def test_other_changes_repeat_nothing(visits: Database) -> None:
    """Statistics, indexes and columns that are added change no type: no branch fails, which the server's log would show."""
    visits.execute("CREATE TABLE visit (id text, at date)")
    service = visits.service(connections=1)
    visit = {"add": "INSERT INTO visit (id, at) VALUES ($1, $2)"}
    warm_up(service, visit | {"values": ["x", "2026-01-05"]})
    before = visits.cluster.log.read_text().count("ERROR:")
    for number, sql in enumerate(["ANALYZE visit", "CREATE INDEX ON visit (at)", "ALTER TABLE visit ADD more text", "VACUUM FULL visit"]):
        visits.execute(sql)
        branch(service, f"y{number}", visit | {"values": ["y", "2026-01-05"]})
    assert visits.cluster.log.read_text().count("ERROR:") == before


@contextmanager
def migration_of(table: str, database: Database) -> Iterator[None]:
    """Its first change is committed, so sessions must look at the table again. The second keeps it locked."""
    database.execute(f"ANALYZE {table}; GRANT SELECT ON {table} TO PUBLIC")
    with psycopg.connect(database.url) as migration:
        migration.execute(f"LOCK TABLE {table}")
        yield


@pytest.mark.parametrize("style", STYLES)
@pytest.mark.parametrize("ending", ["yes", "one phase", "no"])
@pytest.mark.direct("no statement is cached in a pool")
def test_a_branch_does_not_wait_for_a_table_of_earlier_work(visits: Database, style: str, ending: str) -> None:
    """Such migrations are routine, so the session also keeps preparing statements."""
    visits.execute("CREATE TABLE visit (id text, at date); CREATE TABLE report (total bigint)")
    service = visits.service(style=style, connections=1, lock_timeout_ms=600_000)
    visit = {"run": "INSERT INTO visit (id) VALUES ($1) RETURNING true", "values": ["x"]}
    for number in range(6):
        branch(service, f"report{number}", {"add": "INSERT INTO report VALUES ($1)", "values": ["1"]}, visit)
        with migration_of("report", visits):
            answer = run(service, f"visit{number}", ending, visit)
            assert answer.vote == ending or answer.outcome == "committed", answer
            service.commit(f"visit{number}")
    assert visits.execute("SELECT count(*) FROM visit") == [(6 if ending == "no" else 12,)]
    branch(service, "last", visit, {"run": "SELECT bool_or(statement ~ '^INSERT INTO visit') FROM pg_prepared_statements"})


@pytest.mark.parametrize("style", STYLES)
@pytest.mark.parametrize("ending", ["yes", "one phase"])
def test_the_records_of_a_branch_have_the_lock_timeout(visits: Database, style: str, ending: str) -> None:
    """The check of types shortens it, and the reset of the session lifts it."""
    visits.execute("CREATE TABLE seen (timeout text); CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS "
                   "$$ BEGIN INSERT INTO seen VALUES (current_setting('lock_timeout')); RETURN NULL; END $$; "
                   "CREATE TRIGGER note AFTER INSERT OR UPDATE ON concordat_outcome FOR EACH ROW EXECUTE FUNCTION note()")
    service = visits.service(style=style, connections=1, lock_timeout_ms=7000)
    for number in range(WARM):
        payload = {"steps": [{"add": "INSERT INTO item VALUES ($1, 1)", "values": ["a"]}], "result": "1"}
        operation = "prepare" if ending == "yes" else "commit-one-phase"
        assert service.operation(operation, f"x{number}", payload=payload).status == 200
        assert service.commit(f"x{number}").status == 200
    assert visits.execute("SELECT DISTINCT timeout FROM seen") == [("7s",)]
