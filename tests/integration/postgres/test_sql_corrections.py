"""Every database ends with the definitions of migrations/functions and migrations/tables, and keeps them."""

import json

import psycopg
import pytest
import released
from corrected_sql import CorrectedSql, under_load
from sql_service import Calls
from test_functions import apply, order, said
from test_migrations import NAMES, SCRIPTS, catalogue, run

BUNDLE = SCRIPTS.with_suffix(".sql").read_text(encoding="utf-8")
ONE_LINE = ("postgresql/branch.sql", "no such operation", "corrected")


@pytest.fixture
def database(empty_database):
    return empty_database


def definitions(database):
    return [one for one in catalogue(database) if "concordat_schema_version" not in one and "_revision()" not in one]


def corrected_text(database):
    return json.loads(database.execute("SELECT concordat_serve('other', 'x', 0)")[0][0])["reason"]


@pytest.mark.parametrize("installer", ["command", "bundle"])
@pytest.mark.parametrize("commit", [None, *released.VERSIONS])
@pytest.mark.sampled("commit", keep=2)
def test_an_upgraded_database_equals_the_sources(database, commit, installer):
    database.execute("DROP TABLE item")
    for path in released.paths(commit, "migrations/participant") if commit else ():
        if path.endswith(".up.sql"):
            database.execute(released.text(commit, path))
    if installer == "bundle":
        database.execute(BUNDLE)
    else:
        assert apply(database.url).returncode == 0
    upgraded = definitions(database)

    functions = "".join(path.read_text(encoding="utf-8") for path in SCRIPTS.parent.glob("functions/postgresql/*.sql"))
    tables = (SCRIPTS.parent / "tables/postgresql.sql").read_text(encoding="utf-8")
    database.execute(
        "DROP SCHEMA public CASCADE; CREATE SCHEMA public; SET search_path = public, pg_temp; "
        "SET check_function_bodies = off;" + tables.replace("-- The rest needs the functions.", functions)
    )
    assert upgraded == definitions(database)


def test_a_correction_reaches_a_database_of_0_5_0_under_load(database, tmp_path):
    def prepare(calls, xid):
        work = {"steps": [f"INSERT INTO item VALUES ('{xid}')"], "vote": "yes"}
        assert said(calls.prepare(xid, 0, order(work)))[1] == "yes"

    def transact(xid):
        calls = Calls(database.url)
        with calls.connection:
            prepare(calls, xid)
            assert said(calls.finish("commit", xid, 0))[1] == "committed"

    sources = CorrectedSql(tmp_path).edit("postgresql/branch.sql", "the prepared transaction is lost", "corrected")
    sources.generate()
    database.execute(released.text(released.commit_of("0.5.0"), "migrations/participant.sql"))
    database.execute("CREATE OR REPLACE FUNCTION concordat_gid_prefix() RETURNS text LANGUAGE sql AS $$SELECT 'own'$$")
    old = Calls(database.url)
    with old.connection, under_load(transact) as xids:
        prepare(old, "in-doubt")
        assert said(old.finish("commit", "lost", 0))[2] != "corrected"
        database.execute(sources.bundle())
        assert said(old.finish("commit", "lost", 0))[2] == "corrected"
        assert said(old.finish("commit", "in-doubt", 0))[1] == "committed"
        assert old.call("gid_prefix") == "own"
    assert sorted(name for (name,) in database.execute("SELECT name FROM item")) == sorted([*xids, "in-doubt"])


def test_no_older_installer_puts_a_function_back(database, tmp_path):
    """The application's own tool has run the numbered files, so the table of versions knows nothing of them."""
    sources = CorrectedSql(tmp_path)
    (first,) = sources.edit(*ONE_LINE).generate()
    older = [first, sources.bundle(), BUNDLE]
    older += [released.text(commit, "migrations/participant.sql") for commit in released.since("0.5.0")]
    (second,) = sources.edit(ONE_LINE[0], '"corrected"', '"again"').generate()
    for name in NAMES:
        run(database, name)
    with pytest.raises(psycopg.Error, match="Run the migrations in order"):
        database.execute(second)
    database.execute(first + second)
    newest = definitions(database)
    for script in older:
        database.execute(script)
    assert apply(database.url).returncode == 0
    assert (corrected_text(database), definitions(database)) == ("again", newest)
    assert database.execute("SELECT version FROM concordat_schema_version") == []


def test_a_correction_stays_in_its_schema_and_restores_the_search_path(database, tmp_path):
    sources = CorrectedSql(tmp_path).edit(*ONE_LINE)
    sources.generate()
    database.execute(BUNDLE)
    with psycopg.connect(database.url) as connection:
        connection.execute('CREATE SCHEMA "My shop"; SET search_path = "My shop", public')
        connection.execute(sources.bundle())
        assert connection.execute("SHOW search_path").fetchone() == ('"My shop", public',)
    corrected = database.execute("SELECT proconfig FROM pg_proc WHERE prosrc LIKE '%\"corrected\"%'")
    assert (corrected, corrected_text(database)) == ([(['search_path="My shop", pg_temp'],)], ONE_LINE[1])
