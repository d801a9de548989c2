"""A participant that follows docs/sdk/mysql-any-language.md. It reads its SQL from that page.

A payload is that of mysql_service: "steps", "confirm", "release", "vote" and "result". It has no recovery.
"""

from __future__ import annotations

import contextlib
import json
import re
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pymysql
from mysql_branches import Database
from pymysql.converters import escape_item
from stack import SOURCE

PAGE = (SOURCE / "docs/sdk/mysql-any-language.md").read_text(encoding="utf-8")
ABORTED = "the transaction was aborted"
DUPLICATE_KEY, UNKNOWN_XID, DUPLICATE_XID = 1062, 1397, 1440
FIRST_UNDO = 32768


def statements_of(section: str) -> list[str]:
    return re.search(rf"^#+ {section}\n.*?^```sql\n(.*?)^```", PAGE, re.MULTILINE | re.DOTALL)[1].split(";\n")[:-1]


def quoted(value: object) -> str:
    return escape_item(value, "utf8mb4")


def is_error(error: pymysql.MySQLError, *codes: int) -> bool:
    return error.args[0] in codes


class Refused(Exception):
    """The work refuses."""


class Busy(Exception):
    """Another call is at work."""


class Call:
    """One request, with the page's table of answers. A subclass has the statements of a style."""

    def __init__(self, database: Database, xid: str, branch: int, body: dict, headers) -> None:
        self.database, self.xid, self.branch, self.body, self.headers = database, xid, branch, body, headers
        self.operation = body["operation"]
        self.work = headers.get("Concordat-Work", "")
        self.payload, self.undone = body.get("payload"), None
        if self.operation == "commit-one-phase" and branch >= FIRST_UNDO:
            self.payload, self.undone = self.payload["payload"], self.payload["branch"]
        self.connection = None

    def reset(self) -> None:
        if self.connection:
            self.connection.close()
        self.connection = None

    def send(self, sql: str) -> list[dict]:
        if not self.connection:
            self.connection = self.database.server.connect(self.database.name)
            self.run("Session")
        with self.connection.cursor(pymysql.cursors.DictCursor) as cursor:
            cursor.execute(sql)
            return list(cursor.fetchall())

    def run(self, section: str, changes: dict[str, str] | None = None) -> list[list[dict]]:
        """Sends the section's SQL with this call's values instead of the examples."""
        context = {name: value for name, value in self.body.items() if name != "payload"}
        values = {
            "'order-17'": quoted(self.xid),
            "'inventory:1'": quoted(f"{self.database.name}:{self.branch}"),
            "branch = 1": f"branch = {self.branch}",
            "branch = 0": f"branch = {self.undone}",
            "1001": str(self.body.get("epoch")),
            "'0d91347dbb9845f5'": quoted(self.work),
            """'{"operation": "prepare", "epoch": 1001, "attempt": 1, "capability": "4f2a"}'""": quoted(
                json.dumps(context)
            ),
            """'{"sku": "lamp", "quantity": 2}'""": quoted(json.dumps(self.payload)),
            **(changes or {}),
        }
        examples = re.compile("|".join(map(re.escape, values)))
        results = []
        try:
            for sql in statements_of(section):
                if sql.startswith("UPDATE stock"):
                    self.do_work()
                elif "'undone'" not in sql or self.undone is not None:
                    results.append(self.send(examples.sub(lambda found: values[found[0]], sql)))
        except (pymysql.MySQLError, Refused):
            self.reset()
            raise
        return results

    def do_work(self) -> None:
        if self.body.get("protocol") == "3pc":
            raise Refused("the service does not support three-phase commit")
        if not isinstance(self.payload, dict) or self.payload.get("vote") == "no":
            raise Refused("the payload says no")
        for sql in self.payload.get("steps", []):
            self.send(sql)

    def result(self) -> str | None:
        return self.payload.get("result") if isinstance(self.payload, dict) else None

    def answer(self) -> dict:
        row = self.perform()
        state = row["state"]
        if self.operation == "status":
            capability = json.loads(row.get("context") or "{}").get("capability")
            return (
                {"status": 403}
                if capability and capability != self.headers.get("Concordat-Capability")
                else {"state": state}
            )
        if self.operation == "prepare":
            return self.vote(row)
        if self.operation in ("commit", "abort"):
            if state == ("committed" if self.operation == "commit" else "aborted"):
                return {"outcome": state}
            self.reset()
            if state == "unknown":
                self.run("Alarm", {"heuristic_outcome": "prepared_branch_lost"})
                return {"status": 409}
            self.run("Alarm")
            return {"status": 409, "outcome": state}
        if state == "committed":
            return {"outcome": state, "result": json.loads(row["reason"] or "null")}
        return {"outcome": state, "reason": row["reason"]} if state == "aborted" else {"status": 409}

    def vote(self, row: dict) -> dict:
        if row["state"] == "aborted":
            return {"vote": "no", "reason": row["reason"]}
        if "epoch" in row:  # an earlier call has done the work
            if self.body["epoch"] < row["epoch"] or (row["work"] and self.work and row["work"].decode() != self.work):
                return {"status": 409}
            if self.body["epoch"] > row["epoch"]:
                self.run(self.HIGHER_EPOCH)
        return {"vote": "yes"}

    def reason(self) -> str:
        """Of an abort or a seal."""
        return ABORTED if self.operation == "abort" else self.body.get("reason") or "never done, and given up"


class XaCall(Call):
    HIGHER_EPOCH = "Store a higher epoch of an XA branch"

    def perform(self) -> dict:
        if self.operation in ("prepare", "commit-one-phase"):
            return self.work_once()
        if self.operation == "commit" and self.end_prepared("XA COMMIT"):
            return {"state": "committed"}
        row = self.read()
        if self.operation == "abort" and row["state"] == "prepared":
            self.end_prepared("XA ROLLBACK")
            row = self.store_aborted(self.reason())
        elif self.operation in ("abort", "seal") and row["state"] == "unknown":
            row = self.store_aborted(self.reason())
        if self.operation in ("commit", "abort") and row["state"] == "prepared":
            raise Busy
        return row

    def work_once(self) -> dict:
        try:
            if self.operation == "prepare":
                self.run("Prepare an XA branch")
                return {"state": "prepared"}
            self.run("Commit an XA branch in one phase", {"""'{"booking": "H-9"}'""": quoted(self.result())})
            return {"state": "committed", "reason": self.result()}
        except Refused as refusal:
            return self.store_aborted(str(refusal))
        except pymysql.MySQLError as error:
            return self.read_after(error)

    def store_aborted(self, reason: str) -> dict:
        try:
            self.run("Store an XA branch as aborted", {"'out of stock'": quoted(reason)})
            return {"state": "aborted", "reason": reason}
        except pymysql.MySQLError as error:
            return self.read_after(error)

    def read_after(self, error: pymysql.MySQLError) -> dict:
        if not is_error(error, DUPLICATE_XID, DUPLICATE_KEY):
            raise error
        if (row := self.read())["state"] == "unknown":
            raise Busy
        return row

    def end_prepared(self, verb: str) -> bool:
        self.reset()
        try:
            self.run("End a prepared XA branch", {"XA COMMIT": verb})
        except pymysql.MySQLError as error:
            if is_error(error, UNKNOWN_XID):
                return False
            raise
        self.reset()
        return True

    def read(self) -> dict:
        try:
            rows = self.run("Read an XA branch")[1]
            return {"state": rows[0]["outcome"], **rows[0]} if rows else {"state": "unknown"}
        except pymysql.MySQLError as error:
            if not is_error(error, DUPLICATE_XID):
                raise
        _, before, listed, sessions, _, after, ended = self.run("Read a prepared XA branch")
        second = f"{self.database.name}:{self.branch}"
        prepare = f"XA PREPARE '{self.xid}','{second}'"[:100]
        is_listed = any((one["gtrid_length"], one["data"]) == (len(self.xid), self.xid + second) for one in listed)
        is_same = before and after and before[0]["decided_at"] == after[0]["decided_at"]
        if not is_listed or not is_same or ended or any((one["Info"] or "").startswith(prepare) for one in sessions):
            raise Busy
        return {"state": "prepared", **after[0]}


class ReservationCall(Call):
    HIGHER_EPOCH = "Store a higher epoch of a reservation"

    def answer(self) -> dict:
        answer = super().answer()
        self.send("COMMIT")
        return answer

    def perform(self) -> dict:
        row = self.lock()
        if row["state"] == "prepared" and self.operation in ("commit", "abort"):
            commits = self.operation == "commit"
            for sql in json.loads(row["payload"]).get("confirm" if commits else "release", []):
                self.send(sql)
            return self.end("committed", None) if commits else self.end("aborted", self.reason())
        if row["state"] != "unknown" or self.operation in ("commit", "status"):
            return row
        if self.operation in ("abort", "seal"):
            return self.end("aborted", self.reason())
        try:
            if self.operation == "prepare":
                self.run("Reserve")
                return {"state": "prepared"}
            self.do_work()
            for sql in self.payload.get("confirm", []):
                self.send(sql)
            return self.end("committed", self.result())
        except Refused as refusal:
            self.reset()
            row = self.lock()
            return self.end("aborted", str(refusal)) if row["state"] == "unknown" else row

    def lock(self) -> dict:
        row = self.run("Lock a reservation")[-1][0]
        return {**row, "state": {"new": "unknown", "reserved": "prepared"}.get(row["state"], row["state"])}

    def end(self, state: str, reason: str | None) -> dict:
        self.undone = self.undone if state == "committed" else None
        ending = f"SET state = '{state}', reason = {quoted(reason)}"
        self.run("End a reservation", {"""SET state = 'committed', reason = '{"booking": "H-9"}'""": ending})
        return {"state": state, "reason": reason}


class Routes(BaseHTTPRequestHandler):
    def log_message(self, *_: object) -> None:
        pass

    def do_GET(self) -> None:
        self.reply(self.call(*self.path.split("/")[3:5], {"operation": "status"}))

    def do_POST(self) -> None:
        _, _, _, xid, branch, operation = self.path.split("/", 5)
        text = self.rfile.read(int(self.headers["Content-Length"]))
        if operation not in ("prepare", "commit", "abort", "commit-one-phase", "seal"):
            self.reply({"status": 404})
            return
        try:
            self.reply(self.call(xid, branch, json.loads(text)))
        except json.JSONDecodeError:
            self.reply({"status": 400})

    def call(self, xid: str, branch: str, body: dict) -> dict:
        database = self.server.database
        call = (XaCall if database.style == "xa" else ReservationCall)(database, xid, int(branch), body, self.headers)
        try:
            return call.answer()
        except Busy:
            return {"status": 500} if call.operation == "commit-one-phase" else {"status": 503, "retry_after_ms": 50}
        except pymysql.MySQLError as error:
            return {"status": 500, "reason": str(error)}
        finally:
            call.reset()

    def reply(self, answer: dict) -> None:
        answer = {"status": 200, **answer}
        body = json.dumps(answer).encode()
        self.send_response(answer["status"])
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


@contextlib.contextmanager
def page_participant(database: Database) -> Iterator[int]:
    """Serves the routes, and gives the port."""
    with ThreadingHTTPServer(("127.0.0.1", 0), Routes) as server:
        server.database = database
        server.socket.listen(64)
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield server.server_port
        finally:
            server.shutdown()
            thread.join()
