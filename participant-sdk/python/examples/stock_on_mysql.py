"""A service on MySQL or MariaDB: Flask and PyMySQL.

It needs the package PyMySQL[rsa], the user `shop`, and the database `stock` with Concordat's tables and this one:

    CREATE TABLE stock (sku varchar(100) PRIMARY KEY, quantity int NOT NULL)
"""

import os
from typing import Any

import pymysql  # type: ignore[import-untyped]
from concordat_sdk import Participants, Refused
from concordat_sdk.mysql import MySQLStore
from flask import Flask
from werkzeug.middleware.dispatcher import DispatcherMiddleware


def connect() -> pymysql.Connection:
    connection = pymysql.connect(
        host=os.environ.get("MYSQL_HOST", "127.0.0.1"),
        port=int(os.environ.get("MYSQL_TCP_PORT", "3306")),
        user="shop",
        password=os.environ["MYSQL_PWD"],
        database="stock",
        charset="utf8mb4",
        init_command="SET innodb_lock_wait_timeout = 5",
    )
    connection.query("SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED")
    return connection


port = int(os.environ["PORT"])
service = Participants(
    MySQLStore(connect),
    coordinators=os.environ["CONCORDAT_COORDINATORS"].split(","),
    url=f"http://127.0.0.1:{port}",
    secret_file=os.environ.get("CONCORDAT_SECRET_FILE"),
    batches=True,
)


@service.on("stock")
def take(connection: pymysql.Connection, goods: dict[str, Any]) -> None:
    sql = "UPDATE stock SET quantity = quantity - %(quantity)s WHERE sku = %(sku)s AND quantity >= %(quantity)s"
    with connection.cursor() as cursor:
        if not cursor.execute(sql, goods):
            raise Refused("out of stock")


@service.undo("stock")
def put_back(connection: pymysql.Connection, goods: dict[str, Any], _result: object = None) -> None:
    with connection.cursor() as cursor:
        cursor.execute("UPDATE stock SET quantity = quantity + %(quantity)s WHERE sku = %(sku)s", goods)


service.reservation("reserved-stock", reserve=take, confirm=lambda _connection, _goods: None, release=put_back)

app = Flask(__name__)
app.wsgi_app = DispatcherMiddleware(app.wsgi_app, {"/v1/branches": service.wsgi})  # type: ignore[method-assign]
service.start()
app.run(port=port)
