"""Branches of all tenants share the connections of a pool: each must find a session as new."""

from __future__ import annotations

import pytest
from branch_process import Answer, BranchService, Database

pytestmark = pytest.mark.both_routes

STYLES = ("prepared", "reservation")
ENDINGS = ("yes", "no", "read_only", "one phase")
INSERT = "INSERT INTO item VALUES ('a', 1)"

# What a branch leaves behind, and what is true in a session that has nothing of it.
LEFTOVERS = {
    "search_path": ("SET search_path = tenant", "current_schema() = 'public'"),
    "search_path of the transaction": ("SET LOCAL search_path = tenant", "current_schema() = 'public'"),
    "read-only session": ("SET default_transaction_read_only = on", "current_setting('transaction_read_only') = 'off'"),
    "setting of an application": ("SET app.tenant = 'ada'", "coalesce(current_setting('app.tenant', true), '') = ''"),
    "session lock": ("SELECT pg_advisory_lock(7)",
                     "NOT EXISTS (SELECT FROM pg_locks WHERE pid = pg_backend_pid() AND locktype = 'advisory' AND objid = 7)"),
    "prepared statement": ("PREPARE mine AS SELECT 1", "NOT EXISTS (SELECT FROM pg_prepared_statements WHERE NOT starts_with(name, 'concordat_'))"),
}
# PostgreSQL prepares no transaction that has made one of these.
NOT_PREPARED = {
    "temporary table": ("CREATE TEMPORARY TABLE item (name text, value bigint)", "to_regclass('pg_temp.item') IS NULL"),
    "notifications": ("LISTEN mine", "NOT EXISTS (SELECT FROM pg_listening_channels())"),
    "cursor": ("DECLARE mine CURSOR WITH HOLD FOR SELECT 1", "NOT EXISTS (SELECT FROM pg_cursors WHERE name = 'mine')"),
}


def run(service: BranchService, xid: str, ending: str, *steps: object) -> Answer:
    if ending == "one phase":
        return service.operation("commit-one-phase", xid, payload={"steps": list(steps)})
    return service.prepare(xid, *steps, vote=ending)


def found_as_new(service: BranchService, is_new: str) -> bool:
    """Whether the next branch on the only connection is in a session of which `is_new` is true."""
    check = f"DO $$ BEGIN ASSERT ({is_new}), 'something is left'; END $$"
    answer = service.prepare("next", check, INSERT)
    assert answer.vote == "yes" or "something is left" in answer.reason, answer
    return answer.vote == "yes" and service.commit("next").status == 200


@pytest.mark.parametrize("style", STYLES)
@pytest.mark.parametrize("ending", ENDINGS)
@pytest.mark.parametrize("leftover", [*LEFTOVERS, *NOT_PREPARED])
@pytest.mark.sampled("ending")
def test_branch_finds_nothing_of_the_one_before(database: Database, style: str, ending: str, leftover: str) -> None:
    """Else it works in another tenant's schema, or waits for a lock that nobody will release."""
    database.execute("CREATE SCHEMA tenant; CREATE TABLE tenant.item (name text, value bigint)")
    leave, is_new = (LEFTOVERS | NOT_PREPARED)[leftover]
    service = database.service(style=style, connections=1)
    answer = run(service, "x", ending, leave)
    refused = ending == "yes" and style == "prepared" and leftover in NOT_PREPARED
    expected = {"no": ("no", None), "one phase": (None, "committed")}.get(ending, (ending, None))
    assert (answer.vote, answer.outcome) == (("no", None) if refused else expected), answer
    assert found_as_new(service, is_new)
    assert database.count() == 1


@pytest.mark.parametrize("style", STYLES)
@pytest.mark.direct("a pooled handler cannot name statements")
def test_statements_prepared_through_libpqxx(database: Database, style: str) -> None:
    """libpqxx remembers what it has prepared: it must not take the last branch's statement for this one's."""
    service = database.service(style=style, connections=1)
    for number in range(3):
        name = f"b{number % 2}"
        assert service.prepare(f"x{number}", {"prepared": f"INSERT INTO item VALUES ('{name}', 1)"}).vote == "yes"
        assert service.commit(f"x{number}").status == 200
    assert (database.count("b0"), database.count("b1")) == (2, 1)


@pytest.mark.direct("a pool needs a role with durable commits")
def test_settings_of_the_sdk_stay(database: Database) -> None:
    """Whatever a branch does to them, the next one is limited and durable as the service was set up."""
    database.execute(f"ALTER DATABASE {database.name} SET synchronous_commit = off")
    service = database.service(connections=1, lock_timeout_ms=1234)
    names = ("lock_timeout", "statement_timeout", "synchronous_commit", "default_transaction_isolation", "client_encoding",
             "standard_conforming_strings")
    told = " || ' ' || ".join(f"current_setting('{name}')" for name in names)
    spoil = ["SET lock_timeout = 1", "SET statement_timeout = 60000", "SET synchronous_commit = off",
             "SET default_transaction_isolation = serializable", "SET client_encoding = LATIN1",
             "SET standard_conforming_strings = off"]
    for ending in ENDINGS:
        run(service, ending.replace(" ", "_"), ending, *spoil)
        service.prepare(f"after_{ending}".replace(" ", "_"), f"INSERT INTO item SELECT {told}, 1")
        assert service.commit(f"after_{ending}".replace(" ", "_")).status == 200
    assert database.execute("SELECT DISTINCT name, count(*) FROM item GROUP BY name") == [
        ("1234ms 30s on read committed UTF8 on", len(ENDINGS))]


def test_settings_in_the_url_win(database: Database) -> None:
    """Who writes a time-out into the URL means it, in every branch."""
    options = "-c%20lock_timeout%3D321%20-c%20statement_timeout%3D45s%20-c%20search_path%3Dpublic"
    service = database.service(url=f"{database.url}?options={options}&application_name=shop%3F", connections=1)
    told = " || ' ' || ".join(f"current_setting('{name}')"
                              for name in ("lock_timeout", "statement_timeout", "search_path", "application_name"))
    for xid in ("x", "y"):
        assert service.prepare(xid, f"INSERT INTO item SELECT {told}, 1", "SET lock_timeout = 1").vote == "yes"
        assert service.commit(xid).status == 200
    assert database.execute("SELECT name, count(*) FROM item GROUP BY name") == [("321ms 45s public shop?", 2)]
