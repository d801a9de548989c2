"""The SQL functions and the C++ SDK on PostgreSQL, as subjects of branch_schedules.py."""

import hashlib
import json
import queue

import psycopg
from branch_schedules import FIRST_UNDO, over_http
from sql_service import Calls, Refused
from stack import wait_until

FAULTS = """
    CREATE TABLE IF NOT EXISTS fault AS SELECT '' AS name;
    CREATE OR REPLACE FUNCTION fault(phase integer) RETURNS void LANGUAGE plpgsql AS $$ BEGIN
        PERFORM pg_terminate_backend(pg_backend_pid()) FROM fault WHERE (name, phase) = ('break', 1);
        ASSERT NOT EXISTS (SELECT FROM fault WHERE (name, phase) IN (('fail', 1), ('second', 2))), 'as scheduled';
    END $$"""


class Subject:
    table, participant = "item", "model"

    def __init__(self, database, reserves):
        database.execute(FAULTS)
        self.url, self.reserves, self.calls, self.fault = database.url, reserves, Calls(database.url), ""

    def sql(self, statement):
        cursor = self.calls.connection.execute(statement)
        return cursor.fetchall() if cursor.description else []

    def set_fault(self, name):
        if name != self.fault:
            self.sql(f"UPDATE fault SET name = '{name}'")
        self.fault = name

    def age(self, xid, days, is_leap):
        """Other branches have ended meanwhile, unless the clock has leapt."""
        self.sql(f"UPDATE concordat_outcome SET decided_at = now() - interval '{days} days' WHERE xid = '{xid}'")
        self.sql(f"UPDATE concordat_branch SET created_at = now() - interval '{days} days' WHERE xid = '{xid}'")
        self.sql(f"UPDATE concordat_use SET stored_at = now() - interval '{days} days' WHERE xid = '{xid}'")
        if not is_leap:
            self.sql("INSERT INTO concordat_outcome VALUES ('other', 0, 'aborted', '', now() - interval '10 days')")
            self.sql(
                "INSERT INTO concordat_branch (xid, branch, created_at) VALUES ('other', 0, now() - interval '9 h')"
            )
        self.calls.call("forget")
        for table in ("concordat_outcome", "concordat_branch"):
            self.sql(f"DELETE FROM {table} WHERE xid = 'other'")

    def in_doubt(self):
        arguments = ("reservations_in_doubt", f'["{self.participant}"]', 0) if self.reserves else ("in_doubt", 0)
        return json.loads(self.calls.call(*arguments))


class Sdk(Subject):
    def __init__(self, database, reserves):
        super().__init__(database, reserves)
        self.send = over_http(database.service(style="reservation" if reserves else "prepared").port)


class Functions(Subject):
    """Follows docs/reference/contract.md."""

    def __init__(self, database, reserves):
        super().__init__(database, reserves)
        self.meanwhile, self.idle = [], queue.SimpleQueue()

    def send(self, operation, xid, branch, body):
        try:
            calls = self.idle.get_nowait()
        except queue.Empty:
            calls = Calls(self.url, options="-c lock_timeout=30s")
        session = calls.connection.info.backend_pid
        try:
            answer = json.loads(self._answer(calls, operation, (xid, branch), dict(body)))
        except BaseException as error:
            calls.connection.close()
            if self.fault != "break" or not isinstance(error, psycopg.OperationalError):
                raise
            wait_until(lambda: not self.sql(f"SELECT 1 FROM pg_locks WHERE pid = {session}"), "the session has ended")
            return {"status": 500}
        self.idle.put(calls)
        return answer

    def _answer(self, calls, operation, key, body):
        payload = body.pop("payload", None)
        call = json.dumps(body | ({"undoes": 0} if key[1] >= FIRST_UNDO else {}))
        if operation == "abort" and (rejection := calls.call("check_abort", *key, call)):
            return rejection
        if operation in ("commit", "abort"):
            return self._work(calls, operation, key, call) if self.reserves else calls.finish(operation, *key, call)
        if payload is None:
            return calls.call("serve", operation, *key, json.dumps(body), body["capability"])
        if operation != "prepare" and not self.reserves:
            return self._work(calls, operation, key, call, payload)
        vote = self._enter(calls, key, body, payload) or self._work(calls, "prepare", key, call, payload)
        if operation == "prepare" or json.loads(vote)["status"] != 200:
            return vote
        if json.loads(vote)["vote"] == "yes":
            self._work(calls, "commit", key, call)
        return calls.call("answer_call", operation, *key, None, "", call)

    def _enter(self, calls, key, body, payload):
        return calls.call("enter" + "_reservation" * self.reserves, *key, json.dumps(body), json.dumps(payload))

    def _claim(self, calls, operation, key, call):
        return calls.call("claim_call", *key, call)

    def _work(self, calls, operation, key, call, payload=None):
        why = "the transaction was aborted" if operation == "abort" else None
        calls.connection.execute("BEGIN")
        try:
            if self.reserves:
                self._reserve(calls, operation, key, payload)
            else:
                self._prepare(calls, operation, key, call, payload)
        except Refused as refusal:
            why = str(refusal)
            calls.connection.execute("ROLLBACK AND CHAIN")
        except psycopg.errors.AssertFailure as failure:
            why = str(failure) if payload else None
        calls.connection.execute("COMMIT")  # after a failure this rolls back
        return calls.call("answer_call", operation, *key, why, "", call)

    def _prepare(self, calls, operation, key, call, payload):
        claim = json.loads(self._claim(calls, operation, key, call) or "{}")
        if "refusal" in claim:
            raise Refused(claim["refusal"])
        if ending := claim.get("ending"):
            self._run(calls, [*payload.get("payload", payload)["steps"], ending])
            if operation != "prepare":
                calls.call("leave", *key, 0 if key[1] == FIRST_UNDO else None)

    def _reserve(self, calls, operation, key, payload):
        if claim := json.loads(calls.call("claim_reservation", operation, *key) or "null"):
            function = {"commit": "confirm", "abort": "release"}.get(operation, "steps")
            self._run(calls, [*(payload or json.loads(claim["payload"] or "{}")).get(function, []), claim["ending"]])
            calls.call("leave_reservation", operation, *key, payload and json.dumps(payload))

    def _run(self, calls, statements):
        while self.meanwhile:
            self.meanwhile.pop()()
        for statement in statements:
            calls.connection.execute(statement)


class ThinFunctions(Functions):
    """Sends the digest instead of the payload, and calls concordat_record() and concordat_take() where it can."""

    def _enter(self, calls, key, body, payload):
        work = hashlib.sha256(json.dumps(payload, sort_keys=True).encode()).hexdigest()[:16]
        if body.get("use"):
            return calls.call("record", *key, json.dumps(body), work, body["epoch"], body["use"])
        return calls.call("enter", *key, json.dumps(body), None, work)

    def _claim(self, calls, operation, key, call):
        use = operation == "prepare" and json.loads(call).get("use")
        return calls.call("take", *key, use) if use else super()._claim(calls, operation, key, call)
