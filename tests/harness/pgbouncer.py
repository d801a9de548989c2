"""A PgBouncer before a PostgresCluster, on a port of its own or a given one; it ends with the block.

    with PgBouncer(cluster, "session") as pooler:
        pooler.url("orders")
"""

import os
import shutil
import socket
import tempfile
from pathlib import Path

from ports import free_ports
from process_watch import Watch
from stack import wait_until

# What a client can leave in a session for the next one.
STATE_OF_SESSION = """SELECT name || '=' || setting FROM pg_settings WHERE source = 'session' AND setting <> reset_val
    UNION ALL SELECT 'statement ' || name FROM pg_prepared_statements UNION ALL SELECT 'role ' || current_user
    UNION ALL SELECT 'lock ' || objid FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid() ORDER BY 1"""


class PgBouncer:
    def __init__(self, cluster, pool_mode, port=None, size=50):
        self.cluster = cluster
        self.port = port or free_ports(1)[0]
        self.directory = Path(tempfile.mkdtemp(prefix="concordat-pgbouncer-"))
        (self.directory / "users").write_text(f'"{cluster.user}" ""\n', encoding="utf-8")
        (self.directory / "pgbouncer.ini").write_text(f"""
[databases]
* = host=127.0.0.1 port={cluster.port}
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = {self.port}
unix_socket_dir =
auth_type = trust
auth_file = {self.directory / "users"}
pool_mode = {pool_mode}
default_pool_size = {size}
max_client_conn = 500
""", encoding="utf-8")
        self.directory.chmod(0o755)
        self.start()

    def start(self):
        configuration = self.directory / "pgbouncer.ini"
        account = ["-u", "postgres"] if os.geteuid() == 0 else []  # it refuses to run as root
        watch = Watch("PgBouncer", (self.directory / "log").read_text)
        with open(self.directory / "log", "wb") as log:
            self.process = watch.popen(["/usr/sbin/pgbouncer", *account, configuration], stdout=log, stderr=log)
        wait_until(self._listens, "PgBouncer to listen")

    def _listens(self):
        try:
            socket.create_connection(("127.0.0.1", self.port), 1).close()
        except OSError:
            return False
        return True

    def kill(self):
        self.process.kill()  # told to end, it waits until its last client has gone
        self.process.wait()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill()
        shutil.rmtree(self.directory)

    def url(self, database):
        return f"postgresql://{self.cluster.user}@127.0.0.1:{self.port}/{database}"
