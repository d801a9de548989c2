"""The last microseconds of an XA PREPARE, which gdb makes last as long as the test needs.

MySQL already lists the branch then, and InnoDB still counts it as the session's. For `scripts/campaign mysql`.
"""

import contextlib
import platform
import re
import subprocess

import needs
from mysql_branches import Database, work
from mysql_server import MysqlServer
from stack import wait_until

FIRST_BYTES = "*(unsigned short*)'innodb_replace_trx_in_thd(THD*, void*, void**)'"
JUMP_TO_ITSELF = "0xfeeb"


def exchange_first_bytes(server: MysqlServer, new: str) -> str:
    done = subprocess.run(["gdb", "-nx", "-batch", "-p", str(server.process.pid), "-ex", f"print {FIRST_BYTES}",
                           "-ex", f"set {FIRST_BYTES} = {new}"], capture_output=True, text=True, timeout=200, check=False)
    old = re.search(r"^\$1 = (\d+)$", done.stdout, re.MULTILINE)
    assert old, done.stderr
    return old[1]


@contextlib.contextmanager
def prepares_stalled(server: MysqlServer):
    old = exchange_first_bytes(server, JUMP_TO_ITSELF)
    try:
        yield
    finally:
        exchange_first_bytes(server, old)


def test_a_branch_does_not_end_before_its_prepare_has(pool, tmp_path):
    """XA ROLLBACK and XA COMMIT would succeed without effect, and the rows would stay locked until the server restarts."""
    needs.success("gdb", "sh", "-c", "gdb --version")
    needs.success("an x86-64 processor", "test", platform.machine(), "=", "x86_64")
    with MysqlServer("mysql") as server, contextlib.ExitStack() as stack:
        database = Database(server, "xa", tmp_path)
        stack.callback(database.stop_services)
        first, second = database.service(), database.service()
        with prepares_stalled(server):
            vote = pool.submit(first.ask, "prepare", "a", work("a"))
            wait_until(database.undecided, "MySQL lists the branch")
            assert second.once("abort", "a").status >= 500
            assert database.undecided() == ["a"]
            assert second.once("prepare", "a", work("a")).status >= 500, "a commit may follow a yes at once"
        assert vote.result().vote == "yes"
        assert second.ask("abort", "a").outcome == "aborted"
        assert database.execute("SELECT name FROM item FOR UPDATE NOWAIT") == []
