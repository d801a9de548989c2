"""Drives mysql_service processes over the participant contract."""

from __future__ import annotations

import itertools
import json
from pathlib import Path

import pytest
from branch_process import Answer, exchange
from mysql_server import MysqlServer
from secret_files import TESTER, file_for
from stack import Program, StackFailure, call, free_ports, program, wait_until

NUMBERS = itertools.count(1)

# Reservations have the same code on both servers, so `--ci` chooses one for each test.
EVERY_STYLE = [
    "xa_on_mysql",
    *(pytest.param(f"reservations_on_{kind}", marks=pytest.mark.sampled("style")) for kind in ("mariadb", "mysql")),
]


def new_name() -> str:
    return f"n{next(NUMBERS)}"


def insert(name: str) -> str:
    return f"INSERT INTO item (name) VALUES ('{name}')"


def work(name: str, *more: object, **members: object) -> dict:
    """A payload that makes one item, in either style."""
    return {"steps": [insert(name), *more], "release": [f"DELETE FROM item WHERE name = '{name}'"], **members}


class Service(Program):
    def __init__(self, folder: Path, participant: str = TESTER, **settings: object) -> None:
        settings = {"secret_file": file_for(TESTER, participant), **settings}
        self.port, = free_ports(1)
        self.url = f"http://127.0.0.1:{self.port}"
        super().__init__("mysql_service", [program("mysql_service"), json.dumps({"port": self.port, **settings})],
                         folder / f"{new_name()}.log")

    def start(self) -> None:
        super().start()
        self.wait_for_url(f"{self.url}/livez")

    def run_to_its_end(self) -> str:
        super().start()
        self.wait_for_exit()
        return self.log_text().strip()

    def problem(self) -> str:
        answer = call("GET", f"{self.url}/readyz")
        return "" if answer.status == 200 else answer.json["title"]

    def calls(self, function: str, xid: str) -> int:
        return self.log_text().count(f"{function} {xid} ")

    def once(self, operation: str, xid: str, payload: dict | None = None, branch: int = 0, **members: object) -> Answer:
        body = {"operation": operation, "epoch": 1, "attempt": 1, **({} if payload is None else {"payload": payload}), **members}
        headers = {"Concordat-Results": "1"} if operation in ("commit-one-phase", "seal") else None
        return exchange(self.port, "POST", f"/v1/branches/{xid}/{branch}/{operation}", body, headers, timeout=200)

    def ask(self, operation: str, xid: str, payload: dict | None = None, branch: int = 0, **members: object) -> Answer:
        """Repeats the call until it is answered, as a coordinator does."""
        answers: list[Answer] = []

        def is_answered() -> bool:
            answers.append(self.once(operation, xid, payload, branch, **members))
            return answers[-1].status < 500

        wait_until(is_answered, f"an answer to {operation}", explain=lambda: f"{answers[-1]}\n{self.log_tail()}")
        return answers[-1]

    def state(self, xid: str, capability: str = "") -> str | int:
        answer = exchange(self.port, "GET", f"/v1/branches/{xid}/0", headers={"Concordat-Capability": capability})
        return answer.body["state"] if answer.status == 200 else answer.status


class Database:
    """A database with the tables `item` and `stock`, and the processes that a test starts on it."""

    def __init__(self, server: MysqlServer, style: str, folder: Path, name: str | None = None) -> None:
        self.server, self.style, self.folder = server, style, folder
        self.name = name or new_name()
        self.services: list[Service] = []
        server.create_database(self.name)
        self.execute("CREATE TABLE item (id serial PRIMARY KEY, name varchar(80), value bigint, note text, KEY (name)) CHARSET utf8mb4",
                     "CREATE TABLE stock (sku varchar(20) PRIMARY KEY, quantity bigint NOT NULL)",
                     "INSERT INTO stock VALUES ('lamp', 1000000), ('desk', 1000000)")

    def service(self, *, start: bool = True, **settings: object) -> Service:
        service = Service(self.folder, **{"url": self.server.url(self.name), "style": self.style, **settings})
        self.services.append(service)
        if start:
            service.start()
        return service

    def execute(self, *statements: str) -> list[tuple]:
        return self.server.execute(self.name, *statements)

    def count(self, name: str) -> int:
        return self.execute(f"SELECT count(*) FROM item WHERE name = '{name}'")[0][0]

    def count_command(self) -> str:
        """For `concordat participant check --count`."""
        client = f"mariadb --no-defaults --skip-ssl --socket={self.server.socket} -u root -N {self.name}"
        return f"""{client} -e "SELECT count(*) FROM item WHERE name = '$1'" """

    def undecided(self) -> list[str]:
        return self.server.undecided(self.name)

    def wait_for_statement(self, pattern: str, blocker) -> None:
        """Until a session other than the blocker's runs such a statement. The server lists even an answered one for a moment."""
        sql = f"SELECT 1 FROM information_schema.processlist WHERE info LIKE '{pattern}'"
        sql += f" AND id NOT IN (CONNECTION_ID(), {blocker.thread_id()})"
        wait_until(lambda: self.execute(sql), f"a session runs {pattern}")

    def stop_services(self) -> None:
        crashed = [service for service in self.services if service.process and (service.process.poll() or 0) not in (0, 1, -9)]
        for service in self.services:
            service.kill()
        self.services.clear()
        if crashed:
            raise StackFailure(f"a service has crashed\n{crashed[0].log_tail()}")
