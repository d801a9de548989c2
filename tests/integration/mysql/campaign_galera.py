"""A C++ service leaves a Galera node that takes no queries, and goes to the next host of its URL."""

import contextlib

from mysql_branches import Database, work
from mysql_server import MysqlServer
from stack import free_ports, wait_until


def test_a_node_without_a_quorum_counts_as_read_only(tmp_path):
    galera = (
        "--wsrep-on=ON",
        "--wsrep-provider=/usr/lib/galera/libgalera_smm.so",
        "--wsrep-cluster-address=gcomm://",
        "--wsrep-node-address=127.0.0.1",
        f"--wsrep-provider-options=gmcast.listen_addr=tcp://127.0.0.1:{free_ports(1)[0]};gcache.size=16M",
        "--binlog-format=ROW",
    )
    with MysqlServer("mariadb", *galera) as node, MysqlServer("mariadb") as other, contextlib.ExitStack() as stack:
        database = Database(node, "reservation", tmp_path)
        stack.callback(database.stop_services)
        other.create_database(database.name)
        other.apply_schema(database.name)
        other.execute(database.name, *(database.execute(f"SHOW CREATE TABLE {one}")[0][1] for one in ("item", "stock")))
        both = node.url(database.name).replace(f":{node.port}/", f":{node.port},127.0.0.1:{other.port}/")
        service = database.service(url=both)
        assert service.ask("commit-one-phase", "a", work("a")).outcome == "committed"
        node.execute(None, "SET GLOBAL wsrep_cluster_address = ''")
        wait_until(lambda: node.execute(None, "SHOW STATUS LIKE 'wsrep_ready'")[0][1] == "OFF", "the node is alone")
        assert service.ask("commit-one-phase", "b", work("b")).outcome == "committed"
        assert other.execute(database.name, "SELECT COUNT(*) FROM item") == [(1,)]
