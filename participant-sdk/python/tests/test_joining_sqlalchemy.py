"""Existing SQLAlchemy code in joined work: it opens, commits and closes sessions of its own."""

import asyncio
import contextvars

import concordat_sdk.flask
import flask
import httpx
import pytest
import sqlalchemy as sa
from concordat_sdk import Aborted, Client, NoTransaction, Participants, WorkEnded, outside
from concordat_sdk.asgi import JoiningMiddleware
from concordat_sdk.sqlalchemy import SQLAlchemyStore
from concordat_sdk.testing import JoinedRehearsal
from fastapi import Depends, FastAPI
from flask_sqlalchemy import SQLAlchemy
from sqlalchemy.orm import DeclarativeBase, Session, mapped_column, sessionmaker
from support import engine_of, rows

COUNT = sa.text("SELECT count(*) FROM orders")


class Base(DeclarativeBase):
    pass


class Order(Base):
    __tablename__ = "orders"
    id = mapped_column(sa.Text, primary_key=True)
    quantity = mapped_column(sa.Integer, default=1)


@pytest.fixture
def engine(url, database):
    engine = engine_of(url).execution_options(isolation_level="READ COMMITTED")
    yield engine
    assert engine.pool.checkedout() == 0
    engine.dispose()


@pytest.fixture
def service(engine):
    service = Participants(SQLAlchemyStore(engine), name="orders")
    with JoinedRehearsal(service):
        yield service


def test_commits_and_their_listeners_wait_for_the_outcome(service, engine, database):
    heard = []
    with Session(engine) as mine:
        sa.event.listen(mine, "after_commit", lambda _: heard.append(len(rows(database))))
        with service.transaction() as session:
            mine.add(first := Order(id="a"))
            mine.commit()
            with engine.begin() as connection:
                connection.execute(sa.insert(Order).values(id="b"))
            session.add(last := Order(id="c"))
            session.commit()
            assert (first.quantity, mine.scalar(COUNT), rows(database), heard) == (1, 3, [], [])
        assert (heard, mine.scalar(COUNT), last.id) == ([3], 3, "c")


def test_a_reader_that_closes_last_undoes_nothing(service, engine, database):
    with service.transaction(), Session(engine) as reader, Session(engine) as writer:
        reader.scalar(COUNT)
        writer.add(Order(id="a"))
        writer.commit()
    assert rows(database) == [("a", 1)]


def test_a_session_goes_on_after_a_duplicate(service, engine, database):
    with service.transaction(), Session(engine) as session:
        for name in "aab":
            try:
                session.execute(sa.insert(Order).values(id=name))
                session.commit()
            except sa.exc.IntegrityError:
                session.rollback()
    assert rows(database) == [("a", 1), ("b", 1)]


@pytest.mark.parametrize(
    ("work", "reason"),
    [
        (lambda session, _: session.add(Order(id="a")), "call commit"),
        (lambda session, _: session.execute(sa.insert(Order).values(id="a")), "call commit"),
        (lambda session, _: session.execute(sa.text("SELECT 1; DELETE FROM orders")), "call commit"),
    ],
)
def test_changes_are_never_lost_silently(service, engine, database, work, reason):
    with Session(engine) as one, Session(engine) as other, pytest.raises(Aborted, match=reason), service.transaction():
        work(one, other)
    assert rows(database) == []


def test_a_savepoint_does_not_undo_another_session(service, engine, database):
    with Session(engine) as other, pytest.raises(Aborted, match="one session at a time"), service.transaction() as own:
        savepoint = own.begin_nested()
        own.scalar(COUNT)
        other.add(Order(id="a"))
        other.commit()
        savepoint.rollback()
    assert rows(database) == []


def test_only_an_outside_block_bypasses_the_transaction(service, engine, database):
    with Session(engine) as early:
        early.scalar(COUNT)
        with pytest.raises(WorkEnded, match="bypass"), service.transaction():
            with outside(), engine.begin() as connection:
                connection.execute(sa.insert(Order).values(id="audit"))
            early.add(Order(id="a"))
            early.commit()
    assert rows(database) == [("audit", 1)]


def test_an_older_connection_cannot_hide_its_write(service, engine, database):
    with pytest.raises(WorkEnded, match="bypass"), engine.begin() as early, service.transaction():
        early.exec_driver_sql("DO $$ BEGIN EXECUTE 'INSERT INTO orders VALUES (1, 1)'; END $$")
    assert rows(database) == []


def test_an_older_connection_cannot_write_in_a_block_of_a_client(engine, database, node):
    client, service = Client([node.url], name="shop"), Participants(SQLAlchemyStore(engine), name="orders")
    with (
        JoinedRehearsal(client),
        engine.begin() as early,
        pytest.raises(WorkEnded, match="bypass.*close the session"),
        client.transaction(),
        service.local_transaction(),
    ):
        early.execute(sa.insert(Order).values(id="a"))
    assert rows(database) == []


def test_a_late_task_cannot_write_on_an_older_connection_after_an_abort(service, engine, database):
    with engine.begin() as early:
        with pytest.raises(EOFError), service.transaction():
            late = contextvars.copy_context()
            raise EOFError
        with pytest.raises(NoTransaction, match="it has aborted"):
            late.run(early.execute, sa.insert(Order).values(id="a"))
    assert rows(database) == []


def test_flask_sqlalchemy(engine, database, node):
    """The session begins before the view, as it does with a login."""
    app, coordinators, own_url = flask.Flask(__name__), [node.url], None
    app.config.update(SQLALCHEMY_DATABASE_URI=engine.url, SQLALCHEMY_ENGINE_OPTIONS={"poolclass": sa.NullPool})
    db = SQLAlchemy(app)
    app.before_request(lambda: db.session.execute(COUNT) and None)
    app.register_error_handler(ZeroDivisionError, lambda _: "sorry")

    with app.app_context():
        service = Participants(SQLAlchemyStore(db.engine), name="orders", coordinators=coordinators, url=own_url)
    concordat_sdk.flask.init_app(app, service, joins=["POST /orders/<int:quantity>"])

    @app.post("/orders/<int:quantity>")
    def place(quantity):
        db.session.add(Order(id="a", quantity=quantity))
        db.session.commit()
        return {"share": 1 / quantity}

    with JoinedRehearsal(service) as rehearsal:
        responses = [app.test_client().post(f"/orders/{number}", headers=rehearsal.headers) for number in (0, 2)]
        assert [(one.status_code, "Concordat-Steps" in one.headers) for one in responses] == [(200, False), (200, True)]
        assert rows(database) == []
        rehearsal.commit()
    assert rows(database) == [("a", 2)]


def test_fastapi_with_a_dependency_that_commits_after_the_response(service, engine, database):
    app = FastAPI()
    app.add_middleware(JoiningMiddleware, service=service, joins=["/orders"])

    def sessions():
        with sessionmaker(engine).begin() as session:
            yield session

    dependency = Depends(sessions)
    app.post("/orders")(lambda session=dependency: session.add(Order(id="a")))
    with JoinedRehearsal(service) as rehearsal:
        client = httpx.AsyncClient(transport=httpx.ASGITransport(app))
        asyncio.run(client.post("http://127.0.0.1/orders", headers=rehearsal.headers))
        assert rows(database) == []
        rehearsal.commit()
    assert rows(database) == [("a", 1)]
