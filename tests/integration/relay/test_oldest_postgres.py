"""A smoke test of the oldest PostgreSQL that the manual promises. It lies here because it needs a broker."""

import contextlib
import json
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from branch_process import Database
from conftest import Outbox, write_events
from postgres import UNSYNCED, PostgresCluster, oldest_binaries
from secret_files import TESTER, file_for
from sql_service import SqlService
from stack import SOURCE, program, wait_until

WORK = "INSERT INTO item VALUES ('$id', 1)"
PREPARED = {"steps": [WORK], "vote": "yes"}
RESERVED = {"steps": [], "confirm": [WORK], "release": [], "vote": "yes"}
EAGER = {"interval_ms": 100, "grace_ms": 300}
UNDO = {"steps": ["DELETE FROM item WHERE name = '$id'"], "vote": "yes"}


@pytest.fixture(scope="module")
def oldest():
    with oldest_binaries() as binaries, PostgresCluster(settings=UNSYNCED, binaries=binaries) as server:
        page = (SOURCE / "docs/operating/postgresql.md").read_text(encoding="utf-8")
        assert f"PostgreSQL {server.version} or newer" in page
        yield server


@pytest.fixture
def databases(oldest):
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(contextlib.closing(Database(oldest))) for _ in range(3)]


def concordat(*arguments):
    done = subprocess.run([program("concordat"), *arguments], capture_output=True, text=True, timeout=300, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def check_contract(database, url, work, options):
    """Checks branches, and then steps of sagas."""
    count = (
        f"""'{database.cluster.binaries}/psql' -XAt {database.url} -c "SELECT count(*) FROM item WHERE name = '$1'" """
    )
    check = ("participant", "check", url, "--count", count, "--no", json.dumps({"steps": [], "vote": "no"}), *options)
    concordat(*check, "--yes", json.dumps(work))
    concordat(*check, "--yes", json.dumps(PREPARED), "--steps", "--undo", json.dumps(UNDO))


def test_cpp_and_the_sql_functions_keep_to_the_contract(databases):
    """Two services in C++ install the schema. The third database gets the repeatable script. The checks mostly wait."""
    prepared, reserved, scripted = databases
    scripted.execute((SOURCE / "migrations/participant.sql").read_text(encoding="utf-8"))
    scripted.service(schema="there", **EAGER)  # SqlService has no recovery
    urls = [prepared.service(**EAGER).base_url, reserved.service(style="reservation", **EAGER).base_url]
    with SqlService(scripted.url) as functions, ThreadPoolExecutor(3) as pool:
        options = [("--secret-file", file_for(TESTER))] * 2 + [()]
        list(pool.map(check_contract, databases, [*urls, functions.url], [PREPARED, RESERVED, PREPARED], options))


def test_events_pass_outbox_relay_and_inbox(oldest, kafka, tmp_path):
    outbox = Outbox(oldest, kafka, tmp_path)
    outbox.make_effect_table()
    topic = outbox.topic()
    with outbox.relay() as relay, outbox.worker(topic) as worker:
        write_events(outbox, topic, "--events", "100")
        written = outbox.execute("SELECT event_id::text FROM relay_ledger ORDER BY 1")
        assert len(written) >= 100
        outbox.wait_empty(relay.log)
        wait_until(lambda: outbox.execute("SELECT message_id FROM effect ORDER BY 1") == written, worker.log)
        assert relay.get("/v1/outbox")[0] == 200
    assert f"worker-{outbox.number}" in concordat("inbox", "status", "--database", outbox.url)
