"""The procedures and the C++ SDK on MySQL and MariaDB, as subjects of branch_schedules.py."""

import queue

from branch_schedules import over_http
from page_participant import Participant, call_on
from stack import wait_until

# Named locks switch the faults on, because a prepared branch would keep its lock on a row.
FAULTS = """CREATE FUNCTION IF NOT EXISTS fault(phase int) RETURNS int NO SQL BEGIN
    IF phase = 1 AND IS_USED_LOCK(CONCAT(DATABASE(), 'break')) THEN
        KILL CONNECTION_ID();
    ELSEIF IS_USED_LOCK(CONCAT(DATABASE(), IF(phase = 1, 'fail', 'second'))) THEN
        SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'as scheduled';
    END IF;
    RETURN 0;
END"""


class Subject(Participant):
    """It keeps its connections for decisions, because a new session parses the procedures again."""

    table = "item"

    def __init__(self, database):
        database.server.apply_schema(database.name)
        database.execute(FAULTS)
        self.idle, self.fault = queue.SimpleQueue(), ""
        self.cursor = database.server.connect(database.name).cursor()
        self.sql("SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED")
        super().__init__(database.server, database.name, reserves=database.style != "xa")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for _, length, _, data in self.sql("XA RECOVER") if not self.reserves else ():
            if data[length:].startswith(f"{self.database}:"):
                self.sql(f"XA ROLLBACK '{data[:length]}','{data[length:]}',1")
        self.idle.put(self.cursor)
        while not self.idle.empty():
            self.idle.get().connection.close()

    def call(self, name, **values):
        try:
            cursor = self.idle.get_nowait()
        except queue.Empty:
            cursor = self.server.connect(self.database).cursor()
        answer = call_on(cursor, name, self.revisions, **values)
        self.idle.put(cursor)
        return answer

    def sql(self, statement):
        self.cursor.execute(statement)
        return list(self.cursor.fetchall())

    def set_fault(self, name):
        if self.fault == "break":
            killed = "SELECT 1 FROM information_schema.processlist WHERE command = 'Killed' AND db = DATABASE()"
            wait_until(lambda: not self.sql(killed), "the session has ended")
        if name != self.fault:
            self.sql(f"DO GET_LOCK('{self.database}{name}', 60)" if name else "DO RELEASE_ALL_LOCKS()")
        self.fault = name

    def age(self, xid, days, is_leap):
        """Other branches have ended meanwhile, unless the clock has leapt."""
        for table, column in (("concordat_outcome", "decided_at"), ("concordat_reservation", "changed_at")):
            if self.sql(f"SELECT 1 FROM {table} WHERE xid = '{xid}'"):  # a prepared branch locks its row
                self.sql(f"UPDATE {table} SET {column} = UTC_DATE() - INTERVAL {days} DAY WHERE xid = '{xid}'")
        if not is_leap:
            other = "xid = 'other', branch = 0, outcome = 'aborted', decided_at = UTC_DATE() - INTERVAL 10 DAY"
            self.sql(f"INSERT INTO concordat_outcome SET {other}")
        self.call("forget", keep_days=30)
        self.sql("DELETE FROM concordat_outcome WHERE xid = 'other' AND branch = 0")


class Sdk(Subject):
    def __init__(self, database):
        super().__init__(database)
        self.send = over_http(database.service().port)


class Procedures(Subject):
    def __init__(self, database):
        super().__init__(database)
        self.meanwhile = []

    def send(self, operation, xid, branch, body):
        members = {name: value for name, value in body.items() if name != "operation"}
        return self.answer(operation, xid, branch, body.get("payload", {}).get("work"), **members)

    def function(self, cursor, operation, payload):
        while self.meanwhile:
            self.meanwhile.pop()()
        super().function(cursor, operation, payload)
