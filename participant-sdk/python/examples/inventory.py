"""Keeps stock, as the inventory-service in C++ does: psycopg and the standard library's server."""

import os
import socketserver
from typing import Any
from wsgiref.simple_server import WSGIRequestHandler, WSGIServer, make_server

import psycopg
from concordat_sdk import Participants, Refused
from concordat_sdk.psycopg import PsycopgStore

port, database = int(os.environ["PORT"]), os.environ["DATABASE_URL"]
with psycopg.connect(database) as connection:
    connection.execute(
        "CREATE TABLE IF NOT EXISTS stock (sku text PRIMARY KEY, quantity bigint NOT NULL CHECK (quantity >= 0))"
    )
service = Participants(
    PsycopgStore(lambda: psycopg.connect(database)),
    coordinators=os.environ["CONCORDAT_COORDINATORS"].split(","),
    url=f"http://127.0.0.1:{port}",
)


@service.on("inventory")
def take(connection: psycopg.Connection, goods: dict[str, Any]) -> None:
    taken = connection.execute(
        "UPDATE stock SET quantity = quantity - %(quantity)s WHERE sku = %(sku)s AND quantity >= %(quantity)s", goods
    )
    if taken.rowcount == 0:
        raise Refused("out of stock")


@service.undo("inventory")
def put_back(connection: psycopg.Connection, goods: dict[str, Any], _result: None) -> None:
    connection.execute("UPDATE stock SET quantity = quantity + %(quantity)s WHERE sku = %(sku)s", goods)


class Server(socketserver.ThreadingMixIn, WSGIServer):
    daemon_threads = True


class Quiet(WSGIRequestHandler):
    def log_request(self, *_: object) -> None:
        pass


service.start()
make_server("127.0.0.1", port, service.wsgi, Server, Quiet).serve_forever()
