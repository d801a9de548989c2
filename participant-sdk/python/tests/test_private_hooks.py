"""A store whose library lacks a private hook takes no work. The tests take hooks from the real libraries."""

import asyncio
import importlib.metadata
import re
import tomllib

import asyncpg
import httpx
import psycopg
import psycopg_pool
import pytest
import sqlalchemy as sa
from concordat_sdk import AsyncParticipants, Participants
from concordat_sdk.asyncpg import AsyncpgStore
from concordat_sdk.httpx import instrument
from concordat_sdk.psycopg import PsycopgStore
from concordat_sdk.sqlalchemy import SQLAlchemyStore
from concordat_sdk.sqlalchemy_async import AsyncSQLAlchemyStore
from concordat_sdk.testing import Rehearsal
from django.db import connections
from django.db.backends.utils import CursorWrapper
from django.db.transaction import Atomic
from django.http import HttpResponse
from packaging.requirements import Requirement
from sqlalchemy.ext.asyncio import create_async_engine
from sqlalchemy.orm import Session, SessionTransaction
from support import ORDER, SECRET_FILE, SOURCE, engine_of, orders_on, rows, send
from test_frameworks import django_store


@pytest.fixture
def take_away(monkeypatch):
    """Hides a method or an attribute from all instances of a class."""

    def take(owner, hook):
        monkeypatch.setattr(owner, hook, property(None, lambda *_: None), raising=False)

    return take


def message(hook, library):
    version = importlib.metadata.version(library).rpartition(".")[0]
    return rf"lacks .*\b{hook}\b.* tested .*{library} [^,]*{version}"


def assert_refuses(store, hook, library):
    service, worked = Participants(store, secret_file=SECRET_FILE), []
    service.on("orders")(lambda *_: worked.append(True))
    service.start()
    try:
        assert re.search(message(hook, library), str(service.problem()))
        with pytest.raises(Exception, match=message(hook, library)), store.transaction():
            pass
        assert (send(service, "prepare").status >= 500, worked) == (True, [])
    finally:
        service.stop()


async def assert_refuses_async(store, hook, library):
    assert re.search(message(hook, library), str(await AsyncParticipants(store).problem()))
    with pytest.raises(RuntimeError, match=message(hook, library)):
        async with store.transaction():
            pass


@pytest.mark.parametrize(
    ("owner", "hook"),
    [
        *((sa.Connection, f"_{name}_impl") for name in ("begin", "commit", "rollback", "savepoint")),
        (sa.Connection, "_dbapi_connection"),
        (SessionTransaction, "_prepare_impl"),
        (SessionTransaction, "_connections"),
        (Session, "_flushing"),
        (sa.QueuePool, "_max_overflow"),
    ],
)
def test_sqlalchemy(url, take_away, owner, hook):
    engine = engine_of(url)
    take_away(owner, hook)
    assert_refuses(SQLAlchemyStore(engine), hook, "SQLAlchemy")
    engine.pool.dispose()


def test_sqlalchemy_without_an_argument(url, monkeypatch):
    create = sa.Connection.__init__
    monkeypatch.setattr(sa.Connection, "__init__", lambda *values, _has_events=None: create(*values, _has_events=False))
    assert_refuses(SQLAlchemyStore(engine_of(url, poolclass=sa.NullPool)), "_allow_revalidate", "SQLAlchemy")


def test_sqlalchemy_with_asyncio(url, take_away):
    take_away(sa.Connection, "_commit_impl")
    engine = create_async_engine(url.replace("postgresql:", "postgresql+asyncpg:"), poolclass=sa.NullPool)
    asyncio.run(assert_refuses_async(AsyncSQLAlchemyStore(engine), "_commit_impl", "SQLAlchemy"))


def test_the_check_runs_no_listener_and_ignores_the_version(url, monkeypatch):
    monkeypatch.setattr(sa, "__version__", "99.0.0")
    engine, heard = engine_of(url), []
    listener = Session, "after_transaction_create", lambda *_: heard.append("session")
    sa.event.listen(engine, "engine_connect", heard.append)
    sa.event.listen(*listener)
    try:
        assert (SQLAlchemyStore(engine).configuration_problem(), heard) == (None, [])
    finally:
        sa.event.remove(*listener)


def test_a_service_that_lacks_a_hook_still_ends_the_branches_of_its_predecessor(url, database, take_away):
    xid = Rehearsal(orders_on(url)).prepare("orders", ORDER).xid
    take_away(SessionTransaction, "_prepare_impl")
    send(Participants(SQLAlchemyStore(engine_of(url, poolclass=sa.NullPool)), secret_file=SECRET_FILE), "commit", xid)
    assert rows(database) == [("A-1", 1)]


@pytest.mark.parametrize(
    ("owner", "hook"),
    [
        *((None, name) for name in ("run_on_commit", "atomic_blocks", "in_atomic_block", "needs_rollback")),
        (Atomic, "_from_testcase"),
        (CursorWrapper, "db"),
        (HttpResponse, "_resource_closers"),
    ],
)
def test_django(url, take_away, owner, hook):
    store = django_store(url)
    take_away(owner or type(connections["default"]), hook)
    assert_refuses(store, hook, "Django")


@pytest.mark.parametrize("hook", ["_get_new_connection", "_setup"])
def test_asyncpg(url, hook):
    async def check():
        async with asyncpg.create_pool(url, min_size=1) as pool:
            with pytest.MonkeyPatch.context() as patch:
                patch.delattr(asyncpg.Pool, hook)
                await assert_refuses_async(AsyncpgStore(pool), hook, "asyncpg")

    asyncio.run(check())


def test_psycopg(url, monkeypatch):
    monkeypatch.delattr(psycopg.Connection, "wait")
    assert_refuses(PsycopgStore(lambda: psycopg.connect(url)), "wait", "psycopg")


@pytest.mark.parametrize("is_hidden", [False, True])
def test_the_pool_of_psycopg(url, is_hidden):
    with psycopg_pool.ConnectionPool(url, min_size=2, open=True) as pool:
        pool.wait()
        del pool._configure
        connect = (lambda: pool.connection(timeout=60)) if is_hidden else pool.connection
        assert_refuses(PsycopgStore(connect), "_configure", "psycopg-pool")


@pytest.mark.parametrize("kind", [httpx.Client, httpx.AsyncClient])
def test_httpx(take_away, kind):
    take_away(kind, "_send_single_request")
    with pytest.raises(RuntimeError, match=message("_send_single_request", "httpx")):
        instrument(kind())


def test_only_extras_have_ranges_and_they_admit_the_tested_versions():
    project = tomllib.loads((SOURCE / "participant-sdk/python/pyproject.toml").read_text())["project"]
    assert project["dependencies"] == []
    for extra in project["optional-dependencies"].values():
        for wanted in map(Requirement, extra):
            assert importlib.metadata.version(wanted.name) in wanted.specifier
