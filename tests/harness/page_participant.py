"""A participant that follows docs/reference/contract.md. It reads its SQL from that page.

A payload is that of mysql_service: "steps", "confirm", "release", "vote" and "result".
"""

from __future__ import annotations

import contextlib
import json
import re

import pymysql
from mysql_server import MysqlServer
from stack import SOURCE

PAGE = (SOURCE / "docs/reference/contract.md").read_text(encoding="utf-8")
DUPLICATE_XID = 1440
FIRST_UNDO = 32768


class Refused(Exception):
    """The work refuses."""


def revisions_in(cursor) -> dict[str, int]:
    cursor.execute(re.search(r"^SELECT CAST\(JSON_ARRAYAGG[^;]*", PAGE, re.MULTILINE)[0])
    listed = re.findall(r'"concordat_(\w+)_(\d+)"', cursor.fetchone()[0] or "")
    return dict(sorted((name, int(revision)) for name, revision in listed))


def call_on(cursor, name: str, revisions: dict[str, int] | None = None, **values: object):
    """Calls a procedure, and sends what it asks for. A parameter without a value is NULL."""
    statement = re.search(rf"^(CALL concordat_{name}_\d+\(.*\));$", PAGE, re.MULTILINE)[1]
    revisions = revisions_in(cursor) if revisions is None else revisions
    statement = re.sub(r"_\d+\(", f"_{revisions.get(name, 1)}(", statement)
    for _ in range(8):
        cursor.execute(re.sub(r":\w+", "%s", statement), [values.get(one) for one in re.findall(r":(\w+)", statement)])
        text = cursor.fetchone()[0] or "null"
        result = json.loads(text)
        if not text.startswith('{"send"'):
            return result
        try:
            cursor.execute(result["send"])
            result["rows"] = [" ".join(map(str, row)) for row in cursor.fetchall()]
        except pymysql.MySQLError as error:
            result["error"] = error.args[0]
        values["heard"] = json.dumps(result)
    raise pymysql.OperationalError(0, "the branch keeps changing")


class Participant:
    """Each call has a connection of its own. Any thread may use it."""

    def __init__(self, server: MysqlServer, database: str, *, reserves: bool) -> None:
        self.server, self.database, self.reserves = server, database, reserves
        with server.connect(database) as connection:
            self.revisions = revisions_in(connection.cursor())
        self.ready = self.call("ready", prepares=int(not reserves), ignored_tables="[]")

    def call(self, name: str, **values: object):
        with self.server.connect(self.database) as connection:
            return call_on(connection.cursor(), name, self.revisions, **values)

    def answer(self, operation: str, xid: str, branch: int = 0, work: str | None = None, **body: object) -> dict:
        payload = body.pop("payload", None)
        payload = payload if isinstance(payload, dict) else {"vote": "no"}
        values = {"operation": operation, "xid": xid, "branch": branch, "work": work, "payload": json.dumps(payload)}
        if "step_age" in body:
            body["undoes"] = payload["branch"]
        values["body"] = json.dumps({"operation": operation, "epoch": 1, "attempt": 1} | body)
        if operation not in ("prepare", "commit-one-phase", "commit", "abort"):
            return self.call("serve", **values, capability=body.get("capability"))
        if operation == "commit-one-phase" and branch >= FIRST_UNDO:
            return self._work("", values | {"undoes": payload["branch"]}, payload["payload"])
        if operation == "commit-one-phase" and "confirm" in payload:
            if self._work("_reservation", values | {"operation": "prepare"}, payload).get("vote") == "yes":
                self.answer("commit", xid, branch)
        elif self.reserves and operation != "commit-one-phase":
            return self._work("_reservation", values, payload)
        elif operation in ("prepare", "commit-one-phase"):
            return self._work("", values, payload)
        return self.call("answer", **values)

    def _work(self, kind: str, values: dict, payload: dict | None) -> dict:
        failure = {}
        try:
            with self.server.connect(self.database) as connection:
                self._transact(connection.cursor(), kind, values, payload)
                # MySQL lists XA PREPARE for a moment after answering it. The vote would then be a 503, which only a
                # coordinator retries. Once the session has answered another command, that moment is over.
                connection.ping(reconnect=False)
        except Refused as refusal:
            failure = {"why": str(refusal)}
        except pymysql.MySQLError as error:
            failure = {} if error.args[0] == DUPLICATE_XID else {"error": error.args[0], "why": error.args[1]}
        return self.call("answer", **values, **failure)

    def _transact(self, cursor, kind: str, values: dict, payload: dict | None) -> None:
        def send(verb):
            row = re.search(rf"^\| {verb} \|(.*)\|(.*)\|$", PAGE, re.MULTILINE)
            for statement in re.findall("`(.*?)`", row[1 if self.ready["xa"] else 2]):
                with contextlib.suppress(*[pymysql.MySQLError] * (verb == "roll back")):
                    cursor.execute(statement.replace("ID", "'{xid}','{tag}:{branch}',1".format(**values, **self.ready)))

        send("begin")
        ending = "roll back"
        try:
            claimed = call_on(cursor, f"claim{kind}", self.revisions, **values)
            if claimed is None:
                return
            if "refusal" in claimed:
                raise Refused(claimed["refusal"])
            payload = json.loads(claimed["payload"]) if "payload" in claimed else payload
            self.function(cursor, values["operation"], payload)
            if values["operation"] == "prepare" and not kind:
                ending = "prepare"
            else:
                call_on(cursor, f"leave{kind}", self.revisions, **values, result=payload.get("result"))
                ending = "commit"
        finally:
            send(ending)

    def function(self, cursor, operation: str, payload: dict) -> None:
        """The service's own work."""
        member = {"commit": "confirm", "abort": "release"}.get(operation, "steps")
        for statement in payload.get(member, []):
            cursor.execute(statement)
        if member == "steps" and payload.get("vote") == "no":
            raise Refused(payload.get("reason", "out of stock"))

    def in_doubt(self, older_than_ms: int = 0) -> list[dict]:
        return self.call("reservations_in_doubt" if self.reserves else "in_doubt", older_than_ms=older_than_ms)
