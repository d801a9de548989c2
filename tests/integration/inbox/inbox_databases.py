"""The inbox's SQL on PostgreSQL, MySQL and MariaDB behind one interface, with a clock that tests can set."""

import re
import time
import uuid
from dataclasses import replace
from pathlib import Path

import psycopg
import pymysql

MIGRATIONS = Path(__file__).resolve().parents[3] / "migrations"
DAY = 86_400_000
NEW, REPEAT, UNKNOWN = 0, 1, 2
ERRORS = (psycopg.Error, pymysql.MySQLError)


class Inbox:
    def __init__(self, server):
        self.server, self.name = server, "inbox_" + uuid.uuid4().hex
        server.create_database(self.name)
        self.url = server.url(self.name)
        self.sessions = []
        self.session = self.connect()
        self.now = int(time.time() * 1000)

    def close(self):
        for session in self.sessions:
            session.close()

    def run(self, sql, *values, on=None):
        with (on or self.session).cursor() as cursor:
            cursor.execute(sql, values or None)
            return list(cursor.fetchall()) if cursor.description else []

    def receive(self, record, consumer="shipping", legacy_id=None, created_ms=None, on=None):
        origin = record.origin or (None,) * 4
        values = (*record.place, record.id, record.source, created_ms, None, *origin, legacy_id, None)
        return self.call("receive", consumer, *values, on=on)

    def enter_dead_letter(self, record):
        return self.receive(replace(record, id=None), legacy_id=record.id)

    def settle(self, offset):
        self.run("UPDATE concordat_inbox_legacy SET processed_from = %s, settled_ms = %s", offset, self.now)


class OnPostgres(Inbox):
    def connect(self):
        self.sessions.append(psycopg.connect(self.url, autocommit=True))
        return self.sessions[-1]

    def install(self, first=1, last=999):
        for path in sorted(MIGRATIONS.glob("participant/*.up.sql"))[first - 1 : last]:
            self.run(path.read_text())
        self.has_real_clock = True

    def install_released(self):
        """The copy stores ids as the C++ consumer of 0.5.0 did, whatever migrations follow."""
        self.install(last=22)
        self.run((MIGRATIONS / "participant/000016_inbox_function.up.sql").read_text().replace("_seen", "_seen_1"))

    def upgrade(self):
        self.install(first=23)

    def call(self, name, *values, on=None):
        return self.run(f"SELECT concordat_{name}({', '.join(['%s'] * len(values))})", *values, on=on)[0][0]

    def receive_released(self, record, consumer="shipping"):
        texts = [value and value.decode() for value in (record.id, record.source)]
        return int(self.call("seen_1", consumer, *record.place, *texts))

    def maintain(self, on=None):
        self.run("SELECT concordat_inbox_maintain()", on=on)

    def set_clock(self, now):
        self.now = now
        self.run("SELECT set_config('test.now', %s, false)", str(now))
        if self.has_real_clock:
            self._replace_clock()

    def _replace_clock(self):
        self.has_real_clock = False
        clock = "coalesce(to_timestamp(current_setting('test.now', true)::bigint / 1000.0), transaction_timestamp())"
        users = (
            "SELECT pg_get_functiondef(oid) FROM pg_proc WHERE proname ~ 'inbox|seen|_receive' AND prosrc ~ 'now[(]'"
        )
        for (source,) in self.run(users):
            self.run(source.replace("now()", clock))
            self.run(f"ALTER TABLE concordat_inbox_position ALTER updated_at SET DEFAULT {clock}")

    def is_waiting(self):
        return self.run("SELECT 1 FROM pg_locks WHERE NOT granted")


class OnMysql(Inbox):
    def connect(self):
        self.sessions.append(self.server.connect(self.name))
        return self.sessions[-1]

    def install(self, first=1, last=999):
        for path in sorted(MIGRATIONS.glob("participant-mysql/*.up.sql"))[first - 1 : last]:
            for statement in re.split(r"-- statement-breakpoint\s*", path.read_text()):
                self.run(statement)
        listed = "SELECT routine_name FROM information_schema.routines WHERE routine_schema = DATABASE()"
        names = sorted((name for (name,) in self.run(listed)), key=lambda name: int(name.rpartition("_")[2]))
        self.newest = {name.rpartition("_")[0]: name for name in names}

    def install_released(self):
        self.install(last=14)

    def upgrade(self):
        self.install(first=15)

    def call(self, name, *values, on=None):
        name = self.newest.get(f"concordat_{name}", f"concordat_{name}")
        marks = ", ".join("_binary %s" if isinstance(value, bytes) else "%s" for value in values)
        return self.run(f"CALL {name}({marks})", *values, on=on)[0][0]

    def receive_released(self, record, consumer="shipping"):
        return self.call("seen_1", consumer, *record.place, record.id, record.source, None, None)

    def maintain(self, on=None):
        self.call("inbox_maintain", None, on=on)

    def set_clock(self, now):
        self.now = now
        self.run(f"SET timestamp = {now / 1000}")

    def is_waiting(self):
        return self.run("SHOW GLOBAL STATUS LIKE 'Innodb_row_lock_current_waits'")[0][1] != "0"
