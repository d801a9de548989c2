"""A participant that has nothing but the SQL functions of the schema, as docs/reference/contract.md tells to write one. Its payloads are those of
branch_service: {"steps": [SQL], "vote", "result"}. "reason" is that of a no.

    with SqlService(database.url) as service:
        service.port
"""

from __future__ import annotations

import json
import re
from typing import Any

import psycopg
from stub import Stub

ROUTE = re.compile(r"/v1/branches/([A-Za-z0-9._-]{1,64})/([0-9]{1,5})(?:/(?:ballots/)?([a-z-]+))?$")
YES = '{"status": 200, "vote": "yes"}'


class Refused(Exception):
    pass


class Calls:
    """What the page tells to do for each route, on a connection with autocommit."""

    def __init__(self, url: str, **settings: Any) -> None:
        self.connection = psycopg.connect(url, autocommit=True, prepare_threshold=None, **settings)
        self.home = json.loads(self.one("SELECT concordat_ready(1)"))

    def one(self, sql: str, *values: Any) -> Any:
        row = self.connection.execute(sql, values).fetchone()
        return row[0] if row else None

    def call(self, name: str, *values: Any) -> Any:
        return self.one(f"SELECT {self.home['schema']}.concordat_{name}({', '.join(['%s'] * len(values))})", *values)

    def prepare(self, xid: str, branch: int, body: dict, work: str | None = None) -> str:
        payload = body.pop("payload", None)
        known = self.call("enter", xid, branch, json.dumps(body), json.dumps(payload), work)
        return known or self.work("prepare", xid, branch, payload)

    def work(self, operation: str, xid: str, branch: int, payload: Any) -> str:
        in_one_phase = operation != "prepare"
        undone, work = None, payload
        if in_one_phase and branch >= 32768:
            undone, work = payload["branch"], payload["payload"]
        self.connection.execute("BEGIN")
        ending = self.call("claim", xid, branch, in_one_phase)
        if ending is None:
            self.connection.execute("ROLLBACK")
            return self.call("answer", operation, xid, branch)
        try:
            for step in work["steps"]:
                self.connection.execute(step)
            if work["vote"] != "yes":
                raise Refused(work.get("reason", "the work says no"))
            self.connection.execute(ending)
            if in_one_phase:
                self.call("leave", xid, branch, undone, work.get("result"))
                self.connection.execute("COMMIT")
                return self.call("answer", operation, xid, branch)
            self.connection.execute("ROLLBACK")
            return YES
        except (Refused, LookupError, TypeError, psycopg.Error) as error:
            self.connection.execute("ROLLBACK")
            return self.call("answer", operation, xid, branch, str(error), getattr(error, "sqlstate", None) or "")

    def finish(self, operation: str, xid: str, branch: int, call: str | None = None) -> str:
        try:
            self.connection.execute(f"{'COMMIT' if operation == 'commit' else 'ROLLBACK'} PREPARED '{self.home['prefix']}:{xid}:{branch}'")
        except (psycopg.errors.UndefinedObject, psycopg.errors.FeatureNotSupported, psycopg.errors.ObjectNotInPrerequisiteState):
            pass  # concordat_answer() tells why
        values = (operation, xid, branch, "the transaction was aborted" if operation == "abort" else None)
        return self.call("answer_call", *values, "", call) if call else self.call("answer", *values)


class SqlService(Stub):
    def __init__(self, url: str) -> None:
        def respond(method, path, headers, body):
            answer = answer_to(url, method, path, headers, body.decode())
            return json.loads(answer).get("status", 200), answer.encode()

        super().__init__(respond, raw=True, keep_alive=True)


def answer_to(url: str, method: str, path: str, headers: Any, text: str) -> str:
    route = ROUTE.match(path)
    if not route or int(route[2]) > 65535 or (route[3] is None) != (method == "GET"):
        return '{"status": 404}'
    xid, branch, operation = route[1], int(route[2]), route[3] or "status"
    try:
        body = json.loads(text or "{}")
        if method == "POST" and "/ballots/" not in path and (body["operation"], type(body["epoch"])) != (operation, int):
            raise ValueError
    except (ValueError, LookupError, TypeError):
        return '{"status": 400, "reason": "no JSON, or operation or epoch is missing"}'
    calls = Calls(url)
    with calls.connection:
        if operation == "prepare":
            return calls.prepare(xid, branch, body, headers.get("Concordat-Work"))
        if operation == "commit-one-phase":
            return calls.work(operation, xid, branch, body.get("payload"))
        if operation in ("commit", "abort"):
            return calls.finish(operation, xid, branch)
        return calls.call("serve", operation, xid, branch, json.dumps(body), body.get("capability") or headers.get("Concordat-Capability"))
