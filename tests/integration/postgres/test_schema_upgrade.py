"""The tables of each release migrate with their rows. A service stays unready on older ones than those of 0.9.0."""

import json
import re
from concurrent.futures import ThreadPoolExecutor

import manual
import psycopg
import pytest
import released
from aged_postgres import install_release
from branch_process import exchange
from checks import concordat
from sql_service import Calls
from stack import call, wait_until
from test_migrations import CATALOGUE, SCRIPTS, apply, catalogue
from test_with_coordinators import coordinators  # noqa: F401

EVENT = "INSERT INTO concordat_outbox (topic, payload) VALUES ('orders', 'x')"
WORK = "INSERT INTO item VALUES ('a', 1)"
REFUSAL = (
    "Concordat's tables or this role's privileges are older than version 0.9.0. "
    "As the tables' owner, run: concordat schema apply --database URL --grant service="
)
# Every release has these columns.
ROWS = {
    "concordat_outcome (xid, branch, outcome, reason)": [("done", 0, "committed", ""), ("undone", 0, "aborted", "no")],
    "concordat_branch (xid, branch, reserved, payload, promised_round)": [("held", 0, True, "{}", 3)],
    "concordat_alarm (xid, branch, kind, detail)": [("lost", 0, "prepared_branch_lost", "gone")],
    "concordat_outbox (topic, payload)": [("orders", b"x")],
}


def problem(service):
    answer = exchange(service.port, "GET", "/readyz")
    return "" if answer.status == 200 else answer.text


def leave_branch(database, xid):
    """Prepares a branch that has published an event, as a service of any release does."""
    database.execute(f"INSERT INTO concordat_branch (xid, branch, epoch) VALUES ('{xid}', 0, 1)")
    proof = f"INSERT INTO concordat_outcome (xid, branch, outcome) VALUES ('{xid}', 0, 'committed')"
    database.execute(f"BEGIN; {proof}; {WORK}; {EVENT}; PREPARE TRANSACTION 'concordat:{xid}:0'")


@pytest.mark.parametrize("version", released.VERSIONS.values())
def test_the_rows_of_every_release_survive_the_migration(empty_database, version):
    database = empty_database
    install_release(database.execute, version)
    with psycopg.connect(database.url) as connection:
        for table, rows in ROWS.items():
            connection.cursor().executemany(f"INSERT INTO {table} VALUES ({', '.join(['%s'] * len(rows[0]))})", rows)
    database.execute("INSERT INTO concordat_inbox VALUES ((now() AT TIME ZONE 'UTC')::date, 'shipping', 'seen')")
    assert apply(database.url).returncode == 0

    for table, rows in ROWS.items():
        name, columns = table.rstrip(")").split(" (")
        assert database.execute(f"SELECT {columns} FROM {name} ORDER BY 1") == rows
    stored_ms = "(SELECT extract(epoch FROM max(day))::bigint * 1000 FROM concordat_inbox)"
    receive = f"SELECT concordat_receive('shipping', 'orders', 0, {{}}, {stored_ms}, '{{}}')"
    assert [database.execute(receive.format(*record)) for record in enumerate(("seen", "new"))] == [[(1,)], [(0,)]]
    service = database.service(schema="there")
    assert (problem(service), service.commit("done").outcome) == ("", "committed")
    assert service.prepare("undone", WORK).vote == "no"
    assert (service.prepare("new", WORK, EVENT).vote, service.commit("new").outcome) == ("yes", "committed")
    assert database.service(schema="there", style="reservation").commit("held").outcome == "committed"


@pytest.mark.parametrize(("version", "end"), [("0.1.0", "commit"), ("0.2.0", "abort")])
def test_an_operator_ends_the_branch_that_blocks_the_migration(empty_database, coordinators, version, end):  # noqa: F811
    """The operator does what the error says. The old service would send the same COMMIT PREPARED."""
    database, node = empty_database, coordinators.nodes[0].url
    install_release(database.execute, version)
    leave_branch(database, "left-behind")
    assert call("PUT", f"{node}/v1/transactions/left-behind", {"mode": "interactive", "timeout": "60s"}).status < 300
    call("POST", f"{node}/v1/transactions/left-behind/{end}", {})
    service = database.service(schema="there")
    assert REFUSAL in problem(service)

    refused = apply(database.url)
    assert refused.returncode != 0 and "run `concordat txn get XID`" in refused.stderr
    name, xid = re.search(r"the prepared transaction (\w+:([\w-]+):0)", refused.stderr).groups()
    outcome = json.loads(concordat([node], "-o", "json", "txn", "get", xid).stdout)["outcome"]
    statement = re.search(rf"(\w+ PREPARED 'NAME') if it is {outcome}", refused.stderr)[1]
    database.execute(statement.replace("NAME", name))

    assert apply(database.url).returncode == 0
    wait_until(lambda: not problem(service), "the service is ready")
    assert service.operation(end, xid).outcome == {"commit": "committed", "abort": "aborted"}[end]
    assert (database.count(), database.alarms()) == (int(end == "commit"), [])


def test_replicas_upgrade_the_tables_as_soon_as_they_are_free(empty_database):
    """They start all the same, and an orderly stop does not wait for the tables."""
    database = empty_database
    install_release(database.execute, "0.1.0")
    leave_branch(database, "left-behind")
    with ThreadPoolExecutor(3) as pool:
        first, second, third = pool.map(lambda _: database.service(), range(3))
    assert REFUSAL in problem(first)
    third.stop()
    database.execute("COMMIT PREPARED 'concordat:left-behind:0'")
    wait_until(lambda: not problem(first) and not problem(second), "both replicas are ready")
    assert first.until_done(lambda: first.prepare("new", WORK, EVENT)).vote == "yes"
    assert (second.until_done(lambda: second.commit("new")).outcome, database.count()) == ("committed", 2)


@pytest.mark.parametrize("tool", ["command", "script"])
@pytest.mark.parametrize("commit", released.since("0.5.0"))
@pytest.mark.sampled("commit", keep=2)
def test_a_released_database_keeps_its_rows_and_works(empty_database, cluster, with_tables, tool, commit):
    """The released functions write the rows. A branch stays prepared during the migration."""
    database = empty_database
    database.execute(released.text(commit, "migrations/participant.sql"))
    last_migration = released.release_of(commit).last_migration
    assert database.execute("SELECT max(version) FROM concordat_schema_version") == [(last_migration,)]
    calls = Calls(database.url)
    with calls.connection:
        for xid, decision in (("done", "commit"), ("undone", "abort"), ("open", None)):
            calls.prepare(xid, 0, {"operation": "prepare", "epoch": 1, "payload": {"steps": [WORK], "vote": "yes"}})
            if decision:
                calls.finish(decision, xid, 0)
    database.execute(EVENT)

    if tool == "command":
        assert apply(database.url).returncode == 0
    else:
        database.execute(SCRIPTS.with_suffix(".sql").read_text(encoding="utf-8"))
    service = database.service(schema="there")
    assert service.commit("open").outcome == "committed"
    command = manual.block("docs/operating/upgrade.md", "schema index").split()
    assert concordat([], *command[1:-1], database.url).returncode == 0

    def schema(rows):
        """Without the inbox's partitions, and without the test's own table."""
        return [line for (line,) in rows if not re.search(r"concordat_inbox_\d{8}|^\w+ item\b", line)]

    assert schema(database.execute(CATALOGUE)) == schema(cluster.execute(with_tables, CATALOGUE))
    assert service.commit("done").outcome == "committed"
    assert service.prepare("undone", WORK).vote == "no"
    assert (service.prepare("new", WORK, EVENT).vote, service.commit("new").outcome) == ("yes", "committed")
    assert (database.count(), database.execute("SELECT count(*) FROM concordat_outbox")) == (3, [(2,)])


@pytest.fixture
def role(empty_database):
    name = f"guest_of_{empty_database.name}"
    empty_database.execute(f"CREATE ROLE {name} LOGIN; GRANT ALL ON item TO {name}")
    return name


@pytest.mark.parametrize("style", ["prepared", "reservation"])
@pytest.mark.parametrize(("version", "lacks"), [("0.4.0", ""), ("0.8.0", ""), ("0.9.0", "concordat_use")])
def test_a_service_waits_for_newer_tables_and_privileges(empty_database, role, style, version, lacks):
    database = empty_database
    install_release(database.execute, version)
    database.execute(f"GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO {role}")
    if lacks:
        database.execute(f"REVOKE ALL ON {lacks} FROM {role}")
    service = database.service(url=database.url.replace("concordat@", f"{role}@"), style=style, interval_ms=50)
    assert REFUSAL + role in problem(service)
    for answer in (service.prepare("x", WORK), service.abort("y")):
        assert (answer.status, answer.reason) == (503, REFUSAL + role)
    assert database.execute("SELECT xid FROM concordat_branch UNION SELECT xid FROM concordat_outcome") == []

    assert concordat([], "schema", "apply", "--database", database.url, "--grant", f"service={role}").returncode == 0
    wait_until(lambda: not problem(service), "the service is ready")
    assert service.until_done(lambda: service.prepare("x", WORK)).vote == "yes"
    assert (service.commit("x").outcome, database.count()) == ("committed", 1)

    database.execute(f"REVOKE ALL ON concordat_identity FROM {role}")  # as after the restore of an old backup
    wait_until(lambda: REFUSAL in problem(service), "the service has noticed")


@pytest.mark.parametrize("may_create", [False, True], ids=["uses_the_schema", "creates_in_the_schema"])
def test_a_service_works_on_the_tables_of_0_9_0_that_it_may_not_upgrade(empty_database, role, may_create):
    database = empty_database
    database.execute(released.text(released.commit_of("0.9.0"), "migrations/participant.sql"))
    database.execute(f"GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO {role}")
    database.execute(f"GRANT {'ALL' if may_create else 'USAGE'} ON SCHEMA public TO {role}")
    before = catalogue(database)
    service = database.service(url=database.url.replace("concordat@", f"{role}@"))
    assert (problem(service), service.prepare("x", WORK).vote) == ("", "yes")
    assert (service.commit("x").outcome, database.count()) == ("committed", 1)
    assert catalogue(database) == before
    service.process.terminate()
    assert "schema_outdated" in service.process.stderr.read()
    assert apply(database.url).returncode == 0
