"""The scripts of migrations/participant, as a migration tool runs them."""

import shlex
import subprocess
from pathlib import Path

import matrix
import psycopg
import pytest
from stack import program

SCRIPTS = Path(__file__).resolve().parents[3] / "migrations" / "participant"
NAMES = sorted(path.name.removesuffix(".up.sql") for path in SCRIPTS.glob("*.up.sql"))

# Everything that a script may make or change, in words.
CATALOGUE = """
    SELECT format('column %s.%s %s%s%s', c.relname, attname, format_type(atttypid, atttypmod),
                  CASE WHEN attnotnull THEN ' NOT NULL' ELSE '' END, attidentity)
      FROM pg_attribute a JOIN pg_class c ON c.oid = attrelid
     WHERE c.relnamespace = 'public'::regnamespace AND attnum > 0 AND NOT attisdropped
    UNION ALL SELECT format('constraint %s: %s', conname, pg_get_constraintdef(oid))
      FROM pg_constraint WHERE connamespace = 'public'::regnamespace
    UNION ALL SELECT format('relation %s %s %s %s %s %s', relname, relkind, relreplident, obj_description(oid, 'pg_class'), reloptions,
                            (SELECT reloptions FROM pg_class t WHERE t.oid = c.reltoastrelid))
      FROM pg_class c WHERE relnamespace = 'public'::regnamespace
    UNION ALL SELECT pg_get_functiondef(oid) FROM pg_proc WHERE pronamespace = 'public'::regnamespace
    UNION ALL SELECT pg_get_triggerdef(oid) FROM pg_trigger WHERE NOT tgisinternal
    UNION ALL SELECT indexdef FROM pg_indexes WHERE schemaname = 'public'
    UNION ALL SELECT definition FROM pg_views WHERE schemaname = 'public'
    UNION ALL SELECT format('default %s.%s %s', adrelid::regclass, attname, pg_get_expr(adbin, adrelid))
      FROM pg_attrdef JOIN pg_attribute ON (attrelid, attnum) = (adrelid, adnum)
    ORDER BY 1"""


def run(database, name):
    database.execute((SCRIPTS / f"{name}.up.sql").read_text(encoding="utf-8"))


def catalogue(database):
    return [words for (words,) in database.execute(CATALOGUE)]


def apply(url):
    """What concordat::apply_participant_schema() does, which services may call at their start."""
    return subprocess.run([program("concordat"), "schema", "apply", "--database", url], capture_output=True, text=True,
                          timeout=60, check=False)


def test_the_command_line_makes_the_tables(database):
    """As often as it is asked to, and it says who could not."""
    for _ in range(2):
        done = apply(database.url)
        assert (done.returncode, done.stderr) == (0, "")
    made = catalogue(database)
    assert any("concordat_outcome" in line for line in made)
    database.execute("CREATE ROLE guest LOGIN")
    refused = apply(database.url.replace("//concordat@", "//guest@"))
    assert refused.returncode == 1
    assert "permission denied" in refused.stderr
    assert apply("host=127.0.0.1 port=1").returncode == 3


def test_dropped_tables_are_named_until_the_remedy_has_restored_their_functions(cluster, database, databases):
    """CASCADE also drops the functions that use a table's row type, and a dump of the table lacks them."""
    new = databases[0]
    assert apply(database.url).returncode == apply(new.url).returncode == 0

    def copy(*options):
        dump = subprocess.check_output([cluster.binaries / "pg_dump", *options, new.url])
        subprocess.run([cluster.binaries / "psql", "-qX", database.url], input=dump, capture_output=True, check=True)

    def without_days():
        return [line for line in catalogue(database) if "concordat_inbox_2" not in line]

    whole = without_days()
    tables = database.execute(
        "SELECT relname FROM pg_class WHERE relkind IN ('r', 'p') AND NOT relispartition "
        "AND relname LIKE 'concordat%' AND relname <> 'concordat_schema_version'"
    )
    functions = "SELECT proname FROM pg_proc WHERE proname LIKE 'concordat%' ORDER BY 1"
    for table in matrix.draw("tables to drop and restore", (name for (name,) in tables), 4):
        database.execute(f"DROP TABLE {table} CASCADE")
        done = apply(database.url)
        assert (done.returncode, done.stdout) == (1, "") and table in done.stderr, done.stderr
        copy("-t", table)
        assert (apply(database.url).returncode == 0) == (database.execute(functions) == new.execute(functions)), table
        copy(*shlex.split(done.stderr.partition("`pg_dump ")[2].partition("`")[0]))
        assert (apply(database.url).returncode, set(without_days()) ^ set(whole)) == (0, set()), table


def test_a_table_that_was_restored_without_its_key_is_named(database):
    """`pg_restore -t` leaves the key out. Without it, a branch could take effect twice."""
    assert apply(database.url).returncode == 0
    database.execute("ALTER TABLE concordat_outcome DROP CONSTRAINT concordat_outcome_pkey")
    done = apply(database.url)
    assert done.returncode == 1 and "concordat_outcome_pkey" in done.stderr


def test_no_empty_tables_replace_a_schema_that_was_dropped_whole(database):
    assert apply(database.url).returncode == 0
    tables = "SELECT tablename FROM pg_tables WHERE tablename LIKE 'concordat%'"
    database.execute(f"DROP TABLE {', '.join(table for (table,) in database.execute(tables))} CASCADE")
    done = apply(database.url)
    assert (done.returncode, "pg_dump" in done.stderr, database.execute(tables)) == (1, True, [])


@pytest.fixture
def database(empty_database):
    return empty_database


@pytest.mark.parametrize("limit", ["2s", "70ms"])
@pytest.mark.parametrize("end", ["", "PREPARE TRANSACTION 'in-doubt'"])
def test_a_table_in_use_is_named_and_not_waited_for(database, end, limit):
    """Everybody who wants the table waits behind a migration that waits. Who holds it is told, and the next try succeeds."""
    locking = "000009_outbox_can_be_published"
    for name in NAMES[:NAMES.index(locking)]:
        run(database, name)
    before = catalogue(database)
    url = f"{database.url}?application_name=migrations" + ("&options=-c%20lock_timeout%3D70ms" if limit == "70ms" else "")
    with psycopg.connect(database.url, autocommit=True, application_name="report") as other:
        other.execute("BEGIN")
        other.execute("INSERT INTO concordat_outbox (topic, payload) VALUES ('orders', 'x')")
        other.execute(end or "SELECT 1")
        refused = apply(url)
        assert refused.returncode != 0
        holder = "the prepared transaction in-doubt" if end else f"process {other.info.backend_pid} (concordat, report)"
        assert f"{locking[7:]}: no lock within {limit}: concordat_outbox is locked by {holder}; nothing was changed" in refused.stderr
        assert [line for line in catalogue(database) if "concordat_schema_version" not in line] == before
        other.execute("COMMIT PREPARED 'in-doubt'" if end else "COMMIT")
    assert apply(url).returncode == 0
    assert len(catalogue(database)) > len(before)


def test_scripts_run_with_any_tool_and_are_recognised(database):
    """Tools differ in what they take for a transaction: psql commits each statement. Afterwards nothing is left to make."""
    for name in NAMES:
        done = subprocess.run([database.cluster.binaries / "psql", "-X", "-q", "-v", "ON_ERROR_STOP=1", "-f", SCRIPTS / f"{name}.up.sql",
                               database.url], capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == 0, done.stderr
    made = catalogue(database)
    applied = apply(database.url)
    assert (applied.returncode, applied.stderr) == (0, "")
    assert [line for line in catalogue(database) if "concordat_schema_version" not in line] == made


def test_printed_sql_makes_the_same_tables(database):
    """For those whose own tool runs it, all at once or what a new version adds."""
    printed = [subprocess.run([program("concordat"), "schema", "print", *after], capture_output=True, text=True, timeout=60, check=True).stdout
               for after in ([], ["--after", "14"])]
    assert [f"-- {name}\n" in printed[1] for name in NAMES] == [int(name[:6]) > 14 for name in NAMES]
    done = subprocess.run([database.cluster.binaries / "psql", "-X", "-q", "-v", "ON_ERROR_STOP=1", database.url], input=printed[0], capture_output=True,
                          text=True, timeout=60, check=False)
    assert done.returncode == 0, done.stderr
    made = catalogue(database)
    assert apply(database.url).returncode == 0
    assert [line for line in catalogue(database) if "concordat_schema_version" not in line] == made


@pytest.mark.parametrize("already", [0, 6, 16])
def test_the_repeatable_script_upgrades_what_any_tool_has_made(database, already):
    """It runs as one prepared statement, and a second time without effect."""
    for name in NAMES[:already]:
        run(database, name)
    with psycopg.connect(database.url) as connection:
        for _ in range(2):
            connection.execute(SCRIPTS.with_suffix(".sql").read_bytes(), prepare=True)
        assert connection.execute("SHOW lock_timeout").fetchone() == ("0",)
    made = catalogue(database)
    database.execute("DROP SCHEMA public CASCADE; CREATE SCHEMA public; CREATE TABLE item (name text, value bigint)")
    assert apply(database.url).returncode == 0
    assert catalogue(database) == made


@pytest.mark.parametrize("copy", ["migrations/participant.sql", "participant-sdk/go/schema.sql",
                                  "participant-sdk/python/src/concordat_sdk/schema.sql"])
def test_the_packages_have_the_current_script(copy):
    """A Go module holds neither links nor files from outside its folder, so it has a copy. So has the Python package."""
    printed = subprocess.run([program("concordat"), "schema", "print", "--repeatable"], capture_output=True, timeout=60, check=True)
    assert (SCRIPTS.parents[1] / copy).read_bytes() == printed.stdout, "run scripts/generate-sql, and build again"


def test_dead_rows_keep_their_ids_and_new_ones_get_others(database):
    """An operator's note of a dead row's id is still right after 000005, and the next dead row takes none of theirs."""
    for name in NAMES[:NAMES.index("000005_dead_row_ids")]:
        run(database, name)
    database.execute("INSERT INTO concordat_outbox_dead (id, event_id, created_at, topic, type, reason) "
                     "SELECT i, gen_random_uuid(), now(), 'orders', 'test', 'refused' FROM unnest(ARRAY[7, 41]) i")
    run(database, "000005_dead_row_ids")
    database.execute("INSERT INTO concordat_outbox_dead (row_id, event_id, created_at, topic, type, reason) "
                     "VALUES (7, gen_random_uuid(), now(), 'orders', 'test', 'refused')")
    assert database.execute("SELECT id, row_id FROM concordat_outbox_dead ORDER BY id") == [(7, 7), (41, 41), (42, 7)]
    assert database.execute("SELECT concordat_outbox_replay_dead(42)") == [(True,)]
    assert database.execute("SELECT count(*) FROM concordat_outbox") == [(1,)]


def test_events_that_were_written_through_the_view_before_it_took_deletes_stay(database):
    """Those of before 000007 wait for the relay as all others do."""
    for name in NAMES[:NAMES.index("000007_outbox_view_takes_deletes")]:
        run(database, name)
    write = ("INSERT INTO concordat_outbox_debezium (id, aggregatetype, aggregateid, type, payload) "
             "VALUES (gen_random_uuid(), 'orders', 'ada', 'placed', '{}')")
    database.execute(write)
    run(database, "000007_outbox_view_takes_deletes")
    database.execute(write)
    database.execute("DELETE FROM concordat_outbox_debezium")
    database.execute(f"{write}; DELETE FROM concordat_outbox_debezium")
    events = "SELECT topic, convert_from(key, 'UTF8'), type, convert_from(payload, 'UTF8') FROM concordat_outbox"
    assert database.execute(events) == [("orders", "ada", "placed", "{}")] * 3


def test_functions_use_the_tables_of_their_own_schema(database):
    """Two services keep their outboxes in schemas of one database; a caller's search_path names the wrong one first."""
    for schema in ("billing", "shop"):
        database.execute(f"CREATE SCHEMA {schema}")
        for name in NAMES:
            script = (SCRIPTS / f"{name}.up.sql").read_text(encoding="utf-8")
            database.execute(f"SET search_path = {schema}; {script}")
    partitions = ("FROM pg_inherits i JOIN pg_class c ON c.oid = inhrelid WHERE inhparent = 'shop.concordat_inbox'::regclass "
                  "AND relnamespace = 'shop'::regnamespace AND relname <> 'concordat_inbox_default'")
    [(count, drop)] = database.execute(f"SELECT count(*), 'DROP TABLE ' || string_agg('shop.' || relname, ', ') {partitions}")
    database.execute(f"{drop}; SET search_path = billing, public; SELECT shop.concordat_inbox_maintain(); "
                     "INSERT INTO shop.concordat_outbox_debezium (aggregatetype, aggregateid, payload) VALUES ('o', 'a', '{}')")
    assert database.execute(f"SELECT count(*) {partitions}") == [(count,)]
    assert database.execute("SELECT (SELECT count(*) FROM billing.concordat_outbox), "
                            "(SELECT count(*) FROM shop.concordat_outbox)") == [(0, 1)]


def test_every_row_can_be_named_to_subscribers(database):
    """A publication of all tables needs an identity for each, in columns that are sent; rows of before get theirs."""
    for name in NAMES[:NAMES.index("000009_outbox_can_be_published")]:
        run(database, name)
    database.execute("INSERT INTO concordat_outbox (topic, payload) SELECT 'orders', 'x' FROM generate_series(1, 100)")
    run(database, "000009_outbox_can_be_published")
    identities = """
        SELECT c.relname, bool_and(attgenerated = '' AND attnotnull) FROM pg_class c
          LEFT JOIN pg_index i ON indrelid = c.oid AND CASE relreplident WHEN 'd' THEN indisprimary ELSE indisreplident END
          LEFT JOIN pg_attribute a ON attrelid = c.oid AND attnum = ANY (indkey)
         WHERE relnamespace = 'public'::regnamespace AND relkind = 'r' AND relname LIKE 'concordat%' GROUP BY 1"""
    found = dict(database.execute(identities))
    assert len(found) > 8
    assert all(found.values()), found
    assert database.execute("SELECT count(*) FROM concordat_outbox") == [(100,)]


def test_whoever_writes_ids_may_write_positions(database):
    """A consumer whose login was granted the inbox needs no other grant after the upgrade."""
    for name in NAMES[:NAMES.index("000010_inbox_positions")]:
        run(database, name)
    database.execute("CREATE ROLE \"Shop\" LOGIN; CREATE ROLE guest_reader LOGIN; "
                     "GRANT SELECT, INSERT ON concordat_inbox TO \"Shop\"; GRANT SELECT ON concordat_inbox TO guest_reader")
    try:
        run(database, "000010_inbox_positions")
        assert database.execute("SELECT role, right_of_role FROM unnest('{Shop,guest_reader}'::text[]) role, "
                                "unnest('{SELECT,INSERT,UPDATE}'::text[]) right_of_role "
                                "WHERE has_table_privilege(role, 'concordat_inbox_position', right_of_role)") == [
            ("Shop", "SELECT"), ("Shop", "INSERT"), ("Shop", "UPDATE")]
    finally:
        for role in ('"Shop"', "guest_reader"):
            database.execute(f"DROP OWNED BY {role}; DROP ROLE {role}")


def test_what_an_acceptor_accepts_is_whole(database):
    """The outcome of a transaction may hang on such a row: 000011 checks it when it is written, and no other row."""
    for name in NAMES:
        run(database, name)
    accept = ("UPDATE concordat_branch SET (promised_round, promised_proposer) = (1, 2), "
              "(accepted_round, accepted_proposer, accepted_value) = ({})")
    database.execute("INSERT INTO concordat_branch (xid, branch) VALUES ('x', 0)")
    for whole in ("1, 2, 'committed'", "1, 2, 'aborted'", "NULL, NULL, NULL"):
        database.execute(accept.format(whole))
    for broken in ("1, 2, 'maybe'", "1, 2, NULL", "NULL, 2, 'aborted'", "1, NULL, 'aborted'"):
        with pytest.raises(psycopg.errors.CheckViolation):
            database.execute(accept.format(broken))
