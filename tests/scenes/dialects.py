"""What the scenes say differently to each kind of database server. An object stands for one database."""

import contextlib
import json

import psycopg
import pymysql
from handlers import MYSQL_TABLES
from sql_service import Calls
from stack import wait_until


class Dialect:
    def __init__(self, server, name):
        self.server, self.name = server, name
        self.url = server.url(name)

    def sql(self, *statements):
        return self.server.execute(self.name, *statements)

    def database_id(self):
        return ",".join(one for (one,) in self.sql("SELECT id FROM concordat_identity ORDER BY id"))

    def roll_back_all(self):
        for gid in self.prepared():
            self.end("ROLLBACK", gid)

    def clear(self):
        """Ends the branches of a service that was killed. The server rejects that while their sessions still exist."""

        def is_clear():
            with contextlib.suppress(psycopg.Error, pymysql.Error):
                self.roll_back_all()
            return not self.prepared()

        wait_until(is_clear, "all branches are rolled back")

    def undecided(self):
        """The branches that have voted yes, in the style that this server has for the work."""
        return self.prepared()


class Postgres(Dialect):
    error_kinds = (
        *((code, "conflict") for code in ("40001", "40P01", "55P03", "57014")),
        ("23514", "refused"),
        ("53300", "later"),
    )
    duplicate_key = "23505"
    failing = "SELECT fail('22012')"
    slow = "SELECT count(*) FROM generate_series(1, 200000)"
    disconnecting = "SELECT 1 FROM pg_terminate_backend(pg_backend_pid())"
    impatient = "SET LOCAL lock_timeout = 1"

    def create(self):
        self.server.create_database(self.name, "scenes")

    def prepared(self):
        return self.server.prepared_transactions(self.name)

    def gid(self, xid):
        return f"concordat:{xid}:0"

    def end(self, verb, gid):
        self.sql(f"{verb} PREPARED '{gid}'")

    def lock_waits(self):
        waits = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'"
        return self.sql(waits)[0][0]

    def client_ports(self):
        sessions = "FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()"
        return [port for (port,) in self.sql(f"SELECT client_port {sessions}")]

    def commits(self):
        """Counts the server's transactions that have written."""
        return int(self.sql("SELECT pg_snapshot_xmax(pg_current_snapshot())::text")[0][0])

    def end_sessions(self):
        self.sql(
            "SELECT pg_terminate_backend(pid) FROM pg_stat_activity "
            "WHERE datname = current_database() AND pid <> pg_backend_pid()"
        )

    def events(self, topic):
        """The key, the payload and the trace of each."""
        return self.sql(
            "SELECT convert_from(key, 'UTF8'), convert_from(payload, 'UTF8'), headers ->> 'traceparent' "
            f"FROM concordat_outbox WHERE topic = '{topic}' ORDER BY id"
        )

    def prepare(self, xid, call, statement):
        calls = Calls(self.url)
        with calls.connection:
            calls.prepare(xid, 0, call | {"payload": {"steps": [statement], "vote": "yes"}})

    @contextlib.contextmanager
    def foreign_table(self):
        """The function write_abroad() adds a fact through postgres_fdw."""
        own = psycopg.conninfo.conninfo_to_dict(self.url)
        place = ", ".join(f"{name} '{own[name]}'" for name in ("host", "port", "dbname"))
        login = ", ".join(f"{name} '{own[name]}'" for name in ("user", "password") if name in own)
        with psycopg.connect(self.url, autocommit=True) as session:
            session.execute(
                f"""CREATE EXTENSION postgres_fdw;
                CREATE SERVER abroad FOREIGN DATA WRAPPER postgres_fdw OPTIONS ({place});
                CREATE USER MAPPING FOR PUBLIC SERVER abroad OPTIONS ({login});
                CREATE FOREIGN TABLE abroad (k text, v text) SERVER abroad OPTIONS (table_name 'fact');
                CREATE OR REPLACE FUNCTION write_abroad(k text) RETURNS integer LANGUAGE plpgsql AS
                $$ BEGIN INSERT INTO abroad VALUES (k, 'abroad'); RETURN 1; END $$"""
            )
            try:
                yield
            finally:
                session.execute("DROP EXTENSION postgres_fdw CASCADE")

    def prepare_joined(self, xid, participant, statement):
        with psycopg.connect(self.url) as session:
            session.execute("SELECT concordat_join(%s, %s)", (xid, participant))
            session.execute(statement)
            session.execute(session.execute("SELECT concordat_claim_joined(%s, 0)", (xid,)).fetchone()[0])


class Mysql(Dialect):
    error_kinds = (("1205", "conflict"), ("1213", "conflict"), ("1264", "refused"), ("1290", "later"))
    duplicate_key = "1062"
    failing = "SELECT fail('1264')"
    slow = "SELECT BENCHMARK(50000, SHA2('a', 256))"
    disconnecting = "KILL CONNECTION_ID()"
    impatient = "SELECT id FROM item WHERE id = '{item}' FOR UPDATE NOWAIT"

    def create(self):
        self.server.create_database(self.name)
        self.server.apply_schema(self.name)
        self.create_own_tables()

    def create_own_tables(self):
        self.sql(
            "CREATE TABLE item (id varchar(100) PRIMARY KEY, quantity int NOT NULL DEFAULT 0, "
            "version int NOT NULL DEFAULT 0) CHARSET utf8mb4",
            "CREATE TABLE note (id varchar(100) NOT NULL) CHARSET utf8mb4",
            "CREATE FUNCTION fail(code int) RETURNS int NO SQL BEGIN "
            "SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = code, MESSAGE_TEXT = 'as the scene says'; RETURN 0; END",
            *MYSQL_TABLES,
        )

    def prepared(self):
        """The id of a joined part does not name its database."""
        listed = [(data[:length], data[length:]) for _, length, _, data in self.sql("XA RECOVER")]
        parts = listed and self.sql(
            "SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED",
            "SELECT work FROM concordat_outcome WHERE work LIKE 'j%'",
        )
        return [
            f"'{xid}','{half}',1"
            for xid, half in listed
            if half.startswith(f"{self.name}:") or (half.encode(),) in parts
        ]

    def gid(self, xid):
        return f"'{xid}','{self.name}:0',1"

    def end(self, verb, gid):
        self.sql(f"XA {verb} {gid}")

    def _sessions(self, condition):
        others = "SELECT id FROM information_schema.processlist WHERE db = DATABASE() AND id <> CONNECTION_ID()"
        return [session for (session,) in self.sql(f"{others} AND {condition}")]

    def lock_waits(self):
        """InnoDB's own list stays stale while it is polled."""
        return len(self._sessions("info LIKE '%UPDATE item%'"))

    def client_ports(self):
        hosts = self.sql("SELECT host FROM information_schema.processlist WHERE db = DATABASE() AND host LIKE '%:%'")
        return [int(host.rpartition(":")[2]) for (host,) in hosts]

    def commits(self):
        count = "SELECT count FROM information_schema.innodb_metrics WHERE name = 'trx_rw_commits'"
        return self.sql(count)[0][0]

    def end_sessions(self):
        self.server.end_sessions(self._sessions("TRUE"))

    def events(self, topic):
        return self.sql(
            "SELECT CONVERT(event_key USING utf8mb4), CONVERT(payload USING utf8mb4), "
            f"JSON_VALUE(headers, '$.traceparent') FROM concordat_outbox WHERE topic = '{topic}' ORDER BY id"
        )

    def prepare(self, xid, call, statement):
        gid, claim = self.gid(xid), f"CALL concordat_claim_1('prepare', '{xid}', 0, '{json.dumps(call)}', NULL)"
        self.sql(f"XA START {gid}", claim, statement, f"XA END {gid}", f"XA PREPARE {gid}")

    def prepare_joined(self, xid, participant, statement):
        part = json.loads(self.sql(f"CALL concordat_join_1('{xid}', '{participant}', 'write')")[0][0])
        claim = f"CALL concordat_claim_joined_1('{xid}', 0, '{part['part']}')"
        self.sql(*part["begin"], statement, claim, f"XA END {part['id']}", f"XA PREPARE {part['id']}")


class Mariadb(Mysql):
    def clear(self):
        self.sql("DELETE FROM concordat_reservation WHERE state = 'reserved'")

    def undecided(self):
        return self.sql("SELECT xid FROM concordat_reservation WHERE state = 'reserved'")


DIALECTS = {"postgresql": Postgres, "mysql": Mysql, "mariadb": Mariadb}
