"""Gives the servers to participant-sdk/typescript/tests/on_mysql.ts."""

import needs
import pytest
from language import Language
from mysql_server import PASSWORD, MysqlServer
from postgres import UNSYNCED, PostgresCluster
from suites import run_suite


@pytest.mark.library("typescript")
@pytest.mark.timeout(1500, func_only=True)  # the packages may have to be installed
def test_typescript_on_mysql() -> None:
    needs.mysql()
    with (
        MysqlServer("mysql", "--skip-log-bin") as server,
        PostgresCluster(max_prepared_transactions=0, settings=UNSYNCED) as postgres,
    ):
        postgres.create_database("shop")
        server.create_database("shop")
        server.create_user("modest", "USAGE")
        server.execute(None, "GRANT ALL ON shop.* TO modest")
        server.execute(None, "GRANT USAGE ON *.* TO shop WITH GRANT OPTION")
        urls = {
            "DATABASE_URL": server.url("shop") + "?allowPublicKeyRetrieval=true",
            "MODEST_URL": server.url("shop", login=f"modest:{PASSWORD}"),
            "POSTGRES_URL": postgres.url("shop"),
        }
        run_suite(Language("typescript"), "mysql", **urls)
