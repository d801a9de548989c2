"""A C++ handler does the same in a test, in two-phase commit, as a single branch, as a saga's step and locally.

The handlers are in programs/handler_table.cpp.
"""

import json
import subprocess
import uuid
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest
from branch_process import Database
from postgres import UNSYNCED, PostgresCluster
from stack import Cluster, Program, call, free_ports, program, wait_until
from test_changed_tables import migration_of

TIMES = 2  # The second run finds its statements prepared.
ENDED = "it must neither commit nor roll back"
FAILED = "a statement of the branch's work had failed"
FORMS = ["plain", "semicolon", "comment", "returning", "quoted words", "read in with", "write in with"]
FORMS += ["query of a write", "merge", "upsert"]
# A list has the rows that a yes leaves in the table `note`. A text is part of the reason of a no.
TABLE = {
    **{f"require {form} lamp": ["a"] for form in FORMS},
    **{f"require {form} {way}": "out of stock" for form in FORMS for way in ("desk", "caught")},
    "require with a rule": ["a"],
    "require a call": "require() cannot tell whether CALL has changed a row",
    "require without a reason": "the branch's work failed",
    "require lacks a value": "wrong number of values: the statement needs 1, and got 0",
    "require has a value too many": "wrong number of values: the statement needs 1, and got 2",
    "run lacks a value": "wrong number of values: the statement needs 1, and got 0",
    "column does not fit": "column 1 (sku) does not fit",
    "nothing": [],
    "add": ["a"],
    "read then write": ["lamp"],
    "read then throw": "sold out",
    "null pointer": [None],
    "only a comment": [],
    "violates a check": "SQLSTATE 23514",
    "violates a deferred key": "SQLSTATE 23503",
    "currval without nextval": "SQLSTATE 55000",
    "value names the guard": "SQLSTATE 22P02",
    "savepoint": ["a"],
    "cart with savepoints by hand": "SQLSTATE 23514",
    "cart with savepoints in the try block": "SQLSTATE 23514",
    "cart with savepoints through libpqxx": "SQLSTATE 23514",
    "cart with savepoint()": "SQLSTATE 23514",
    "release in a loop": ["a"],
    "release before a write": "SQLSTATE 23505",
    "release after two others of one name": ["a"],
    "release of a name that a rollback has freed": ["a"],
    "release that also ends a name set twice": "SQLSTATE 23505",
    "release after one that was sent twice": "SQLSTATE 23505",
    "release of a name that is set twice": "SQLSTATE 23505",
    "release of a name that libpqxx has set": "SQLSTATE 23505",
    "release of a name that libpqxx will set": "SQLSTATE 23505",
    "savepoint() takes back its writes": ["a"],
    "hooks in savepoints": [],
    "catches a deadlock": "caught",
    "swallows an error": FAILED,
    "commits": ENDED,
    "tenant": ["a"],
    "event": [],
    "notify": [],
    "temporary table": [],
    "pqxx exec": ["a"],
    "pqxx null pointer": [None],
    "pqxx second work": "still active",
    "pqxx subtransaction": "bad_cast",
    "pqxx commits": ["a"],
    "pqxx aborts": ENDED,
    "pqxx savepoint": ["a"],
    "pqxx swallows an error": FAILED,
    "pqxx prepares": ["a"],
    "pqxx prepares only earlier": "memo",
    "pqxx copy": ["a"],
    "pqxx copy throws": "a bad line",
    "pqxx copy then run": ["a"],
    "pqxx pipeline": ["a"],
    "pqxx cursor": ["a"],
}
# Here PostgreSQL itself differs.
NOT_PREPARABLE = ("notify", "temporary table")
PREPARING_PATHS = ("2pc", "test of a vote")
PATHS = ("2pc", "single branch", "saga step", "local")


class Served:
    """The handlers in a Service, behind a real node."""

    def __init__(self, stack, server, folder, url_of=None):
        self.database = Database(server)
        database_url = (url_of or server.url)(self.database.name)
        nodes = stack.enter_context(Cluster(1, folder, {"log.fsync": "false"}))
        nodes.start()
        self.node = nodes.nodes[0].url
        [port] = free_ports(1)
        self.url = f"http://127.0.0.1:{port}"
        flags = ["--listen", f"127.0.0.1:{port}", "--database", database_url, "--coordinator", self.node]
        self.process = Program("table", [program("handler_table"), *flags], folder / "table.log")
        stack.callback(self.process.kill)
        self.process.start()
        wait_until(lambda: call("GET", f"{self.url}/readyz").status == 200, "readiness", explain=self.process.log_tail)

    def submit(self, path, name):
        """Returns the reason of a no."""
        if path == "local":
            return self.locally(name=name).get("detail")
        branch = {"participant": "table", "payload": name}
        body = {
            "2pc": {"branches": [branch, branch | {"payload": "nothing"}]},
            "single branch": {"branches": [branch]},
            "saga step": {"protocol": "saga", "steps": [branch | {"name": "table", "compensation": {}}]},
        }[path]
        answer = call("PUT", f"{self.node}/v1/transactions/{uuid.uuid4()}", body | {"wait_for": "completion"})
        assert answer.member("outcome") in ("committed", "aborted"), answer
        return answer.member("detail").removeprefix("table: ") if answer.member("outcome") == "aborted" else None

    def locally(self, **order):
        answer = call("POST", f"{self.url}/local", order)
        assert answer.status == 200, self.process.log_tail()
        return answer.json

    def query(self, *words):
        answer = call("POST", f"{self.url}/query", list(words))
        assert answer.status == 200, self.process.log_tail()
        return answer.member("cells")

    def take_notes(self):
        return self.query("DELETE FROM note RETURNING text")


@pytest.fixture(scope="module")
def server():
    statistics = {"shared_preload_libraries": "pg_stat_statements", "pg_stat_statements.track_planning": "on"}
    with PostgresCluster(settings=UNSYNCED | statistics | {"autovacuum": "off"}) as server:
        server.execute("postgres", "CREATE EXTENSION pg_stat_statements")
        yield server


@pytest.fixture(scope="module")
def served(server, tmp_path_factory):
    with ExitStack() as stack:
        yield Served(stack, server, tmp_path_factory.mktemp("table"))


@pytest.fixture(scope="module")
def tested(server):
    command = [program("handler_table"), "test", server.url(), str(TIMES)]
    seen = json.loads(subprocess.check_output(command, timeout=300))
    assert sorted(seen) == sorted(TABLE)
    assert server.execute("postgres", "SELECT datname FROM pg_database WHERE datname ~ '^concordat_test'") == []
    return seen


@pytest.mark.parametrize("name", TABLE)
def test_all_paths_agree(served, tested, name):
    seen = tested[name] | {
        path: [[served.submit(path, name), served.take_notes()] for _ in range(TIMES)] for path in PATHS
    }
    for path in PREPARING_PATHS if name in NOT_PREPARABLE else ():
        assert all("cannot PREPARE" in reason for reason, _ in seen.pop(path))
    reason, notes = seen["single branch"][0]
    assert seen == {path: [[reason, notes]] * TIMES for path in seen}
    if isinstance(TABLE[name], list):
        assert (reason, notes) == (None, TABLE[name])
    else:
        assert (TABLE[name] in reason, notes) == (True, []), reason


def test_the_commit_waits_for_a_refusal_that_only_the_sdk_can_see(served):
    """PostgreSQL 15 cannot fail this MERGE when it changes no row, so a COMMIT behind it would succeed."""
    reason = served.submit("single branch", "require merge desk")
    assert (reason, served.take_notes()) == ("out of stock", [])
    assert TABLE["require a call"] in str(served.submit("single branch", "require a call"))  # on every version


def test_mixed_paths_keep_their_plans(served, server):
    """Statements such as BEGIN are never planned, so they do not count as calls."""
    names = ("require plain lamp", "require plain desk", "require merge lamp", "read then write", "read then throw")

    def play(rounds):
        for _ in range(rounds):
            for path in PATHS:
                for name in (*names, "savepoint", "event"):
                    served.submit(path, name)
                    served.query("SELECT quantity FROM stock WHERE sku = $1", "lamp")
        served.take_notes()

    play(15)
    server.execute("postgres", "SELECT pg_stat_statements_reset()")
    play(10)
    counted = server.execute(
        "postgres",
        "SELECT plans, calls, query FROM pg_stat_statements "
        "WHERE query ~* '^(select|insert|update|delete|merge|with)' ORDER BY plans DESC",
    )
    plans, calls = (sum(row[column] for row in counted) for column in (0, 1))
    print(f"{plans} plans in {calls} calls")
    assert 100 * plans < 5 * calls, counted[:5]


def test_a_query_stores_values_as_the_table_has_them_now(served):
    served.query("CREATE TABLE visit (at date)")
    for _ in range(TIMES):
        served.query("INSERT INTO visit VALUES ($1)", "2026-01-05 14:30")
        assert served.query("DELETE FROM visit RETURNING *") == ["2026-01-05"]
    served.database.execute("ALTER TABLE visit ALTER at TYPE timestamp")
    served.query("INSERT INTO visit VALUES ($1)", "2026-01-05 14:30")
    served.query("VACUUM visit")
    assert served.query("DELETE FROM visit RETURNING *") == ["2026-01-05 14:30:00"]


def test_a_query_replaces_the_connection_that_the_server_has_just_closed(served):
    for _ in range(10):
        [process] = served.query("SELECT pg_backend_pid()")
        served.database.execute(f"DO $$ BEGIN WHILE pg_terminate_backend({process}) LOOP END LOOP; END $$")
        assert served.query("SELECT pg_backend_pid()") != [process]


def test_the_log_has_the_reason_of_a_refusal(served):
    served.submit("single branch", "require plain desk")
    wait_until(lambda: "out of stock" in served.process.log_tail(), "the reason", explain=served.process.log_tail)
    assert "no row changed" not in served.process.log_tail()


@pytest.mark.parametrize(
    ("order", "kind", "hooks", "notes"),
    [
        ({}, None, ["committed"], ["a"]),
        ({"vote": "no"}, "refused", ["aborted"], []),
        ({"vote": "read_only"}, None, [], []),
        ({"then": "DO 'BEGIN RAISE deadlock_detected; END'"}, "aborted", ["aborted"], []),
        ({"then": "SELECT pg_terminate_backend(pg_backend_pid())"}, "unknown", [], []),
    ],
)
def test_a_local_transaction_tells_how_it_has_ended(served, order, kind, hooks, notes):
    seen = served.locally(name="pqxx exec", **order)
    assert (seen.get("kind"), seen["hooks"], served.take_notes()) == (kind, hooks, notes)


def test_a_local_transaction_cannot_outlast_the_abort_of_its_caller(served):
    seen = served.locally(name="nothing", nested={"name": "add"}, vote="no")
    assert served.take_notes() == []
    assert "local_transaction() cannot run inside" in seen["detail"]


def test_queries_inside_local_transactions_do_not_wait_for_each_other(served):
    """All 16 connections of the pool are in local transactions, whose queries need further ones."""
    with ThreadPoolExecutor(256) as clients:
        seen = clients.map(lambda _: served.locally(name="read then write", query="SELECT 1"), range(512))
        details = Counter(one.get("detail") for one in seen)
    assert (details, len(served.take_notes())) == ({None: 512}, 512)


def test_the_write_of_an_inner_query_outlasts_an_abort(served):
    seen = served.locally(name="pqxx exec", query="INSERT INTO note VALUES ('audit')", vote="no")
    assert (seen["kind"], served.take_notes()) == ("refused", ["audit"])


@pytest.mark.parametrize("path", ["2pc", "saga step"])
def test_a_handler_writes_through_the_pool_only_in_an_outside_block(served, path):
    write = "INSERT INTO note VALUES ('audit')"
    for statement in (write, f"DO $$ BEGIN {write}; END $$"):
        assert served.submit(path, f"query {statement}").startswith("bypass: ")
    assert (served.submit(path, "query SELECT * FROM note"), served.take_notes()) == ("it has run", [])
    assert (served.submit(path, f"outside {write}"), served.take_notes()) == ("it has run", ["audit"])


def test_a_query_without_a_connection_is_no_refusal(server, tmp_path):
    """The pool has one connection, and the database takes no second one."""
    with ExitStack() as stack:
        alone = Served(stack, server, tmp_path)
        alone.query("SELECT 1")
        server.execute("postgres", f"ALTER DATABASE {alone.database.name} ALLOW_CONNECTIONS false")
        assert alone.locally(name="nothing", query="SELECT 1")["kind"] == "aborted"


def test_an_inner_query_waits_for_a_connection_while_the_server_is_full(server, tmp_path):
    """The pool has two connections. A query that waits for a lock has one, and the local transaction the other."""
    with ExitStack() as stack:
        full, clients = Served(stack, server, tmp_path), stack.enter_context(ThreadPoolExecutor(2))
        assert "kind" not in full.locally(name="nothing", query="SELECT 1")
        name = full.database.name
        waiting = f"SELECT 1 FROM pg_stat_activity WHERE datname = '{name}' AND wait_event_type = 'Lock'"
        with migration_of("audited", full.database):
            server.execute("postgres", f"ALTER DATABASE {name} ALLOW_CONNECTIONS false")
            clients.submit(full.query, "SELECT count(*) FROM audited")
            wait_until(lambda: server.execute("postgres", waiting), "the query waits")
            local = clients.submit(full.locally, name="nothing", query="SELECT 1")
            wait_until(lambda: f'"{name}" is not currently accepting' in server.log.read_text(), "a refused connection")
        assert "kind" not in local.result()


def test_local_work_passes_the_migration_of_another_table(served):
    served.query("CREATE TABLE report (total bigint)")
    served.query("INSERT INTO report VALUES ($1)", "1")
    with migration_of("report", served.database):
        assert "kind" not in served.locally(name="add")
        assert served.query("DELETE FROM note WHERE text = $1 RETURNING text", "a") == ["a"]
