"""What several tests use."""

from __future__ import annotations

import json
import uuid
from pathlib import Path
from typing import Any, NamedTuple

import psycopg
import sqlalchemy as sa
from concordat_sdk import Participants, Reply
from concordat_sdk.psycopg import PsycopgStore
from secret_files import file_for, header_for
from stub import Stub

SOURCE = Path(__file__).resolve().parents[3]
ORDER = {"order": "A-1", "quantity": 1}
INSERT = "INSERT INTO orders VALUES ('{order}', {quantity})"
# For a service that does not register, or that a test calls as a node does.
SECRET_FILE = file_for("orders")
AUTHORIZED = {"authorization": header_for("orders")["Authorization"]}


class Request(NamedTuple):
    path: str
    headers: Any
    body: Any


class Node(Stub):
    """A coordinator or a participant. It answers from `answers`, whose last entry stays, or by `respond`.

    `frame(body)` returns the bytes and the headers that are sent.
    """

    def __init__(self) -> None:
        super().__init__(self._serve, raw=True)
        self.answers: list[tuple[int, dict]] = [(404, {})]
        self.requests: list[Request] = []
        self.frame = lambda body: (body, {})

    def _serve(self, _method: str, path: str, headers: Any, text: bytes) -> tuple[int, bytes, dict]:
        self.requests.append(request := Request(path, headers, json.loads(text or "null")))
        status, body = self.respond(request)
        return status, *self.frame(json.dumps(body).encode())

    def respond(self, _request: Request) -> tuple[int, dict]:
        return self.answers.pop(0) if len(self.answers) > 1 else self.answers[0]


def rows(database: psycopg.Connection) -> list:
    return database.execute("SELECT * FROM orders ORDER BY id").fetchall()


def prepared(database: psycopg.Connection) -> list[str]:
    return [gid for (gid,) in database.execute("SELECT gid FROM pg_prepared_xacts WHERE database = current_database()")]


def engine_of(url: str, **options: Any) -> sa.Engine:
    return sa.create_engine(url.replace("postgresql:", "postgresql+psycopg:"), **options)


def orders_on(url: str, /, **options: Any) -> Participants:
    """A service on psycopg whose participant `orders` inserts its payload."""
    service = Participants(PsycopgStore(lambda: psycopg.connect(url)), **{"secret_file": SECRET_FILE} | options)
    service.on("orders")(lambda connection, order: connection.execute(INSERT.format(**order)) and None)
    return service


def send(service: Participants, operation: str, xid: str = "", headers: dict | None = None, **members: Any) -> Reply:
    assert service._settings.secret_file is not None, "the service would answer 503 to every call"
    body = json.dumps({"operation": operation, "epoch": 1, "participant": "orders", "payload": ORDER, **members})
    return service.serve(
        "POST", f"/v1/branches/{xid or uuid.uuid4()}/0/{operation}", headers or AUTHORIZED, body.encode()
    )


def leave_branch_on_old_tables(database: psycopg.Connection, work: str = "SELECT 1") -> None:
    """Replaces Concordat's tables by those of version 0.8.0, and prepares a branch as a service of that version."""
    for (drop,) in database.execute(
        "SELECT 'DROP ROUTINE IF EXISTS ' || oid::regprocedure FROM pg_proc WHERE proname ~ '^concordat_' "
        "UNION ALL SELECT 'DROP TABLE IF EXISTS ' || tablename FROM pg_tables WHERE tablename ~ '^concordat_'"
    ).fetchall():
        database.execute(f"{drop} CASCADE")
    for path in sorted((SOURCE / "migrations/participant").glob("*.up.sql"))[:34]:
        database.execute(path.read_text())
    database.execute("SELECT concordat_enter('left', 0, %s, 'null', NULL)", ['{"participant": "a", "epoch": 1}'])
    database.execute("BEGIN")
    [ending] = database.execute("SELECT concordat_claim('left', 0, false)").fetchone()
    database.execute(f"{work}; {ending}; ROLLBACK")
