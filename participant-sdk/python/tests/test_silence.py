"""The limits for a silent database server. tests/fault/silence lets a real one vanish."""

import asyncio
import contextlib
import functools
import socket
from unittest import mock

import asyncpg
import psycopg
import pytest
import sqlalchemy as sa
from concordat_sdk import Participants
from concordat_sdk._internal.events.consumer_state import ConsumerState
from concordat_sdk._internal.events.cursor import Cursor
from concordat_sdk._internal.events.inbox import Inbox
from concordat_sdk._internal.shared import metrics
from concordat_sdk._internal.shared.stores import silence
from concordat_sdk.asyncpg import AsyncpgStore
from concordat_sdk.psycopg import PsycopgStore
from concordat_sdk.sqlalchemy import SQLAlchemyStore
from concordat_sdk.sqlalchemy_async import AsyncSQLAlchemyStore
from concordat_sdk.store import Adapter, run
from confluent_kafka import Message
from psycopg_pool import ConnectionPool
from sqlalchemy.ext.asyncio import create_async_engine
from support import engine_of
from test_frameworks import django_store


def limit_of(driver):
    with socket.fromfd(silence._socket_of(driver).fileno(), socket.AF_INET, socket.SOCK_STREAM) as duplicate:
        return duplicate.getsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT)


def with_two_hosts(url):
    parts = sa.make_url(url)
    hosts = f"host={parts.host},{parts.host}&port={parts.port},{parts.port}"
    return f"postgresql://{parts.username}@/{parts.database}?{hosts}"


@contextlib.contextmanager
def on_psycopg(url):
    """Yields the driver's connections for decisions and for the application."""
    with (
        ConnectionPool(url, min_size=1) as pool,
        pool.connection() as other,
        contextlib.closing(PsycopgStore(pool.connection).open_decision_connection()) as own,
    ):
        yield own._connection, other


@contextlib.contextmanager
def on_sqlalchemy(url):
    engine = engine_of(url, poolclass=sa.NullPool)
    with contextlib.closing(SQLAlchemyStore(engine).open_decision_connection()) as own, engine.connect() as other:
        yield own._connection.connection.driver_connection, other.connection.driver_connection


@pytest.mark.parametrize("connections", [on_psycopg, on_sqlalchemy])
def test_only_connections_for_decisions_get_limits(url, connections):
    with connections(with_two_hosts(url)) as (own, other):
        added = {"connect_timeout": "5", "target_session_attrs": "read-write"}
        assert (limit_of(own), limit_of(other)) == (10_000, 0)
        assert dict(own.info.get_parameters().items() - other.info.get_parameters().items()) == added


@pytest.mark.parametrize("connections", [on_psycopg, on_sqlalchemy])
def test_values_of_the_application_stay(url, connections):
    given = "tcp_user_timeout=0&connect_timeout=70&target_session_attrs=any"
    with connections(f"{with_two_hosts(url)}&{given}") as (own, other):
        assert (limit_of(own), own.info.get_parameters()) == (0, other.info.get_parameters())


def test_django_limits_its_connections_for_decisions(url):
    with contextlib.closing(django_store(url).open_decision_connection()) as own:
        driver = own._connection.connection
        assert (limit_of(driver), driver.info.get_parameters()["connect_timeout"]) == (10_000, "5")


def test_asyncpg_limits_its_connections_for_decisions(url):
    async def check(driver, other):
        assert (limit_of(driver), limit_of(other)) == (10_000, 0)
        assert [one._params.target_session_attrs.value for one in (driver, other)] == ["read-write", "any"]

    async def main():
        async with asyncpg.create_pool(with_two_hosts(url), min_size=0) as pool:
            own = await AsyncpgStore(pool).open_decision_connection()
            async with pool.acquire() as other:
                await check(own._connection, other)
            await own.close()
        engine = create_async_engine(with_two_hosts(url).replace(":", "+asyncpg:", 1), poolclass=sa.NullPool)
        own = await AsyncSQLAlchemyStore(engine).open_decision_connection()
        async with engine.connect() as other:
            driver = own._connection._connection.connection.driver_connection
            await check(driver, other.sync_connection.connection.driver_connection)
        await own.close()

    asyncio.run(main())


def test_a_consumer_limits_only_its_own_statements(url):
    limits = []

    class Store(PsycopgStore):
        def query(self, sql, values, tx):
            limits.append(limit_of(tx))
            return super().query(sql, values, tx)

    with ConnectionPool(url, min_size=1, max_size=1) as pool:
        inbox = Inbox(Adapter(Store(pool.connection), is_async=False), metrics.Metrics(), 1)
        cursor = Cursor(ConsumerState(inbox, "limited", None), "limited", 0)
        run(cursor.locate(None, None, (0, 1)))
        message = Message(topic="limited", partition=0, offset=0, value=b"", timestamp=(1, 4_000_000_000_000))
        run(cursor.take([message], lambda tx, _: limits.append(("handler", limit_of(tx)))))
        with pool.connection() as connection:
            assert (set(limits), limits[-1], limit_of(connection)) == ({10_000, ("handler", 0)}, 10_000, 0)


def test_a_refused_connection_closes_no_other(url):
    store = PsycopgStore(functools.partial(psycopg.connect, url))
    service = Participants(store)
    connections, healthy = service._runtime.connections, mock.Mock()

    def refuse():
        connections._idle.append(healthy)  # another decision has ended meanwhile
        raise psycopg.OperationalError("too many clients")

    store.open_decision_connection = refuse
    assert "too many clients" in run(service._runtime.database.check())
    assert (connections._idle, healthy.close.called) == ([healthy], False)
