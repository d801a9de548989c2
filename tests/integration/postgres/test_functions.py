"""The SQL functions of a participant (migration 000015): what they answer, what they refuse, and beside replicas with the C++ SDK."""

from __future__ import annotations

import json
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg
import pytest
from branch_process import Database
from pgbouncer import PgBouncer
from postgres import PostgresCluster
from rights import printed_grants
from secret_files import TESTER, header_for
from sql_service import Calls, SqlService
from stack import SOURCE, Program, free_ports, program
from test_contract_check import PAYLOADS, check

WORK = {"steps": ["INSERT INTO item VALUES ('a', 1)"], "vote": "yes"}
ORDER = {"operation": "prepare", "epoch": 5}


def order(payload: object = WORK, **members: object) -> dict:
    return {**ORDER, "payload": payload, **members}


def said(answer: str) -> tuple:
    """Status, vote or outcome, reason."""
    body = json.loads(answer)
    return body["status"], body.get("vote", body.get("outcome")), body.get("reason", "")


def apply(url: str, *options: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([program("concordat"), "schema", "apply", "--database", url, *options], capture_output=True, text=True, timeout=60,
                          check=False)


def test_it_serves_one_participant_together_with_the_sdk(database: Database, tmp_path: Path) -> None:
    """Each call goes to the other replica, and all that the contract asks for is right."""
    first = database.service(interval_ms=100, grace_ms=300)
    [port] = free_ports(1)
    with SqlService(database.url) as second:
        (tmp_path / "haproxy.cfg").write_text(f"""
defaults
    mode http
    timeout connect 30s
    timeout client 30s
    timeout server 30s
listen shop
    bind 127.0.0.1:{port}
    balance roundrobin
    http-request set-header Authorization "{header_for(TESTER)['Authorization']}"
    server first 127.0.0.1:{first.port}
    server second 127.0.0.1:{second.port}
""", encoding="utf-8")
        balancer = Program("haproxy", ["/usr/sbin/haproxy", "-db", "-f", tmp_path / "haproxy.cfg"], tmp_path / "haproxy.log")
        balancer.start()
        try:
            balancer.wait_for_url(f"http://127.0.0.1:{port}/readyz")
            undo = json.dumps({"steps": ["DELETE FROM item WHERE name = '$id'"], "vote": "yes"})
            done = [check(f"http://127.0.0.1:{port}", json.dumps(work), json.dumps({"steps": [], "vote": "no"}), "--count",
                          f"""psql -At '{database.url}' -c "SELECT count(*) FROM item WHERE name = '$1'" """, *options)
                    for work, options in ((PAYLOADS["prepared"], []),
                                          ({**PAYLOADS["prepared"], "result": '{"booking": 7}'}, ["--steps", "--undo", undo]))]
        finally:
            balancer.kill()
    for one in done:
        wrong = [finding for finding in json.loads(one.stdout) if finding["verdict"] == "wrong"]
        assert (one.returncode, wrong) == (0, []), one.stderr


def test_payloads_are_recognised_with_and_without_the_digest_of_the_coordinator(calls: Calls) -> None:
    """While coordinators are upgraded, some send it and some do not."""
    same, other = {"vote": "yes", "steps": WORK["steps"]}, {**WORK, "sku": "lamp"}
    for first, second in ((None, "0d91347dbb9845f5"), ("0d91347dbb9845f5", None)):
        xid = f"x-{first}"
        assert said(calls.prepare(xid, 0, order(), first))[:2] == (200, "yes")
        assert said(calls.prepare(xid, 0, order(same, epoch=6), second))[:2] == (200, "yes")
        assert said(calls.prepare(xid, 0, order(other, epoch=7), second and "cbf29ce484222325"))[:2] == (409, None)
        assert said(calls.prepare(xid, 0, order(), first)) == (409, None, "a later epoch has been seen")


def test_work_that_ends_its_transaction_is_refused(calls: Calls, database: Database) -> None:
    """Only what PREPARE TRANSACTION keeps may be promised."""
    for end in ("ROLLBACK", "ROLLBACK; BEGIN"):
        xid = end.replace("; ", "-")
        status, vote, reason = said(calls.prepare(xid, 0, order({"steps": [*WORK["steps"], end], "vote": "yes"})))
        assert (status, vote) == (200, "no") and "the work has ended its transaction" in reason
        assert "has ended its transaction" in said(calls.work("commit-one-phase", xid, 1, {**WORK, "steps": [end]}))[2]
    assert database.prepared() == []


def test_a_failed_statement_is_never_a_yes(calls: Calls, database: Database) -> None:
    """PREPARE TRANSACTION would report a success and roll back."""
    calls.connection.execute("BEGIN")
    ending = calls.call("claim", "x", 0)
    with pytest.raises(psycopg.Error):
        calls.connection.execute("SELECT 1 / 0")
    with pytest.raises(psycopg.errors.InFailedSqlTransaction):
        calls.connection.execute(ending)
    calls.connection.execute("ROLLBACK")
    assert database.prepared() == []


def test_deferred_checks_run_before_the_vote(calls: Calls, database: Database) -> None:
    database.execute("ALTER TABLE item ADD UNIQUE (name) DEFERRABLE INITIALLY DEFERRED")
    _, vote, reason = said(calls.prepare("x", 0, order({"steps": WORK["steps"] * 2, "vote": "yes"})))
    assert vote == "no" and reason.startswith("SQLSTATE 23505: ")


@pytest.mark.parametrize("level", ["REPEATABLE READ", "SERIALIZABLE"])
def test_the_work_may_have_any_isolation_level(calls: Calls, database: Database, level: str) -> None:
    """A second delivery that began before the first one ended does not do the work again."""
    late = Calls(database.url)
    late.connection.execute(f"BEGIN ISOLATION LEVEL {level}")
    late.connection.execute("SELECT count(*) FROM item")  # its snapshot is of now
    calls.connection.execute(f"BEGIN ISOLATION LEVEL {level}")
    ending = calls.call("claim", "x", 0)
    calls.connection.execute(WORK["steps"][0])
    calls.connection.execute(ending)
    calls.connection.execute("ROLLBACK")
    assert said(calls.finish("commit", "x", 0))[1] == "committed"
    with pytest.raises(psycopg.errors.SerializationFailure) as failure:
        late.call("claim", "x", 0)
    late.connection.execute("ROLLBACK")
    assert said(late.call("answer", "prepare", "x", 0, str(failure.value), failure.value.sqlstate))[:2] == (200, "yes")
    assert database.count() == 1
    late.connection.close()


def test_other_isolation_levels_are_refused_where_they_could_judge_wrongly(database: Database) -> None:
    """Between the look for the prepared transaction and the one for its outcome a branch may commit."""
    calls = Calls(database.url, options="-c default_transaction_isolation=serializable")
    assert "ALTER ROLE concordat SET default_transaction_isolation = 'read committed'" in calls.home["problem"]
    with pytest.raises(psycopg.errors.InvalidTransactionState, match="READ COMMITTED"):
        calls.finish("commit", "x", 0)
    assert database.alarms() == []
    calls.connection.close()


def test_a_service_needs_no_more_rights_than_are_documented(database: Database) -> None:
    """What is missing is said with the GRANT that mends it."""
    for role in ("shop", "relay"):
        database.execute(f"CREATE ROLE {role} LOGIN")
    url = database.url.replace("concordat@", "shop@")
    try:
        calls = Calls(url)
        grant, = re.findall(r"GRANT .*", calls.home["problem"])
        assert "concordat_outcome" in grant and grant.endswith("TO shop")
        database.execute(printed_grants())
        database.execute("GRANT SELECT, INSERT ON item TO shop")
        assert json.loads(calls.one("SELECT concordat_ready(1)"))["problem"] is None
        assert said(calls.prepare("x", 0, order()))[1] == "yes"
        assert said(calls.finish("commit", "x", 0))[1] == "committed"
        assert said(calls.finish("abort", "x", 0))[:2] == (409, "committed")
        assert calls.call("forget") == 0
        assert said(calls.prepare("y", 0, order()))[1] == "yes"
        assert said(calls.finish("abort", "y", 0))[1] == "aborted"
        calls.connection.close()
    finally:
        for role in ("shop", "relay"):
            database.execute(f"DROP OWNED BY {role}; DROP ROLE {role}")


@pytest.mark.parametrize(("membership", "advice"), [
    ("", "GRANT theirs TO ours; ALTER ROLE ours SET role = theirs"),
    ("GRANT theirs TO ours", "GRANT theirs TO ours; ALTER ROLE ours SET role = theirs"),
    ("GRANT ours TO theirs", "ALTER ROLE theirs SET role = ours"),
], ids=["unrelated", "new-login", "old-login"])
def test_only_old_branches_of_another_login_count_against_readiness(database: Database, membership: str, advice: str) -> None:
    """A view makes the branches older. After the advised SQL, one login finishes what the other prepares."""

    def log_in(role: str) -> Calls:
        return Calls(database.url.replace("concordat@", f"{role}@"))

    def problem_after(seconds: int) -> str | None:
        database.execute(f"""CREATE OR REPLACE VIEW public.pg_prepared_xacts AS
            SELECT gid, prepared - interval '{seconds} s' AS prepared, owner, database FROM pg_catalog.pg_prepared_xacts;
            GRANT ALL ON ALL TABLES IN SCHEMA public TO ours, theirs;
            ALTER FUNCTION concordat_ready SET search_path = public, pg_catalog""")
        with (ours := log_in("ours")).connection:
            return ours.home["problem"]

    database.execute(f"CREATE ROLE ours LOGIN; CREATE ROLE theirs LOGIN; {membership}")
    try:
        assert problem_after(0) is None
        with (theirs := log_in("theirs")).connection:
            assert said(theirs.prepare("x", 0, order()))[1] == "yes"
            assert problem_after(0) is None
            assert problem_after(30).endswith(f": {advice}")
            assert said(theirs.finish("commit", "x", 0))[1] == "committed"
        database.execute(advice)
        with (theirs := log_in("theirs")).connection, (ours := log_in("ours")).connection:
            assert said(theirs.prepare("y", 0, order()))[1] == "yes"
            assert problem_after(30) is None
            assert said(ours.finish("commit", "y", 0))[1] == "committed"
    finally:
        for gid in database.prepared():
            database.execute(f"ROLLBACK PREPARED '{gid}'")
        database.execute("DROP OWNED BY ours, theirs; DROP ROLE ours, theirs")


def test_the_work_may_take_another_role_and_schema(database: Database) -> None:
    """Tenants have both. The branch still belongs to the role that can finish it."""
    database.execute("CREATE ROLE tenant; CREATE SCHEMA tenant AUTHORIZATION tenant; CREATE TABLE tenant.item (name text, value bigint); "
                     "ALTER TABLE tenant.item OWNER TO tenant")
    try:
        calls = Calls(database.url)
        steps = ["SET LOCAL search_path = tenant", "SET LOCAL ROLE tenant", *WORK["steps"]]
        assert said(calls.prepare("x", 0, order({"steps": steps, "vote": "yes"})))[1] == "yes"
        assert database.execute("SELECT owner FROM pg_prepared_xacts WHERE gid = 'concordat:x:0'") == [("concordat",)]
        assert said(calls.finish("commit", "x", 0))[1] == "committed"
        assert database.execute("SELECT count(*) FROM tenant.item") == [(1,)]
        calls.connection.close()
    finally:
        database.execute("DROP OWNED BY tenant; DROP ROLE tenant")


def test_it_works_in_a_schema_with_any_name(empty_database: Database) -> None:
    """Whatever search_path the callers have."""
    database = empty_database
    database.execute('CREATE SCHEMA "My Shop"; ALTER TABLE item SET SCHEMA "My Shop"')
    url = f"{database.url}?options=-c%20search_path%3D%22My%5C%20Shop%22"
    assert apply(url).stderr == ""
    calls = Calls(url)
    assert calls.home["schema"] == '"My Shop"'
    calls.connection.execute("SET search_path = public")
    steps = {"steps": ["""INSERT INTO "My Shop".item VALUES ('a', 1)"""], "vote": "yes"}
    assert said(calls.prepare("x", 0, order(steps)))[1] == "yes"
    assert said(calls.finish("commit", "x", 0))[1] == "committed"
    calls.connection.close()


@pytest.mark.parametrize("pool_mode", ["transaction", "session"])
def test_it_works_behind_a_pooler(database: Database, pool: ThreadPoolExecutor, pool_mode: str) -> None:
    """Nothing stays in a session that others use, and nothing is expected there."""
    with PgBouncer(database.cluster, pool_mode) as pooler:
        def branch(number: int) -> tuple:
            calls = Calls(pooler.url(database.name))
            with calls.connection:
                vote = said(calls.prepare(f"x{number}", 0, order()))[1]
                return vote, said(calls.finish("commit", f"x{number}", 0))[1], calls.one("SHOW lock_timeout")

        assert set(pool.map(branch, range(20))) == {("yes", "committed", "0")}
    assert database.count() == 20


@pytest.mark.parametrize(("operation", "votes", "answer"), [("commit-one-phase", "yes", "committed"), ("prepare", "no", "no")])
def test_what_was_answered_survives_a_crash(database: Database, operation: str, votes: str, answer: str) -> None:
    """Also where commits wait for no disk by default: each answer is a promise."""
    calls = Calls(database.url, options="-c synchronous_commit=off")
    work = {**WORK, "vote": votes}
    assert said(calls.work(operation, "x", 0, work))[1] == answer
    database.cluster.kill()
    database.cluster.start()
    calls = Calls(database.url)
    assert said(calls.call("answer", operation, "x", 0))[1] == answer
    assert database.count() == int(votes == "yes")
    calls.connection.close()


def test_it_says_when_prepared_transactions_are_switched_off(tmp_path: Path) -> None:
    """At the start, and in the reason of each refusal. Steps of sagas need none."""
    with PostgresCluster(max_prepared_transactions=0) as cluster:
        cluster.create_database("off")
        cluster.execute("off", "CREATE TABLE item (name text, value bigint)")
        assert apply(cluster.url("off")).returncode == 0
        calls = Calls(cluster.url("off"))
        assert "ALTER SYSTEM SET max_prepared_transactions = " in calls.home["problem"]
        assert json.loads(calls.call("ready", 0))["problem"] is None
        status, vote, reason = said(calls.prepare("x", 0, order()))
        assert (status, vote, reason.split(":")[0]) == (200, "no", "resource") and "max_prepared_transactions" in reason
        assert said(calls.work("commit-one-phase", "y", 0, WORK))[1] == "committed"
        calls.connection.close()


def test_a_prefix_keeps_systems_on_one_server_apart(database: Database) -> None:
    """It is replaced while nothing is prepared, and not before."""
    calls = Calls(database.url)
    assert said(calls.prepare("x", 0, order()))[1] == "yes"
    refused = apply(database.url, "--gid-prefix", "test")
    assert (refused.returncode, "branches are prepared under the prefix concordat" in refused.stderr) == (1, True)
    assert said(calls.finish("commit", "x", 0))[1] == "committed"
    assert "1 to 32 characters" in apply(database.url, "--gid-prefix", "te'st").stderr
    for _ in range(2):
        assert apply(database.url, "--gid-prefix", "test").returncode == 0
    calls = Calls(database.url)
    assert said(calls.prepare("y", 0, order()))[1] == "yes"
    assert database.prepared() == ["test:y:0"]
    assert json.loads(calls.call("in_doubt", 0))[0]["xid"] == "y"
    assert said(calls.finish("commit", "y", 0))[1] == "committed"
    calls.connection.close()


def test_results_are_limited_and_passed_on_as_they_are(calls: Calls) -> None:
    """A longer one could never be told, though the step took effect."""
    for xid, result, right in (("x", '{"b":[1, 2.50]}', "committed"), ("y", '"' + "x" * 16383 + '"', "aborted"), ("z", "{b", "aborted")):
        assert said(calls.work("commit-one-phase", xid, 0, {**WORK, "result": result}))[1] == right
    assert '"result": {"b":[1, 2.50]}' in calls.call("answer", "commit-one-phase", "x", 0)
    assert "at most 16384" in calls.call("answer", "commit-one-phase", "y", 0)


def test_a_consumer_acts_on_a_record_once(database: Database, calls: Calls) -> None:
    """Whether its id comes again or its place, also when the ids of its day are forgotten."""
    day = 86_400_000
    now = int(calls.one("SELECT extract(epoch FROM now()) * 1000"))

    def seen(offset: int, time: int, *more: object) -> bool:
        return calls.call("seen", "shipping", "orders", 0, offset, time, *more)

    assert [seen(1, now, "a"), seen(2, now, "b"), seen(1, now, "a"), seen(9, now, "b")] == [False, False, True, True]
    assert [seen(10, now, "a", "other source"), seen(11, now), seen(11, now)] == [False, False, True]
    assert seen(12, now + day, "a")
    old = now - 100 * day
    assert [calls.call("seen", "late", "orders", 0, offset, old, "a") for offset in (5, 5)] == [False, True]
    database.execute("UPDATE concordat_inbox_id SET day = day - 100")
    database.execute("SELECT concordat_inbox_maintain()")
    assert database.execute("SELECT * FROM concordat_inbox_id") == []
    assert [calls.call("seen", "late", "orders", 0, offset, old, str(offset)) for offset in (5, 6)] == [True, False]
    assert database.execute("SELECT sum(skipped) FROM concordat_inbox_position") == [(6,)]


def test_the_page_runs_as_it_stands(database: Database) -> None:
    """Every block of SQL for PostgreSQL, in its order, in psql."""
    page, _ = (SOURCE / "docs/reference/contract.md").read_text(encoding="utf-8").split("\n## MySQL and MariaDB\n")
    database.execute("CREATE TABLE stock AS SELECT 'lamp' AS sku, 10 AS quantity")
    done = subprocess.run(["psql", "-X", "-q", "-At", "-v", "ON_ERROR_STOP=1", database.url], text=True, capture_output=True, check=False, timeout=60,
                          input="\n".join(re.findall(r"```sql\n(.*?)```", page, re.DOTALL)))
    assert (done.returncode, done.stderr) == (0, "")
    for answer in ('"problem": null', '"vote": "no"', '"outcome": "committed"', '"outcome": "aborted"', '"result": '):
        assert answer in done.stdout, done.stdout
    assert database.execute("SELECT quantity FROM stock") == [(6,)]
