"""Gives the servers to participant-sdk/java/tests/src/store/OnMysql.java."""

import needs
import pytest
from language import Language
from mysql_server import PASSWORD, MysqlServer
from postgres import UNSYNCED, PostgresCluster
from suites import run_suite


@pytest.mark.library("java")
@pytest.mark.timeout(1500, func_only=True)  # the library may have to be built
def test_java_on_mysql() -> None:
    needs.mysql()
    with (
        MysqlServer("mysql", "--skip-log-bin") as server,
        PostgresCluster(max_prepared_transactions=0, settings=UNSYNCED) as postgres,
    ):
        postgres.create_database("shop")
        for database in ("shop", "flyway", "liquibase", "old_tables", "old_privileges"):
            server.create_database(database)
        for user, rights in (("owner", "ALL"), ("modest", "USAGE"), ("reader", "SELECT")):
            server.create_user(user, rights)
        server.execute("shop", "GRANT ALL ON shop.* TO modest", "CREATE TABLE legacy (a int) ENGINE MyISAM")
        server.apply_schema("old_privileges")
        server.create_user("outdated", "EXECUTE")
        for table in ("concordat_inbox", "concordat_inbox_position"):
            server.execute("old_privileges", f"GRANT ALL ON {table} TO outdated")
        options = f"user=%s&password={PASSWORD}&sslMode=DISABLED&allowPublicKeyRetrieval=true&useLocalSessionState=true"
        urls = {"MYSQL_URL": f"jdbc:mysql://127.0.0.1:{server.port}/%s?{options}", "DATABASE_URL": postgres.url("shop")}
        run_suite(Language("java"), "mysql", ROOT_URL=server.root_url("%s"), **urls)
