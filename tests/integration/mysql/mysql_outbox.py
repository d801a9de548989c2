"""A database with outbox and inbox on MySQL or MariaDB, and Kafka topics that only one test uses."""

import uuid

from relay_process import Relay, probe, records
from stack import wait_until

INSERT = "INSERT INTO concordat_outbox (topic, event_key, payload) VALUES (%s, %s, %s)"
SEEN = "CALL concordat_seen_1(%s, %s, %s, %s, %s, %s, %s, %s, %s)"


class Session:
    """A connection as root. Calling it runs a statement and returns the rows."""

    def __init__(self, outbox, **options):
        self.connection = outbox.server.connect(outbox.name, **options)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.connection.close()

    def __call__(self, sql, *values):
        with self.connection.cursor() as cursor:
            cursor.execute(sql, values or None)
            return list(cursor.fetchall())

    def insert(self, table, rows):
        """Inserts the tuples with one statement."""
        if rows:
            self(f"INSERT INTO {table} VALUES " + ", ".join(["%s"] * len(rows)), *rows)


class Outbox:
    def __init__(self, server, kafka, folder):
        self.server, self.kafka, self.folder = server, kafka, folder
        self.name = f"events_{uuid.uuid4().hex[:8]}"
        server.create_database(self.name)
        server.apply_schema(self.name)
        self.url = server.url(self.name)

    def topic(self, name="orders"):
        """Creates it in Kafka, and returns its name in the outbox."""
        probe("create", self.kafka.bootstrap, f"outbox.event.{self.name}.{name}:2")
        return f"{self.name}.{name}"

    def records(self, topic):
        return records(self.kafka.bootstrap, f"outbox.event.{topic}")

    def relay(self, url=None, **options):
        """Its leases and time limits outlast a machine that stands still, unless the options say otherwise."""
        patient = {"lease__duration": "120s", "database__timeout": "60s"}
        return Relay(self.folder, url or self.url, self.kafka.bootstrap, **patient | options)

    def execute(self, sql, *values):
        with Session(self) as session:
            return session(sql, *values)

    def run_script(self, script):
        self.server.execute(self.name, *script.split(";")[:-1])

    def publish(self, *rows):
        """Each row is (topic, key, payload)."""
        with Session(self) as session, session.connection.cursor() as cursor:
            cursor.max_stmt_length = 100_000
            cursor.executemany(INSERT, rows)

    def count(self, table="concordat_outbox"):
        return self.execute(f"SELECT COUNT(*) FROM {table}")[0][0]

    def wait_until_left(self, count, relay):
        wait_until(lambda: self.count() == count, relay.log)
