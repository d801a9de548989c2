"""A throw-away MariaDB or MySQL server for tests and the demo.

    with MysqlServer("mariadb") as server:
        server.create_database("stock")
        server.url("stock")                  # mariadb://shop:…@127.0.0.1:PORT/stock
        server.execute("stock", "SELECT 1")  # list of tuples, as root
        server.kill(); server.start()

`scripts/setup mariadb mysql` installs both, or CONCORDAT_MYSQL names a `mysqld`. Commits are durable, and the binary log is on. Threads: start() from the main
thread, because a server dies with the thread that started it.
"""

from __future__ import annotations

import contextlib
import fcntl
import functools
import hashlib
import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Self

import pymysql
from stack import SOURCE, Program, StackFailure, free_ports, wait_until

CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "concordat"
MARIADB = Path("/usr/sbin/mariadbd")
SCHEMA = SOURCE / "migrations/participant-mysql.sql"
USER = "shop"
PASSWORD = "for-tests"
START_SECONDS = 300
ANSWER_SECONDS = 300  # A statement waits a year for a metadata lock, and pytest cannot interrupt a thread.

_AS_ROOT = ["--user=root"] if os.geteuid() == 0 else []
_SMALL = {"mariadb": ["--innodb-log-file-size=16M", "--innodb-buffer-pool-size=32M"],
          "mysql": ["--innodb-redo-log-capacity=16M", "--innodb-buffer-pool-size=32M", "--performance-schema=OFF"]}
# Options for tests. The system's cache survives kill -9, so a sync shows nothing there, and it doubles the server's work.
UNSYNCED = {"mariadb": ("--innodb-flush-method=nosync", "--debug-no-sync"),
            "mysql": ("--innodb-flush-method=nosync", "--innodb-log-writer-threads=OFF")}


def _made_once(folder: Path, make) -> Path:
    """Test processes share the folder. `make` fills it, and a mark says that it has succeeded."""
    folder.parent.mkdir(parents=True, exist_ok=True)
    mark = Path(f"{folder}.complete")
    with open(f"{folder}.lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (mark.exists() and folder.exists()):
            mark.unlink(missing_ok=True)
            shutil.rmtree(folder, ignore_errors=True)
            make(folder)
            mark.touch()
    return folder


def _run(*command: str | Path) -> str:
    done = subprocess.run(list(map(str, command)), stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=900, check=False)
    if done.returncode != 0:
        raise StackFailure(f"{command[0]} failed:\n{done.stdout}{done.stderr}")
    return done.stdout


def mysqld() -> Path | None:
    """None: this machine has no MySQL."""
    program = Path(os.environ.get("CONCORDAT_MYSQL") or SOURCE / "build/tools/bin/mysqld")
    return program.resolve() if program.exists() else None


@functools.cache
def _empty_data(kind: str, program: Path) -> Path:
    """A copy takes a fraction of the time of an initialisation."""

    def initialise(folder: Path) -> None:
        options = ["--no-defaults", f"--datadir={folder}", *_AS_ROOT, *_SMALL[kind]]
        if kind == "mariadb":
            _run("mariadb-install-db", *options, "--auth-root-authentication-method=normal", "--skip-test-db", "--skip-name-resolve")
        else:
            _run(program, *options, "--initialize-insecure")
            (folder / "auto.cnf").unlink()  # each copy gets an identity of its own

    version = hashlib.sha256(_run(program, "--no-defaults", "--version").encode()).hexdigest()[:12]
    return _made_once(CACHE / f"empty-{kind}-{version}", initialise)


class MysqlServer(Program):
    """`kind` is "mariadb" or "mysql". With `primary` the server is its replica. close() removes everything."""

    def __init__(self, kind: str, *options: str, primary: MysqlServer | None = None) -> None:
        program = MARIADB if kind == "mariadb" else mysqld()
        if program is None or not program.exists():
            raise StackFailure(f"the server is not installed; run scripts/setup {kind}")
        empty = _empty_data(kind, program)
        self.kind = kind
        self.title = "MariaDB" if kind == "mariadb" else "MySQL"
        self.directory = Path(tempfile.mkdtemp(prefix=f"concordat-{kind}-"))
        self.socket = self.directory / "socket"
        self.port, = free_ports(1)
        super().__init__(kind, [
            program, "--no-defaults", f"--datadir={self.directory / 'data'}", *_AS_ROOT, *_SMALL[kind],
            "--bind-address=127.0.0.1", f"--port={self.port}", f"--socket={self.socket}", f"--pid-file={self.directory / 'pid'}",
            f"--tmpdir={self.directory}", f"--server-id={self.port}", "--log-bin=binlog", "--relay-log=relay", "--sync-binlog=1",
            "--skip-name-resolve", "--innodb-use-native-aio=0", *(["--mysqlx=OFF"] if kind == "mysql" else []), *options,
        ], self.directory / "server.log")
        self.watch.log_tail = functools.partial(self.log_tail, 80)  # The report of a crash is long.
        try:
            shutil.copytree(empty, self.directory / "data")
            self.start()
            if primary is None:
                self.create_user(USER, "ALL")
            else:
                self._follow(primary)
        except BaseException:
            self.close()
            raise

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def start(self) -> None:
        """Returns when the server takes connections."""
        Path(f"{self.socket}.lock").unlink(missing_ok=True)  # of a killed server, whose process id may be in use again
        super().start()

        def answers() -> bool:
            try:
                return bool(self.execute(None, "SELECT 1"))
            except pymysql.MySQLError:
                return False

        wait_until(answers, f"{self.kind} takes connections", START_SECONDS, self.log_tail)

    def close(self) -> None:
        self.kill()
        shutil.rmtree(self.directory, ignore_errors=True)

    def connect(self, database: str | None, client_flag: int = 0, read_timeout: float = ANSWER_SECONDS) -> pymysql.Connection:
        return pymysql.connect(unix_socket=str(self.socket), user="root", database=database, autocommit=True, connect_timeout=60,
                               ssl_disabled=True, client_flag=client_flag, read_timeout=read_timeout)

    def execute(self, database: str | None, *statements: str) -> list[tuple]:
        """Runs them on one new connection, and returns the rows of the last."""
        with self.connect(database) as connection, connection.cursor() as cursor:
            for statement in statements:
                cursor.execute(statement)
            if any(one.startswith("XA PREPARE") for one in statements):
                connection.ping(reconnect=False)  # While the server still lists that statement, the branch counts as busy.
            return list(cursor.fetchall())

    @contextlib.contextmanager
    def packets_of(self, size: int) -> Iterator[None]:
        """Sessions that begin in the block keep this max_allowed_packet."""
        [(usual,)] = self.execute(None, "SELECT @@GLOBAL.max_allowed_packet")
        self.execute(None, f"SET GLOBAL max_allowed_packet = {size}")
        try:
            yield
        finally:
            self.execute(None, f"SET GLOBAL max_allowed_packet = {usual}")

    def end_sessions(self, sessions: list[int]) -> None:
        for session in sessions:
            with contextlib.suppress(pymysql.OperationalError):  # it has ended already
                self.execute(None, f"KILL {session}")

    def root_url(self, database: str) -> str:
        """Only this user may grant privileges."""
        return f"mysql://root@localhost/{database}?socket={self.socket}"

    def create_user(self, name: str, rights: str) -> None:
        self.execute(None, f"CREATE USER {name} IDENTIFIED BY '{PASSWORD}'", f"GRANT {rights} ON *.* TO {name}")

    def create_database(self, name: str) -> None:
        self.execute(None, f"CREATE DATABASE `{name}`")

    def apply_schema(self, database: str) -> None:
        """Creates Concordat's tables and procedures, as a library does."""
        self.execute(database, *SCHEMA.read_text(encoding="utf-8").split("-- statement-breakpoint\n"))

    def url(self, database: str, port: int | None = None, login: str = f"{USER}:{PASSWORD}") -> str:
        return f"{self.kind}://{login}@127.0.0.1:{port or self.port}/{database}"

    def undecided(self, database: str) -> list[str]:
        """The xids of the branches that are prepared or reserved."""
        prepared = [data[:half].decode() for _, half, _, data in (
            (*row[:3], row[3].encode() if isinstance(row[3], str) else row[3]) for row in self.execute(None, "XA RECOVER"))
            if data[half:].startswith(f"{database}:".encode())]
        if self.execute(database, "SHOW TABLES LIKE 'concordat_reservation'"):
            prepared += [xid.decode() for xid, in self.execute(database, "SELECT xid FROM concordat_reservation WHERE is_open")]
        return sorted(prepared)

    def replication_error(self) -> str:
        """Why this replica has stopped applying changes; empty while it goes on."""
        with self.connect(None) as connection, connection.cursor(pymysql.cursors.DictCursor) as cursor:
            cursor.execute("SHOW REPLICA STATUS")
            return cursor.fetchone()["Last_SQL_Error"]

    def content(self, database: str) -> dict[str, list]:
        tables = [table for (table,) in self.execute(database, "SHOW TABLES")]
        return {table: sorted(self.execute(database, f"SELECT * FROM {table}"), key=repr) for table in tables}

    def wait_until_equal(self, primary: MysqlServer, database: str, seconds: float) -> None:
        """Until this replica has all rows of the database. It must have no undecided branch then."""
        primary.execute(database, "CREATE TABLE the_end (a int)")
        mark = f"SELECT 1 FROM information_schema.tables WHERE table_schema = '{database}' AND table_name = 'the_end'"

        def has_caught_up() -> bool:
            assert self.replication_error() == "", self.log_tail()
            return bool(self.execute(None, mark))

        wait_until(has_caught_up, f"the replica of {self.kind} has caught up", seconds, self.log_tail)
        wait_until(lambda: self.content(database) == primary.content(database), f"the replica of {self.kind} is equal")
        assert self.undecided(database) == []

    def _follow(self, primary: MysqlServer) -> None:
        change, word, more = (("MASTER", "MASTER", "MASTER_SSL = 0, MASTER_USE_GTID = slave_pos") if self.kind == "mariadb" else
                              ("REPLICATION SOURCE", "SOURCE", "GET_SOURCE_PUBLIC_KEY = 1, SOURCE_RETRY_COUNT = 100000"))
        self.execute(None, f"CHANGE {change} TO {word}_HOST = '127.0.0.1', {word}_PORT = {primary.port}, {word}_USER = '{USER}', "
                           f"{word}_PASSWORD = '{PASSWORD}', {word}_CONNECT_RETRY = 1, {more}", "START REPLICA")
