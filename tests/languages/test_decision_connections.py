"""A service opens further connections for decisions on demand, and goes on if the server refuses them."""

import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from postgres import UNSYNCED, PostgresCluster
from secret_files import file_for, header_for
from stack import call, free_ports, program, wait_until

CALLERS = 12
SHORTEST_WAIT = 3  # seconds after which a library may give up its wait for a connection
SESSIONS = "SELECT count(*) FROM pg_stat_activity WHERE usename = 'modest'"


@pytest.fixture
def server():
    with PostgresCluster(settings=UNSYNCED) as cluster:
        cluster.execute("postgres", "CREATE ROLE modest LOGIN; GRANT CREATE ON SCHEMA public TO modest")
        apply = [program("concordat"), "schema", "apply", "--database", cluster.url(), "--grant", "service=modest"]
        subprocess.run(apply, check=True, timeout=60)
        cluster.execute("postgres", "INSERT INTO concordat_branch (xid, branch) VALUES ('x', 0)")
        yield cluster


@pytest.fixture
def url(language, server, tmp_path):
    [port] = free_ports(1)
    database = server.url().replace("concordat@", "modest@")
    service = language.service("service", port, database, tmp_path / "orders.log", secret_file=file_for("orders"))
    service.start()
    try:
        wait_until(lambda: call("GET", f"http://127.0.0.1:{port}/readyz").status == 200, "ready", 180, service.log_tail)
        yield f"http://127.0.0.1:{port}"
    finally:
        service.kill()


def seal(url):
    began = time.monotonic()
    answer = call("POST", f"{url}/v1/branches/x/0/seal", {"operation": "seal", "epoch": 1}, 60, header_for("orders"))
    return answer.status, time.monotonic() - began


def seal_behind_a_lock(server, url, until):
    with ThreadPoolExecutor(CALLERS) as callers, psycopg.connect(server.url()) as holder:
        holder.execute("SELECT FROM concordat_branch FOR UPDATE")
        answers = [callers.submit(seal, url) for _ in range(CALLERS)]
        wait_until(lambda: until() or any(one.done() for one in answers), "the calls wait")
        has_happened = until()
    return has_happened, [one.result() for one in answers]


@pytest.mark.sampled("language")
def test_decisions_share_the_connections_that_the_server_grants(server, url):
    def count(condition=""):
        return server.execute("postgres", SESSIONS + condition)[0][0]

    usual = count()
    server.execute("postgres", f"ALTER ROLE modest CONNECTION LIMIT {usual + 1}")

    def meets_a_refusal():
        is_refused, answers = seal_behind_a_lock(server, url, lambda: "too many conn" in server.log.read_text())
        assert all(status == 200 or seconds > SHORTEST_WAIT for status, seconds in answers), answers
        return is_refused

    wait_until(meets_a_refusal, "the server refuses a connection")
    server.execute("postgres", "ALTER ROLE modest CONNECTION LIMIT -1")
    wait_until(
        lambda: seal_behind_a_lock(server, url, lambda: count(" AND wait_event_type = 'Lock'") >= 8)[0],
        "eight decisions run at once",
    )
    wait_until(lambda: count() <= usual + 4, "the further connections close", 180)
