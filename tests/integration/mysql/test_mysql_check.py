"""`concordat check` names the faults that are planted in a real server, and their remedies work."""

import contextlib

import pymysql
import pytest
from checks import Check, check_until, concordat
from mysql_branches import Database, new_name
from mysql_server import PASSWORD, UNSYNCED, USER, MysqlServer
from secret_files import node_settings
from stack import Cluster, register_participant, wait_until

SETTINGS = {"participants.recheck_after": "1s", "check.accept": "no-spare-node,no-backup"}
SEMI_SYNC = {
    "mariadb": ("master", "slave", ()),
    "mysql": ("source", "replica", ("--plugin-load-add=semisync_source.so", "--plugin-load-add=semisync_replica.so")),
}


@pytest.mark.parametrize("kind", ["mariadb", "mysql"], ids=["on_mariadb", "on_mysql"])
@pytest.mark.sampled("kind")
def test_each_fault_is_named_and_its_remedy_works(kind, tmp_path):
    source, follower, plugins = SEMI_SYNC[kind]
    with contextlib.ExitStack() as stack:
        server = stack.enter_context(MysqlServer(kind, *UNSYNCED[kind], *plugins))
        database = Database(server, "reservation", tmp_path)
        stack.callback(database.stop_services)
        service = database.service(participant="stock")
        group = stack.enter_context(Cluster(1, tmp_path, SETTINGS | node_settings()))
        group.start()
        [(identity,)] = wait_until(lambda: database.execute("SELECT id FROM concordat_identity"), "it has an id")
        register_participant(group, "stock", service.url, database=identity)
        assert "concordat schema apply" in check_until(group.urls, ["no-facts"]).findings["no-facts"]["remedy"]
        server.apply_schema(database.name)
        check_until(group.urls, ["no-standby"])

        server.execute(None, f"SET GLOBAL rpl_semi_sync_{source}_enabled = ON")
        check_until(group.urls, ["standby-away"])
        server.execute(None, f"SET GLOBAL rpl_semi_sync_{source}_timeout = 3600000")
        options = (*UNSYNCED[kind], *plugins, f"--rpl-semi-sync-{follower}-enabled=ON")
        stack.enter_context(MysqlServer(kind, *options, primary=server))
        assert {"semi-sync-expires", "no-connection-limit"} <= set(check_until(group.urls, []).advice)
        server.execute(None, f"SET GLOBAL rpl_semi_sync_{source}_timeout = 4294967295")
        server.execute(None, f"ALTER USER {USER} WITH MAX_USER_CONNECTIONS 100")
        service.kill()  # A session keeps the limit with which it has begun.
        service.start()
        advice = ("semi-sync-expires", "no-connection-limit")
        wait_until(lambda: not any(map(check_until(group.urls, []).advice.get, advice)), "the advice has ended")

        [(sessions,)] = database.execute("SELECT @@max_connections")
        with contextlib.ExitStack() as others:
            server.execute(None, "SET GLOBAL max_connections = 20")
            with contextlib.suppress(pymysql.OperationalError):
                while True:
                    others.enter_context(server.connect(None))
            wait_until(lambda: "no-free-connections" in Check(group.urls).advice, "the check names the full server")
        wait_until(lambda: "no-free-connections" not in Check(group.urls).advice, "the advice has ended")
        server.execute(None, f"SET GLOBAL max_connections = {sessions}")

        for condition, fault, remedy in [
            (
                "innodb-flush",
                "SET GLOBAL innodb_flush_log_at_trx_commit = 2",
                "SET GLOBAL innodb_flush_log_at_trx_commit = 1",
            ),
            ("sync-binlog", "SET GLOBAL sync_binlog = 0", "SET GLOBAL sync_binlog = 1"),
            (
                "unsafe-table",
                "CREATE TABLE ledger (amount bigint) ENGINE = MyISAM",
                "ALTER TABLE ledger ENGINE = InnoDB",
            ),
        ]:
            database.execute(fault)
            check_until(group.urls, [condition])
            database.execute(remedy)
            check_until(group.urls, [])

        server.terminate()
        server.command += ["--skip-log-bin", "--innodb-doublewrite=OFF"]
        server.start()
        check_until(group.urls, ["no-archive", "doublewrite", "no-standby"])


@pytest.fixture
def urls(database, tmp_path):
    """The nodes of a group with one sound service, which has the rights of the manual. Its server has no replica."""
    user = new_name()
    database.server.apply_schema(database.name)
    database.server.create_user(user, "XA_RECOVER_ADMIN" if database.style == "xa" else "USAGE")
    database.execute(f"GRANT SELECT, INSERT, UPDATE, DELETE, EXECUTE ON {database.name}.* TO {user}")
    service = database.service(url=database.server.url(database.name, login=f"{user}:{PASSWORD}"), participant="stock")
    with Cluster(
        1, tmp_path, SETTINGS | node_settings() | {"check.accept": SETTINGS["check.accept"] + ",no-standby"}
    ) as group:
        group.start()
        [(identity,)] = wait_until(lambda: database.execute("SELECT id FROM concordat_identity"), "it has an id")
        register_participant(group, "stock", service.url, database=identity)
        check_until(group.urls, [])
        yield group.urls


@contextlib.contextmanager
def prepared_by_another_program(database, format_id):
    xa_id = f"'{new_name()}', 'other', {format_id}"
    write = "INSERT INTO concordat_fence VALUES (UUID(), 1)"
    database.execute(f"XA START {xa_id}", write, f"XA END {xa_id}", f"XA PREPARE {xa_id}")
    try:
        yield
    finally:
        database.execute(f"XA ROLLBACK {xa_id}")


@pytest.mark.parametrize("style", ["xa_on_mysql"])
@pytest.mark.parametrize("format_id", [0, 131077])
def test_an_xa_transaction_of_another_format_is_named(database, urls, format_id):
    with prepared_by_another_program(database, 1):
        check_until(urls, [])
        with prepared_by_another_program(database, format_id):
            check = check_until(urls, ["other-xa-format"])
            assert check.verdicts["survives-crash"] == "fails"
            assert check.findings["other-xa-format"]["cause"].endswith(": 1")
            database.execute("SET GLOBAL read_only = ON")
            try:
                check_until(urls, ["database-problem"], "--accept", "other-xa-format")
            finally:
                database.execute("SET GLOBAL read_only = OFF")
        check_until(urls, [])


@pytest.mark.parametrize("style", ["reservations_on_mysql"])
def test_other_xa_formats_do_not_concern_a_service_without_xa(database, urls):
    with prepared_by_another_program(database, 7):
        check_until(urls, [])


def test_a_lax_sql_mode_is_named_if_the_outbox_is_in_use(database, urls):
    """The tests' servers are lax, so `urls` has shown that a service without events passes."""
    [(lax,)] = database.execute("SELECT @@GLOBAL.sql_mode")
    publish = "INSERT INTO concordat_outbox (topic) VALUES (REPEAT('t', 250))"
    database.execute(publish)
    check_until(urls, ["lax-sql-mode", "no-relay"])
    database.execute(
        "DELETE FROM concordat_outbox",
        "UPDATE concordat_outbox_lease SET owner = 'relay', epoch = 1, expires_at = '2999-01-01'",
    )
    assert check_until(urls, ["lax-sql-mode"]).verdicts["events-arrive"] == "fails"
    try:
        for mode in ("STRICT_TRANS_TABLES", "STRICT_ALL_TABLES", "TRADITIONAL"):
            database.execute(f"SET GLOBAL sql_mode = '{lax},{mode}'")
            check_until(urls, [])
            with pytest.raises(pymysql.DataError, match="too long"):
                database.execute(publish)
    finally:
        database.execute(f"SET GLOBAL sql_mode = '{lax}'")


def test_dropped_tables_are_named_and_the_remedy_works(database, urls):
    def repair():
        assert concordat(urls, "schema", "apply", "--database", database.server.url(database.name)).returncode == 0

    database.execute("DROP TABLE concordat_inbox_id")
    check = check_until(urls, ["missing-tables"])
    assert (check.verdicts["one-outcome"], check.verdicts["events-arrive"]) == ("holds", "fails")
    assert check.findings["missing-tables"]["cause"].endswith(": concordat_inbox_id")
    assert "concordat schema apply" in check.findings["missing-tables"]["remedy"]
    database.execute("DROP TABLE concordat_part, concordat_outbox")
    check = check_until(urls, ["missing-tables", "database-problem", "no-outbox-facts"])
    assert (check.verdicts["one-outcome"], "Grant" in check.text) == ("fails", False)
    repair()
    check_until(urls, [])

    [(identity,)] = wait_until(lambda: database.execute("SELECT id FROM concordat_identity"), "it has an id")
    database.execute("DROP TABLE " + ", ".join(name for (name,) in database.execute("SHOW TABLES LIKE 'concordat%'")))
    assert "Grant" not in check_until(urls, ["missing-tables", "no-facts"]).text
    repair()
    check_until(urls, ["other-database"])
    database.execute(f"INSERT INTO concordat_identity VALUES ('{identity}')")
    check_until(urls, [])
