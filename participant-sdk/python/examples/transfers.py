"""A bank that transfers money to another in a joined transaction: Flask, psycopg and requests."""

import os

import requests
from concordat_sdk import Aborted, Participants, Refused
from concordat_sdk.flask import init_app
from concordat_sdk.psycopg import PsycopgStore
from concordat_sdk.requests import instrument
from flask import Flask, request
from psycopg import Connection
from psycopg_pool import ConnectionPool

port, partner = int(os.environ["PORT"]), os.environ["SERVICE_PARTNER"]
pool = ConnectionPool(os.environ["DATABASE_URL"], min_size=1, max_size=10, open=True)
service = Participants(
    PsycopgStore(pool.connection),
    name=os.environ["SERVICE_NAME"],
    coordinators=os.environ["CONCORDAT_COORDINATORS"].split(","),
    url=f"http://127.0.0.1:{port}",
    secret_file=os.environ.get("CONCORDAT_SECRET_FILE"),
)


def book(connection: Connection, account: str, amount: int) -> None:
    sql = "UPDATE account SET balance = balance + %s WHERE name = %s AND balance + %s >= 0"
    if connection.execute(sql, [amount, account, amount]).rowcount == 0:
        raise Refused("no such account, or out of money")


app = Flask(__name__)
init_app(app, service, required=["POST /credit"])
http = instrument(requests.Session())


@app.post("/credit")  # the callee
def credit() -> str:
    order = request.get_json()
    with service.local_transaction() as connection:
        book(connection, order["to"], order["amount"])
    return "credited"


@app.post("/transfer")  # the caller
def transfer() -> str:
    order = request.get_json()
    with service.transaction() as connection:
        http.post(f"{partner}/credit", json=order, timeout=15)
        book(connection, order["from"], -order["amount"])
    return "transferred"


@app.errorhandler(Aborted)
@app.errorhandler(Refused)
def reject(error: Exception) -> tuple[str, int]:
    return str(error), 409


service.start()
with pool.connection() as connection:
    connection.execute("CREATE TABLE IF NOT EXISTS account (name text PRIMARY KEY, balance bigint)")
app.run(port=port)
