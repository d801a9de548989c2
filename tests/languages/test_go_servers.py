"""The library for Go on MySQL, and on a PostgreSQL without prepared transactions."""

import re

import needs
import pytest
from language import Language
from mysql_server import PASSWORD, USER, MysqlServer
from postgres import UNSYNCED, PostgresCluster
from stack import SOURCE, Program, call, free_ports, wait_until
from suites import run_suite

pytestmark = [
    pytest.mark.library("go"),
    pytest.mark.timeout(1500, func_only=True),  # without a cache, Go compiles the tests first
]

PAGE = (SOURCE / "docs/sdk/go.md").read_text(encoding="utf-8")


@pytest.fixture(scope="module")
def go():
    language = Language("go")
    language.install()
    return language


@pytest.fixture(scope="module")
def server():
    needs.mysql()
    with MysqlServer("mysql", "--skip-log-bin") as server:
        yield server


def test_the_page_leads_to_a_first_commit(go, server, coordinator, tmp_path):
    setup = SOURCE / "participant-sdk/go/examples/warehouse/setup.sql"
    server.execute(None, *setup.read_text(encoding="utf-8").splitlines())
    dsn = re.search(r"DSN='(.*)'", PAGE)[1].replace(":3306", f":{server.port}")
    [port], node = free_ports(1), coordinator.urls[0]
    command = ["env", f"DSN={dsn}", f"PORT={port}", f"CONCORDAT_COORDINATORS={node}", go.build / "bin/warehouse"]
    service = Program("warehouse", command, tmp_path / "log")
    service.start()
    try:
        urls = f"http://127.0.0.1:{port}/readyz", f"{node}/v1/participants/warehouse"
        wait_until(lambda: all(call("GET", url).status == 200 for url in urls), "it is ready", 300, service.log_tail)
        submission = {"branches": [{"participant": "warehouse", "payload": {"sku": "lamp", "quantity": 1}}]}
        answer = call("PUT", f"{node}/v1/transactions/first-lamp", submission, timeout=100)
        assert answer.member("outcome") == "committed", answer.text
        wait_until(lambda: server.execute("warehouse", "SELECT quantity FROM stock") == [(9,)], "nine lamps are left")
    finally:
        service.kill()


def test_its_own_tests_pass(go, server):
    server.create_database("bare")
    server.create_database("hall")
    server.apply_schema("hall")
    server.create_user("limited", "USAGE")
    server.execute(
        "hall",
        "CREATE TABLE seats (id int PRIMARY KEY)",
        "GRANT SELECT, INSERT, UPDATE, DELETE, EXECUTE ON hall.* TO limited",
    )
    for database in ("old_tables", "old_privileges"):
        server.create_database(database)
    server.apply_schema("old_privileges")
    server.create_user("outdated", "EXECUTE")
    for table in ("concordat_inbox", "concordat_inbox_position"):
        server.execute("old_privileges", f"GRANT ALL ON {table} TO outdated")
    rest = f"{PASSWORD}@tcp(127.0.0.1:{server.port})/hall"
    with PostgresCluster(max_prepared_transactions=0, settings=UNSYNCED) as postgres:
        databases = {"MYSQL_DSN": f"{USER}:{rest}", "LIMITED_DSN": f"limited:{rest}", "DATABASE_URL": postgres.url()}
        run_suite(go, "mysql", OUTDATED_DSN=f"outdated:{rest}", ROOT_URL=server.root_url("%s"), **databases)
