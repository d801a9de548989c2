"""Statements that a service gives to its branch instead of to libpqxx: prepared once, and sent together."""

from __future__ import annotations

import pytest
from branch_process import Database
from stack import wait_until
from test_sessions import ENDINGS, LEFTOVERS, NOT_PREPARED, STYLES, found_as_new, run

ROW = {"add": "INSERT INTO item VALUES ($1, $2)", "values": ["a", "1"]}


@pytest.mark.parametrize("style", STYLES)
@pytest.mark.parametrize("ending", ENDINGS)
def test_what_is_put_off_is_done_in_its_order(database: Database, style: str, ending: str) -> None:
    """By the next statement whose result is needed, by the next one through libpqxx, and at the end."""
    service = database.service(style=style, connections=1)
    sees = "SELECT count(*) = $1::bigint FROM item"
    answer = run(service, "x", ending, ROW, ROW, {"run": sees, "values": ["2"]}, ROW,
                 "DO $$ BEGIN ASSERT (SELECT count(*) = 3 FROM item), 'too late'; END $$", ROW)
    assert answer.vote == ending or answer.outcome == "committed", answer
    service.commit("x")
    assert database.count() == (4 if ending in ("yes", "one phase") else 0)


@pytest.mark.parametrize("style", STYLES)
@pytest.mark.parametrize("ending", ENDINGS)
@pytest.mark.parametrize("step", ["run", "add"])
def test_what_the_server_refuses_is_a_no(database: Database, style: str, ending: str, step: str) -> None:
    """Also when its answer comes with the end of the branch. The service's own log has all of it."""
    database.execute("ALTER TABLE item ADD CHECK (value > 0)")
    service = database.service(style=style, connections=1)
    refused = run(service, "x", ending, ROW, {step: "INSERT INTO item VALUES ($1, $2)", "values": ["card 4111", "0"]})
    if ending == "no" and step == "add":
        assert refused.reason == "told to"  # nobody has asked the server
        return
    assert refused.vote == "no" or refused.outcome == "aborted", refused
    assert refused.reason.startswith('SQLSTATE 23514: new row for relation "item" violates check constraint')
    wait_until(lambda: any("card 4111" in line for line in service.lines), "the service's own log")
    assert database.count() == 0
    assert run(service, "y", "yes", ROW).vote == "yes"


@pytest.mark.parametrize("leftover", [*LEFTOVERS, *NOT_PREPARED])
@pytest.mark.parametrize("ending", ENDINGS)
@pytest.mark.sampled("ending")
def test_sessions_are_as_new_all_the_same(database: Database, ending: str, leftover: str) -> None:
    """Whatever such a statement leaves behind: the next branch may be another tenant's."""
    database.execute("CREATE SCHEMA tenant; CREATE TABLE tenant.item (name text, value bigint)")
    leave, is_new = (LEFTOVERS | NOT_PREPARED)[leftover]
    service = database.service(connections=1)
    run(service, "x", ending, {"add": leave})
    assert found_as_new(service, is_new)


@pytest.mark.parametrize("ending", ENDINGS)
@pytest.mark.direct("a pooled handler cannot name statements")
def test_each_branch_may_prepare_a_statement_of_its_own(database: Database, ending: str) -> None:
    """Under the same name as the one before."""
    service = database.service(connections=1)
    for number in range(3):
        answer = run(service, f"x{number}", ending, ROW, {"add": "PREPARE mine AS INSERT INTO item VALUES ('a', 2)"}, {"add": "EXECUTE mine"})
        assert answer.vote == ending or answer.outcome == "committed", answer
        service.commit(f"x{number}")
    assert database.count() == (6 if ending in ("yes", "one phase") else 0)


@pytest.mark.parametrize("way", ["{}", "add"])
@pytest.mark.parametrize("ending", ENDINGS)
def test_services_may_deallocate_what_is_prepared(database: Database, ending: str, way: str) -> None:
    """As some libraries do when they give a connection back; the SDK's statements are among it."""
    service = database.service(connections=1)
    for number in range(3):
        step = "DEALLOCATE ALL" if way == "{}" else {"add": "DEALLOCATE ALL"}
        answer = run(service, f"x{number}", ending, ROW, step, ROW)
        assert answer.vote == ending or answer.outcome == "committed", answer
        service.commit(f"x{number}")
    assert database.count() == (6 if ending in ("yes", "one phase") else 0)


def test_tables_may_change_between_branches(database: Database) -> None:
    """A prepared SELECT * must not make the first branches after a migration vote no."""
    service = database.service(connections=1)
    database.execute("CREATE TABLE flag AS SELECT true AS is_set")
    assert service.prepare("x", {"run": "SELECT * FROM flag"}).vote == "yes"
    assert service.commit("x").status == 200
    database.execute("ALTER TABLE flag ALTER is_set TYPE text USING 't'")
    assert service.prepare("y", {"run": "SELECT * FROM flag"}).vote == "yes"


def test_work_that_ends_its_transaction_has_prepared_nothing(database: Database) -> None:
    """PREPARE TRANSACTION succeeds then, too."""
    service = database.service(connections=1)
    assert service.prepare("x", ROW, {"add": "ROLLBACK"}).vote == "no"
    assert (database.prepared(), database.count()) == ([], 0)


def test_values_are_whole_or_refused(database: Database) -> None:
    """A C string would end at the NUL and say something else."""
    service = database.service(connections=1)
    refused = service.prepare("x", ROW | {"values": ["a\0b", "1"]})
    assert (refused.vote, refused.reason) == ("no", "a value of a statement holds a NUL character")
    nothing = {"run": "SELECT $1::text IS NULL AND $2 = ''", "values": [None, ""]}
    assert service.prepare("y", nothing, ROW | {"values": ["it's; $1 \\", None]}).vote == "yes"
    service.commit("y")
    assert database.execute("SELECT * FROM item") == [("it's; $1 \\", None)]


TAKE = {"require": "UPDATE item SET value = value - $2::bigint WHERE name = $1 AND value >= $2::bigint", "reason": "out of stock; it's gone"}


@pytest.mark.parametrize("style", STYLES)
@pytest.mark.parametrize("ending", ["yes", "one phase"])
@pytest.mark.parametrize("behind", [[], [{"run": "SELECT true"}], ["SELECT 1"]], ids=["nothing", "run", "libpqxx"])
def test_what_must_change_a_row_says_why_it_is_a_no(database: Database, style: str, ending: str, behind: list) -> None:
    """Whichever round trip takes it along."""
    database.execute("INSERT INTO item VALUES ('lamp', 3)")
    service = database.service(style=style, connections=1)
    taken = run(service, "x", ending, TAKE | {"values": ["lamp", "2"]}, *behind)
    assert taken.vote == ending or taken.outcome == "committed", taken
    service.commit("x")
    refused = run(service, "y", ending, TAKE | {"values": ["lamp", "2"]}, ROW, *behind)
    assert (refused.vote == "no" or refused.outcome == "aborted", refused.reason) == (True, "out of stock; it's gone")
    assert database.execute("SELECT * FROM item") == [("lamp", 1)]


def test_what_must_change_a_row_changes_all_that_match(database: Database) -> None:
    database.execute("INSERT INTO item VALUES ('lamp', 3), ('desk', 3), ('sofa', 3)")
    service = database.service(connections=1)
    assert run(service, "x", "yes", {"require": "UPDATE item SET value = 0", "reason": "empty"}).vote == "yes"
    service.commit("x")
    assert database.execute("SELECT value FROM item") == [(0,)] * 3


def test_other_errors_of_what_must_change_a_row_keep_their_names(database: Database) -> None:
    service = database.service(connections=1)
    refused = service.prepare("x", TAKE | {"values": ["concordat: no row changed, x", "many"]})
    assert refused.reason == 'SQLSTATE 22P02: invalid input syntax for type bigint: "many"'


def test_work_that_ignores_errors_writes_in_its_branch_or_nowhere(database: Database) -> None:
    """What the SDK sends before it travels in the same round trip, and may have failed. Then there is no transaction."""
    database.execute("CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'no'; END $$; "
                     "CREATE CONSTRAINT TRIGGER fails AFTER INSERT ON concordat_branch DEFERRABLE INITIALLY DEFERRED "
                     "FOR EACH ROW EXECUTE FUNCTION fail()")
    service = database.service(connections=1)
    step = {"stubborn": "INSERT INTO item VALUES ('a', 1)"}
    assert service.prepare("x", step).status == 503
    assert database.count() == 0
    database.execute("DROP TRIGGER fails ON concordat_branch")
    assert service.prepare("x", step).vote == "yes"
