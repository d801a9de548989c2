"""The application behind each store of the scene service. Methods of asynchronous applications return awaitables."""

import contextlib

import asyncpg
import django
import pymysql
import sqlalchemy as sa
from concordat_sdk import current_branch
from concordat_sdk.asyncpg import AsyncpgStore
from concordat_sdk.django import DjangoStore
from concordat_sdk.mysql import MySQLStore
from concordat_sdk.psycopg import PsycopgStore
from concordat_sdk.sqlalchemy import SQLAlchemyStore
from concordat_sdk.sqlalchemy_async import AsyncSQLAlchemyStore
from django.conf import settings
from django.db import connections, models, transaction
from psycopg.rows import dict_row
from psycopg_pool import ConnectionPool
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
from sqlalchemy.orm import DeclarativeBase, mapped_column, sessionmaker
from sqlalchemy.util import await_only

POOL = 6
POOL_TIMEOUT = 8


def kind_of(name):
    return name.removesuffix("-mysql").removesuffix("-mariadb")


def with_driver(url, **drivers):
    server, _, rest = url.partition(":")
    return f"{server}+{drivers[server]}:{rest}"


def first_value(cursor):
    row = cursor.fetchone() if cursor.description else [None]
    return next(iter(row.values() if isinstance(row, dict) else row))


def at_level(level):
    return {"isolation_level": level.upper()} if level else {}


class Base(DeclarativeBase):
    pass


class Item(Base):
    __tablename__ = "item"
    id = mapped_column(sa.Text, primary_key=True)
    quantity = mapped_column(sa.Integer, default=0)
    version = mapped_column(sa.Integer, nullable=False)
    __mapper_args__ = {"version_id_col": version}  # noqa: RUF012


class Application:
    is_async = False

    def insert(self, tx, item):
        return self.sql(tx, f"INSERT INTO item (id) VALUES ('{item}')")

    def sql(self, tx, text):
        return tx.execute(text)

    def commit(self, tx):
        return tx.commit()

    def rollback(self, tx):
        return tx.rollback()

    def note(self, text):
        return self.request(f"INSERT INTO note VALUES ('{text}')")

    def block(self, service, tx, level):
        """`tx` is the handle of a participant's function, or None."""
        return current_branch().transaction(isolation=level) if tx else service.local_transaction(isolation=level)

    def autocommit(self, service):
        return service.local_transaction()

    def savepoint(self, tx):
        return tx.transaction()


class Psycopg(Application):
    def __init__(self, _name, url):
        self.pool = ConnectionPool(
            url, min_size=1, max_size=POOL, timeout=POOL_TIMEOUT, open=True, kwargs={"row_factory": dict_row}
        )
        self.store = PsycopgStore(self.pool.connection)

    def request(self, text):
        with self.pool.connection() as connection:
            connection.execute(text)

    def block(self, service, tx, level):
        return self.nested(tx, level) if tx else super().block(service, tx, level)

    @contextlib.contextmanager
    def nested(self, tx, level):
        with tx.transaction():
            if level:
                tx.execute(f"SET TRANSACTION ISOLATION LEVEL {level}")
            yield tx

    def apart(self):
        return self.pool.connection()

    def value(self, tx, text):
        return first_value(tx.execute(text))


class WithCursors(Application):
    def sql(self, tx, text):
        with tx.cursor() as cursor:
            cursor.execute(text)

    def value(self, tx, text):
        with tx.cursor() as cursor:
            cursor.execute(text)
            return first_value(cursor)


class PyMySQL(WithCursors):
    def __init__(self, _name, url):
        options = sa.make_url(url).translate_connect_args(username="user") | {"cursorclass": pymysql.cursors.DictCursor}
        self.store = MySQLStore(lambda: pymysql.connect(**options), pool_size=POOL, pool_timeout=POOL_TIMEOUT)

    def request(self, text):
        with self.store.transaction() as connection:
            self.sql(connection, text)

    def apart(self):
        return self.store.transaction()

    @contextlib.contextmanager
    def savepoint(self, tx):
        self.sql(tx, "SAVEPOINT nested")
        try:
            yield
        except Exception:
            self.sql(tx, "ROLLBACK TO SAVEPOINT nested")
            raise
        self.sql(tx, "RELEASE SAVEPOINT nested")


class SQLAlchemy(Application):
    def __init__(self, _name, url):
        url = with_driver(url, postgresql="psycopg", mysql="pymysql", mariadb="mysqldb")
        self.engine = sa.create_engine(url, pool_size=POOL, max_overflow=0, pool_timeout=POOL_TIMEOUT)
        self.store = SQLAlchemyStore(self.engine)
        self.begin = sessionmaker(self.engine).begin
        self.other_engine = sa.create_engine(url, poolclass=sa.NullPool)

    def block(self, service, tx, level):
        return super().block(service, tx, level) if tx else self.session(level)

    @contextlib.contextmanager
    def session(self, level):
        with self.begin() as session:
            session.connection(execution_options=at_level(level))
            yield session

    def autocommit(self, _service):
        return self.engine.execution_options(isolation_level="AUTOCOMMIT").connect()

    def apart(self):
        return self.other_engine.begin()

    def savepoint(self, tx):
        return tx.begin_nested()

    def value(self, tx, text):
        result = SQLAlchemy.sql(self, tx, text)
        return result.scalar() if result.returns_rows else None

    def request(self, text):
        with self.engine.begin() as connection:
            connection.exec_driver_sql(text)

    def insert(self, tx, item):
        tx.add(Item(id=item))

    def sql(self, tx, text):
        return tx.execute(sa.text(text.replace(":", r"\:")))

    def orm_hooks(self, tx, name):
        sa.event.listen(tx, "after_commit", lambda _: self.note(f"{name}:commit"))
        sa.event.listen(tx, "after_soft_rollback", lambda *_: self.note(f"{name}:abort"))

    def before_commit(self, tx, item):
        sa.event.listen(tx, "before_commit", lambda session: session.add(Item(id=item)))

    def stale(self, tx, item):
        loaded = tx.get_one(Item, item)
        tx.execute(sa.text("UPDATE item SET version = version + 1 WHERE id = :id"), {"id": item})
        loaded.quantity += 1


class AsyncSQLAlchemy(SQLAlchemy):
    is_async = True

    def __init__(self, _name, url):
        url = with_driver(url, postgresql="asyncpg", mysql="aiomysql", mariadb="asyncmy")
        self.engine = create_async_engine(url, pool_size=POOL, max_overflow=0, pool_timeout=POOL_TIMEOUT)
        self.store = AsyncSQLAlchemyStore(self.engine)
        self.begin = async_sessionmaker(self.engine).begin
        self.other_engine = create_async_engine(url, poolclass=sa.NullPool)

    @contextlib.asynccontextmanager
    async def session(self, level):
        async with self.begin() as session:
            await session.connection(execution_options=at_level(level))
            yield session

    def value(self, tx, text):
        return tx.run_sync(super().value, text)

    async def request(self, text):
        async with self.engine.begin() as connection:
            await connection.exec_driver_sql(text)

    def orm_hooks(self, tx, name):
        sa.event.listen(tx.sync_session, "after_commit", lambda _: await_only(self.note(f"{name}:commit")))
        sa.event.listen(tx.sync_session, "after_soft_rollback", lambda *_: await_only(self.note(f"{name}:abort")))

    def before_commit(self, tx, item):
        super().before_commit(tx.sync_session, item)

    def stale(self, tx, item):
        return tx.run_sync(super().stale, item)


class Asyncpg(Application):
    is_async = True

    def __init__(self, _name, url):
        self.pool = asyncpg.create_pool(url, min_size=1, max_size=POOL)
        self.store = AsyncpgStore(self.pool, pool_timeout=POOL_TIMEOUT)

    async def request(self, text):
        async with self.pool.acquire(timeout=POOL_TIMEOUT) as connection:
            await connection.execute(text)

    def commit(self, tx):
        return tx.execute("COMMIT")

    def rollback(self, tx):
        return tx.execute("ROLLBACK")

    def block(self, service, tx, level):
        return self.nested(tx, level) if tx else super().block(service, tx, level)

    @contextlib.asynccontextmanager
    async def nested(self, tx, level):
        async with tx.transaction(isolation=level and level.replace(" ", "_")):
            yield tx

    def apart(self):
        return self.pool.acquire(timeout=POOL_TIMEOUT)

    def value(self, tx, text):
        return tx.fetchval(text)


class Django(WithCursors):
    def __init__(self, name, _url):
        self.alias = name
        self.store = DjangoStore(name)
        meta = type("Meta", (), {"app_label": name.replace("-", "_"), "db_table": "item"})
        fields = {"id": models.TextField(primary_key=True), "Meta": meta, "__module__": __name__}
        self.items = type("Item", (models.Model,), fields).objects.using(name)

    def begin(self):
        return contextlib.nullcontext(connections[self.alias])

    def request(self, text):
        with contextlib.closing(connections[self.alias]) as connection:
            self.sql(connection, text)

    @contextlib.contextmanager
    def block(self, _service, _tx, level):
        with transaction.atomic(self.alias):
            if level:
                self.sql(connections[self.alias], f"SET TRANSACTION ISOLATION LEVEL {level}")
            yield connections[self.alias]

    def autocommit(self, _service):
        return self.begin()

    def apart(self):
        return contextlib.closing(connections[f"{self.alias}-other"])

    def savepoint(self, _tx):
        return transaction.atomic(self.alias)

    def insert(self, tx, item):
        self.items.using(tx.alias).create(id=item)

    def orm_hooks(self, _tx, name):
        transaction.on_commit(lambda: self.note(f"{name}:commit"), using=self.alias)


def django_databases(stores):
    databases = {"default": {}}
    for name in (name for name in stores if name.startswith("django")):
        url = sa.make_url(stores[name]["database"])
        pool = {"pool": {"min_size": 1, "max_size": POOL, "timeout": POOL_TIMEOUT}} if name == "django" else {}
        place = {"HOST": url.host, "PORT": url.port, "USER": url.username, "NAME": url.database}
        backend = f"django.db.backends.{url.drivername.replace('mariadb', 'mysql')}"
        databases[name] = {"ENGINE": backend, "PASSWORD": url.password or "", "OPTIONS": pool, **place}
        databases[f"{name}-other"] = databases[name] | {"OPTIONS": {}}
    return databases


def configure_django(stores):
    settings.configure(DATABASES=django_databases(stores), ALLOWED_HOSTS=["*"])
    django.setup()


APPLICATIONS = {
    "psycopg": Psycopg,
    "pymysql": PyMySQL,
    "sqlalchemy": SQLAlchemy,
    "django": Django,
    "django-unpooled": Django,
    "asyncpg": Asyncpg,
    "sqlalchemy-async": AsyncSQLAlchemy,
}
