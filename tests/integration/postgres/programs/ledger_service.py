"""A participant with the Python library: NAME PORT DATABASE COORDINATOR [OPERATION].

With an operation, calls of that operation are lost and recovery stays idle, so that branches remain prepared.
"""

import os
import sys
from socketserver import ThreadingMixIn
from wsgiref.simple_server import WSGIServer, make_server

import psycopg
from concordat_sdk import Participants
from concordat_sdk.psycopg import PsycopgStore

name, port, database, coordinator, *lost = sys.argv[1:]
service = Participants(
    PsycopgStore(lambda: psycopg.connect(database)),
    coordinators=[coordinator],
    url=f"http://127.0.0.1:{port}",
    secret_file=os.environ.get("SECRET_FILE") or None,
    grace=3600 if lost else 0.5,
)


@service.on(name)
def book(connection, amount):
    connection.execute("INSERT INTO ledger VALUES (%s)", (amount,))


@service.undo(name)
def reverse(connection, amount, _result):
    connection.execute("INSERT INTO ledger VALUES (%s)", (-amount,))


def serve(request, respond):
    if request["PATH_INFO"].rpartition("/")[2] in lost:
        respond("502 Bad Gateway", [])
        return []
    return service.wsgi(request, respond)


class Server(ThreadingMixIn, WSGIServer):
    request_queue_size = 128


with make_server("127.0.0.1", int(port), serve, Server) as server:
    service.start()
    server.serve_forever()
