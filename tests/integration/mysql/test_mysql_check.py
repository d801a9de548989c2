"""`concordat check` names the faults that are planted in a real server, and their remedies work."""

import contextlib

import pytest
from checks import check_until
from mysql_branches import Database
from mysql_server import UNSYNCED, MysqlServer
from stack import Cluster, register_participant

SETTINGS = {"participants.recheck_after": "1s", "check.accept": "no-spare-node,not-strict"}
SEMI_SYNC = {
    "mariadb": ("master", "slave", ()),
    "mysql": ("source", "replica", ("--plugin-load-add=semisync_source.so", "--plugin-load-add=semisync_replica.so")),
}


@pytest.mark.parametrize("kind", ["mariadb", "mysql"], ids=["on_mariadb", "on_mysql"])
def test_each_fault_is_named_and_its_remedy_works(kind, tmp_path):
    source, follower, plugins = SEMI_SYNC[kind]
    with contextlib.ExitStack() as stack:
        server = stack.enter_context(MysqlServer(kind, *UNSYNCED[kind], *plugins))
        database = Database(server, "reservation", tmp_path)
        stack.callback(database.stop_services)
        service = database.service()
        group = stack.enter_context(Cluster(1, tmp_path, SETTINGS))
        group.start()
        [(identity,)] = database.execute("SELECT id FROM concordat_identity")
        register_participant(group, "stock", service.url, database=identity)
        assert "concordat schema apply" in check_until(group.urls, ["no-facts"]).findings["no-facts"]["remedy"]
        server.apply_schema(database.name)
        check_until(group.urls, ["no-standby"])

        server.execute(None, f"SET GLOBAL rpl_semi_sync_{source}_enabled = ON")
        check_until(group.urls, ["standby-away"])
        server.execute(None, f"SET GLOBAL rpl_semi_sync_{source}_timeout = 3600000")
        options = (*UNSYNCED[kind], *plugins, f"--rpl-semi-sync-{follower}-enabled=ON")
        stack.enter_context(MysqlServer(kind, *options, primary=server))
        check_until(group.urls, [])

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
