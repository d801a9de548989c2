"""Keeps stock, as the inventory-service in C++ does: psycopg and the standard library's server."""

import os
import socketserver
from typing import Any
from wsgiref.simple_server import WSGIRequestHandler, WSGIServer, make_server

import psycopg
from concordat_sdk import Participants, Refused
from concordat_sdk.psycopg import PsycopgStore
from psycopg_pool import ConnectionPool

port = int(os.environ["PORT"])
# docs/operating/silent-machines.md explains the options that DATABASE_URL needs for a failover.
pool = ConnectionPool(os.environ["DATABASE_URL"], min_size=1, max_size=10, open=True)
service = Participants(
    PsycopgStore(pool.connection),
    coordinators=os.environ["CONCORDAT_COORDINATORS"].split(","),
    url=os.environ.get("CONCORDAT_URL", f"http://127.0.0.1:{port}"),
    secret_file=os.environ.get("CONCORDAT_SECRET_FILE"),
    token_file=os.environ.get("CONCORDAT_TOKEN_FILE"),
    batches=True,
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
with pool.connection() as connection:
    connection.execute(
        "CREATE TABLE IF NOT EXISTS stock (sku text PRIMARY KEY, quantity bigint NOT NULL CHECK (quantity >= 0))"
    )
make_server("127.0.0.1", port, service.wsgi, Server, Quiet).serve_forever()
