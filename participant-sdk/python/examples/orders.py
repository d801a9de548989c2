"""A service that takes part: Flask and SQLAlchemy."""

import os
from typing import Any

import sqlalchemy as sa
from concordat_sdk import Participants, Refused
from concordat_sdk.sqlalchemy import SQLAlchemyStore
from flask import Flask
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column
from werkzeug.middleware.dispatcher import DispatcherMiddleware


class Base(DeclarativeBase): ...


class Order(Base):
    __tablename__ = "orders"
    id: Mapped[str] = mapped_column(primary_key=True)
    quantity: Mapped[int]


# docs/operating/silent-machines.md explains the options that DATABASE_URL needs for a failover.
engine = sa.create_engine(os.environ["DATABASE_URL"].replace("postgresql:", "postgresql+psycopg:"), pool_size=16)
service = Participants(
    SQLAlchemyStore(engine),
    coordinators=os.environ["CONCORDAT_COORDINATORS"].split(","),
    url=os.environ.get("CONCORDAT_URL", f"http://127.0.0.1:{os.environ['PORT']}"),
    secret_file=os.environ.get("CONCORDAT_SECRET_FILE"),
    token_file=os.environ.get("CONCORDAT_TOKEN_FILE"),
    batches=True,
)


@service.on("orders")
def place(session: Session, order: dict[str, Any]) -> dict[str, Any]:
    if order["quantity"] < 1:
        raise Refused("quantity must be positive")
    session.add(Order(id=order["order"], quantity=order["quantity"]))
    return {"order": order["order"]}


@service.undo("orders")
def cancel(session: Session, order: dict[str, Any], placed: dict[str, Any]) -> None:
    session.delete(session.get_one(Order, placed["order"]))


app = Flask(__name__)
app.wsgi_app = DispatcherMiddleware(app.wsgi_app, {"/v1/branches": service.wsgi})  # type: ignore[method-assign]


@app.get("/readyz")
def ready() -> tuple[str, int]:
    return (problem, 503) if (problem := service.problem()) else ("ready", 200)


service.start()
Base.metadata.create_all(engine)
app.run(port=int(os.environ["PORT"]))
