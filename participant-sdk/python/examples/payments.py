"""A reservation that sets money aside: Flask and psycopg."""

import os
from typing import Any

from concordat_sdk import Participants, Refused
from concordat_sdk.psycopg import PsycopgStore
from flask import Flask
from psycopg import Connection
from psycopg_pool import ConnectionPool
from werkzeug.middleware.dispatcher import DispatcherMiddleware

port = int(os.environ["PORT"])
pool = ConnectionPool(os.environ["DATABASE_URL"], min_size=1, max_size=10, open=True)
service = Participants(
    PsycopgStore(pool.connection),
    coordinators=os.environ["CONCORDAT_COORDINATORS"].split(","),
    url=f"http://127.0.0.1:{port}",
    secret_file=os.environ.get("CONCORDAT_SECRET_FILE"),
)


def reserve(connection: Connection, payment: dict[str, Any]) -> None:
    sql = "UPDATE wallet SET held = held + %(amount)s WHERE name = %(name)s AND balance - held >= %(amount)s"
    if connection.execute(sql, payment).rowcount == 0:
        raise Refused("out of money")


def confirm(connection: Connection, payment: dict[str, Any]) -> None:
    sql = "UPDATE wallet SET balance = balance - %(amount)s, held = held - %(amount)s WHERE name = %(name)s"
    connection.execute(sql, payment)


def release(connection: Connection, payment: dict[str, Any]) -> None:
    connection.execute("UPDATE wallet SET held = held - %(amount)s WHERE name = %(name)s", payment)


service.reservation("payments", reserve=reserve, confirm=confirm, release=release)

app = Flask(__name__)
app.wsgi_app = DispatcherMiddleware(app.wsgi_app, {"/v1/branches": service.wsgi})  # type: ignore[method-assign]
service.start()
with pool.connection() as connection:
    connection.execute("CREATE TABLE IF NOT EXISTS wallet (name text PRIMARY KEY, balance bigint, held bigint)")
app.run(port=port)
