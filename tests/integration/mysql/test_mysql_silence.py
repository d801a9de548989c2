"""Machines vanish without closing their connections, and both ends of a connection to MySQL notice it."""

import subprocess
from concurrent.futures import ThreadPoolExecutor

import manual
import pymysql
import pytest
from machines import in_own_network, make_machines
from mysql_branches import Database
from mysql_server import PASSWORD, UNSYNCED, USER, MysqlServer
from stack import DEADLINE_SECONDS, wait_until

LOCK_LAMP = "SELECT 1 FROM stock WHERE sku = 'lamp' FOR UPDATE"
TAKE = "UPDATE stock SET quantity = quantity - 1 WHERE sku = '{}'"


@pytest.mark.sampled("kind")
@pytest.mark.parametrize("kind", ["mysql", "mariadb"], ids="on_{}".format)
@in_own_network
def test_the_server_frees_the_rows_of_a_vanished_client_and_a_service_leaves_a_vanished_server(kind, tmp_path):
    """No time limit of a statement or of an idle session could end these waits."""
    server_machine, client_machine = make_machines(2, tmp_path)
    with server_machine.inside():
        settings = manual.block("docs/operating/silent-machines.md", "tcp_retries2")
        subprocess.run(["/usr/sbin/sysctl", "--quiet", "--load=-"], input=settings, text=True, check=True)
        server = MysqlServer(kind, "--bind-address=0.0.0.0", *UNSYNCED[kind])
    with server, ThreadPoolExecutor(1) as thread:
        database = Database(server, "reservation", tmp_path)
        url = server.url(database.name).replace("127.0.0.1", server_machine.name) + "?tls=off"
        service = database.service(url=url, answer_timeout=0, lock_timeout=3600)
        with client_machine.inside():
            client = pymysql.connect(host=server_machine.name, port=server.port, user=USER, password=PASSWORD)
        client.select_db(database.name)
        client.query(TAKE.format("lamp"))
        holder = server.connect(database.name)
        holder.begin()
        holder.query(TAKE.format("desk"))
        vote = thread.submit(service.once, "prepare", "x", {"steps": [TAKE.format("desk")], "release": []})
        database.wait_for_statement("UPDATE stock%", holder)
        assert not database.execute(f"{LOCK_LAMP} SKIP LOCKED")

        server_machine.unplug()
        try:
            wait_until(lambda: database.execute(f"{LOCK_LAMP} SKIP LOCKED"), "the server frees the row")
            assert vote.result(DEADLINE_SECONDS).status in (500, 503)
        finally:
            database.stop_services()
