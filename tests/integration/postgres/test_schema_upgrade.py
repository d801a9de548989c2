"""A service of this version on the tables of a released one: it serves first, and upgrades them as soon as they are free."""

import re
from concurrent.futures import ThreadPoolExecutor

import manual
import pytest
import released
from checks import concordat
from sql_service import Calls
from stack import wait_until
from test_migrations import CATALOGUE, NAMES, SCRIPTS, apply, catalogue, run

EVENT = "INSERT INTO concordat_outbox (topic, payload) VALUES ('orders', 'x')"


@pytest.fixture
def database(empty_database):
    """With the tables of version 0.1.0, which another tool has made, and a branch that has locked the outbox."""
    for name in NAMES[:NAMES.index("000007_outbox_view_takes_deletes")]:
        run(empty_database, name)
    before = empty_database.service(schema="there")
    assert before.prepare("left-behind", "INSERT INTO item VALUES ('a', 1)", EVENT).vote == "yes"
    before.stop()
    return empty_database


def tables(database):
    return [line for line in catalogue(database) if "concordat_schema_version" not in line]


def test_branches_in_doubt_end_before_newer_tables_are_made(database, coordinator):
    """Only this service can finish what keeps it from new tables: it starts, with two replicas at once, and does so."""
    old = tables(database)
    with ThreadPoolExecutor(2) as pool:
        first, second = pool.map(
            lambda _: database.service(coordinator=coordinator.url, interval_ms=100, grace_ms=100), range(2))
    assert tables(database) == old
    assert first.prepare("beside", "INSERT INTO item VALUES ('b', 1)", EVENT).vote == "yes"
    assert second.commit("beside").status == 200
    coordinator.outcomes["left-behind"] = "committed"
    wait_until(lambda: database.execute("SELECT max(version) FROM concordat_schema_version") == [(int(NAMES[-1][:6]),)],
               "the newest tables are there")
    assert (database.count("a"), database.count("b")) == (1, 1)
    assert database.execute("SELECT count(*) FROM concordat_outbox") == [(2,)]


def test_who_asks_for_nothing_but_tables_hears_why_there_are_none(database):
    """The service beside it starts all the same, and an orderly stop does not wait for them."""
    refused = apply(database.url)
    assert refused.returncode != 0
    assert "the prepared transaction concordat:left-behind:0; nothing was changed" in refused.stderr
    database.service().stop()
    assert database.prepared() == ["concordat:left-behind:0"]


@pytest.mark.parametrize("tool", ["command", "script"])
@pytest.mark.parametrize("commit", released.since("0.5.0"))
@pytest.mark.sampled("commit", keep=2)
def test_a_released_database_keeps_its_rows_and_works(empty_database, cluster, with_tables, tool, commit):
    """The released functions write the rows. This version finishes a prepared branch, and then upgrades."""
    database = empty_database
    database.execute(released.text(commit, "migrations/participant.sql"))
    last_migration = released.release_of(commit).last_migration
    assert database.execute("SELECT max(version) FROM concordat_schema_version") == [(last_migration,)]
    work = "INSERT INTO item VALUES ('a', 1)"
    calls = Calls(database.url)
    with calls.connection:
        for xid, decision in (("done", "commit"), ("undone", "abort"), ("open", None)):
            calls.prepare(xid, 0, {"operation": "prepare", "epoch": 1, "payload": {"steps": [work], "vote": "yes"}})
            if decision:
                calls.finish(decision, xid, 0)
    database.execute(EVENT)

    service = database.service(schema="there")
    assert service.commit("open").outcome == "committed"
    if tool == "command":
        assert apply(database.url).returncode == 0
    else:
        database.execute(SCRIPTS.with_suffix(".sql").read_text(encoding="utf-8"))
    command = manual.block("docs/operating/upgrade.md", "schema index").split()
    assert concordat([], *command[1:-1], database.url).returncode == 0

    def schema(rows):
        """Without the inbox's partitions, and without the test's own table."""
        return [line for (line,) in rows if not re.search(r"concordat_inbox_\d{8}|^\w+ item\b", line)]

    assert schema(database.execute(CATALOGUE)) == schema(cluster.execute(with_tables, CATALOGUE))
    assert service.commit("done").outcome == "committed"
    assert service.prepare("undone", work).vote == "no"
    assert (service.prepare("new", work, EVENT).vote, service.commit("new").outcome) == ("yes", "committed")
    assert (database.count(), database.execute("SELECT count(*) FROM concordat_outbox")) == (3, [(2,)])


@pytest.mark.parametrize("may_create", [False, True], ids=["uses_the_schema", "creates_in_the_schema"])
@pytest.mark.parametrize("commit", released.since("0.5.0"))
@pytest.mark.sampled("commit")
def test_a_service_starts_on_older_tables_that_it_may_not_upgrade(empty_database, commit, may_create):
    database, role = empty_database, f"guest_of_{empty_database.name}"
    database.execute(released.text(commit, "migrations/participant.sql"))
    database.execute(f"CREATE ROLE {role} LOGIN")
    database.execute(f"GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO {role}")
    database.execute(f"GRANT {'ALL' if may_create else 'USAGE'} ON SCHEMA public TO {role}")
    before = catalogue(database)
    service = database.service(url=database.url.replace("concordat@", f"{role}@"))
    assert service.prepare("x", "INSERT INTO item VALUES ('a', 1)").vote == "yes"
    assert (service.commit("x").outcome, database.count()) == ("committed", 1)
    assert catalogue(database) == before
    service.process.terminate()
    is_older = released.release_of(commit).last_migration < int(NAMES[-1][:6])
    assert ("schema_outdated" in service.process.stderr.read()) == is_older
    assert apply(database.url).returncode == 0
