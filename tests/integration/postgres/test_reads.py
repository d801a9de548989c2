"""Service::query() renews its session after each statement, unless it knows that the statement only reads."""

from contextlib import ExitStack

import pytest
from postgres import UNSYNCED, PostgresCluster
from round_trips import RoundTrips
from stack import call
from test_changed_tables import migration_of
from test_handler_table import Served

TIMES = 4  # The second run examines a statement, and later ones rely on the result.
BY_KEY = "SELECT quantity FROM stock WHERE sku = $1"
LONG_NAME = "leave_" * 11  # The server keeps 63 bytes of it.
TABLES = f"""
CREATE FUNCTION "Leave"() RETURNS text STABLE LANGUAGE sql AS $$ SELECT set_config('app.left', 'yes', false) $$;
CREATE FUNCTION Übrig() RETURNS text STABLE LANGUAGE sql AS $$ SELECT "Leave"() $$;
CREATE FUNCTION leave() RETURNS text STABLE LANGUAGE sql AS $$ SELECT "Leave"() $$;
CREATE FUNCTION {LONG_NAME}() RETURNS text STABLE LANGUAGE sql AS $$ SELECT "Leave"() $$;
CREATE VIEW leaving_view AS SELECT "Leave"();
CREATE FUNCTION on_write() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM "Leave"(); RETURN NEW; END $$;
CREATE TABLE triggered (name text);
CREATE TRIGGER on_write BEFORE INSERT ON triggered FOR EACH ROW EXECUTE FUNCTION on_write();
CREATE TABLE guarded AS SELECT 'a' AS name;
CREATE POLICY only_known ON guarded USING ("Leave"() = 'yes');
ALTER TABLE guarded ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE SEQUENCE tries;
ALTER ROLE reader NOSUPERUSER;
"""


@pytest.fixture(scope="module")
def heard():
    with PostgresCluster(settings=UNSYNCED) as server, RoundTrips(server) as heard:
        yield heard


@pytest.fixture(scope="module")
def served(heard, tmp_path_factory):
    """Its queries come one at a time, so they share a session. Its role is no superuser, whom policies would spare."""
    heard.cluster.execute("postgres", "CREATE ROLE reader LOGIN SUPERUSER IN ROLE pg_read_all_data, pg_write_all_data")
    with ExitStack() as stack:
        folder = tmp_path_factory.mktemp("reads")
        served = Served(stack, heard.cluster, folder, lambda name: heard.url(name).replace("//concordat@", "//reader@"))
        served.database.execute(TABLES)
        # Sessions that begin from now on know the capitals of all alphabets, as they do in most databases.
        served.database.execute("UPDATE pg_database SET datctype = 'C.UTF-8' WHERE datname = current_database()")
        assert served.query("SELECT current_user") == ["reader"]
        yield served


def repeat(served, *words):
    return [served.query(*words) for _ in range(TIMES)][-1]


@pytest.mark.parametrize(
    ("words", "statements"), [((BY_KEY, "desk"), 2), (("SELECT min(quantity) AS random_id FROM stock",), 1)]
)
def test_a_known_read_travels_with_at_most_its_check_of_types(served, heard, words, statements):
    repeat(served, *words)
    heard.trips.clear()
    assert served.query(*words) == ["0"]
    assert [len(trip) for trip in heard.trips if words[0] in trip] == [statements]


@pytest.mark.parametrize(
    "statement",
    [
        "SELECT set_config('app.left', 'yes', false)",
        'SELECT "Leave"()',
        "SELECT Übrig()",
        "SELECT public.LEAVE/**/()",
        f"SELECT {LONG_NAME}()",
        "TABLE leaving_view",
        "TABLE guarded",
        "WITH written AS (INSERT INTO triggered VALUES ('a') RETURNING name) TABLE written",
        "SELECT PG_ADVISORY_LOCK(7)",
    ],
)
def test_a_query_leaves_nothing_in_the_session(served, statement):
    for _ in range(TIMES):
        assert len(served.query(statement)) == 1
        assert served.database.execute("SELECT count(*) FROM pg_locks WHERE objid = 7") == [(0,)]
        assert served.query("SELECT current_setting('app.left', true) = 'yes'") != ["t"]


@pytest.mark.parametrize("start", ["", "WITH unused AS (SELECT) "])
def test_a_write_that_a_rule_replaces_leaves_nothing_in_the_session(served, start):
    for _ in range(TIMES):
        served.query(f"{start}UPDATE pg_settings SET setting = $1 WHERE name = 'work_mem'", "777")
        assert served.query("SELECT current_setting('work_mem')") != ["777kB"]


@pytest.mark.parametrize(
    ("before", "earlier_value", "after", "value"),
    [("date", "2026-01-05", "timestamp", "2026-01-05 14:30"), ("integer", "1", "bigint", "3000000000")],
)
def test_a_read_takes_its_values_as_the_table_has_them_now(served, before, earlier_value, after, value):
    """With the earlier type, the first value would lose its time, and the second would be an error."""
    table = f"kept_{before}"
    served.database.execute(f"CREATE TABLE {table} (kept {before})")
    read = f"SELECT count(*) FROM {table} WHERE kept = $1"
    assert repeat(served, read, earlier_value) == ["0"]
    served.database.execute(f"ALTER TABLE {table} ALTER kept TYPE {after}; INSERT INTO {table} VALUES ('{value}')")
    assert served.query(read, value) == ["1"]


def test_a_read_is_sent_again_if_the_server_has_closed_its_connection(served):
    [process] = repeat(served, "SELECT pg_backend_pid()")
    served.database.execute(f"DO $$ BEGIN WHILE pg_terminate_backend({process}) LOOP END LOOP; END $$")
    assert served.query("SELECT pg_backend_pid()") != [process]


def test_a_write_is_not_sent_again_if_its_connection_breaks(served):
    write = "SELECT nextval('tries'), CASE WHEN $1 THEN pg_terminate_backend(pg_backend_pid()) END"
    assert repeat(served, write, "false") == [str(TIMES)]
    assert call("POST", f"{served.url}/query", [write, "true"]).status == 500
    assert served.database.execute("SELECT last_value FROM tries") == [(TIMES + 1,)]


def test_a_read_passes_the_migration_of_another_table(served, heard):
    """If it waited, it would still succeed, in a second attempt after the lock timeout."""
    assert repeat(served, "SELECT count(*) FROM note WHERE text = $1", "a") == ["0"]
    repeat(served, BY_KEY, "desk")
    with migration_of("note", served.database):
        heard.trips.clear()
        assert served.query(BY_KEY, "desk") == ["0"]
        assert sum(BY_KEY in trip for trip in heard.trips) == 1
