"""Django's migrations and Alembic install the tables. The Django project runs under gunicorn."""

import contextlib
import http.client
import io
import json
import os
import socket
import subprocess
import sys
from pathlib import Path

import alembic.command
import alembic.config
import httpx
import psycopg
import pytest
import sqlalchemy as sa
from concordat_sdk import Client, Participants, outside
from concordat_sdk.httpx import instrument
from concordat_sdk.sqlalchemy import SQLAlchemyStore
from stack import wait_until
from support import SOURCE, engine_of, leave_branch_on_old_tables, prepared

PROJECT = Path(__file__).parent / "project"
ENV = """
import concordat_sdk.alembic
import sqlalchemy as sa
from alembic import context

connection, service = map(context.config.attributes.get, ("connection", "service"))
target_metadata = sa.MetaData()
if context.is_offline_mode():
    context.configure(url=connection.engine.url)
    context.run_migrations()
else:
    context.configure(connection, target_metadata=target_metadata, include_name=concordat_sdk.alembic.include_name)
    with service.recovering(), context.begin_transaction():
        context.run_migrations()
"""
REVISION = """
revision, down_revision = "1", None
import concordat_sdk.alembic


def upgrade() -> None:
    concordat_sdk.alembic.upgrade()
"""


def migrate_with_alembic(engine, tmp_path):
    """Runs the revision twice. Returns the output of `--sql`."""
    (tmp_path / "versions").mkdir()
    (tmp_path / "env.py").write_text(ENV)
    (tmp_path / "versions/1.py").write_text(REVISION)
    script = io.StringIO()
    service = Participants(SQLAlchemyStore(engine))
    config = alembic.config.Config(output_buffer=script, stdout=io.StringIO())
    config.set_main_option("script_location", str(tmp_path))
    with engine.connect() as connection:
        config.attributes.update(connection=connection, service=service)
        alembic.command.upgrade(config, "head")
        alembic.command.stamp(config, "base")
        alembic.command.upgrade(config, "head")
        assert service.problem() is None
        alembic.command.check(config)
    alembic.command.upgrade(config, "head", sql=True)
    return script.getvalue()


def test_alembic_installs_the_tables_and_leaves_them_alone(empty_url, tmp_path):
    script = migrate_with_alembic(engine_of(empty_url, poolclass=sa.NullPool), tmp_path)
    assert (SOURCE / "migrations/participant.sql").read_text().strip() in script


@pytest.fixture
def environment(empty_url, node):
    parts = sa.make_url(empty_url)
    return {name: value for name, value in os.environ.items() if name != "SERVICE_URL"} | {
        "PGHOST": parts.host,
        "PGPORT": str(parts.port),
        "PGUSER": parts.username,
        "PGDATABASE": parts.database,
        "CONCORDAT_COORDINATORS": node.url,
        "DJANGO_SETTINGS_MODULE": "settings",
    }


def manage(environment, *arguments):
    command = [sys.executable, "-m", "django", *arguments]
    done = subprocess.run(
        command, cwd=PROJECT, env=environment, capture_output=True, text=True, timeout=120, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout + done.stderr


def test_the_tests_of_a_django_project_pass_and_drop_their_database(environment, node):
    node.answers = [(200, {"state": "committed", "outcome": "committed"})]
    assert "Ran 18 tests" in manage(environment, "test", "--noinput", "--settings=joining_settings")


@contextlib.contextmanager
def gunicorn(environment, *arguments):
    """Yields a function that sends a request, and the list that gets the output after the stop.

    SERVICE_URL may contain `{port}`.
    """
    with socket.create_server(("127.0.0.1", 0)) as listener:
        command = [sys.executable, "-m", "gunicorn", f"--bind=fd://{listener.fileno()}", "--no-control-socket"]
        command += ["--timeout=300", *arguments, "django.core.wsgi:get_wsgi_application()"]
        output, address = [], listener.getsockname()
        options = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "pass_fds": [listener.fileno()]}
        if "SERVICE_URL" in environment:
            environment["SERVICE_URL"] = environment["SERVICE_URL"].format(port=address[1])
        server = subprocess.Popen(command, cwd=PROJECT, env=environment, text=True, **options)

    def request(method, path, body=None):
        """An iterator makes the body chunked."""
        with contextlib.closing(http.client.HTTPConnection(*address, timeout=120)) as connection:
            connection.request(method, path, body and iter([json.dumps(body).encode()]), {"Concordat-Secret": "drawn"})
            return connection.getresponse().read().decode()

    try:
        yield request, output
    finally:
        server.terminate()
        output.append(server.communicate(timeout=120)[0])
        print(output[0])


def test_a_django_project_is_deployed(environment, empty_url, node):
    """A later `migrate` upgrades the functions, and passes a branch that a dead process has left."""
    node.answers = [(200, {"outcome": "committed", "secrets": ["drawn"]})]
    environment["SERVICE_URL"] = "http://127.0.0.1:{port}"
    with psycopg.connect(empty_url, autocommit=True) as database:
        manage(environment, "migrate")
        database.execute("INSERT INTO bank_account VALUES ('anna', 100)")
        with gunicorn(environment) as (request, output):
            wait_until(lambda: request("GET", "/readyz") == "ready", "the service has its secret")
            call = {"operation": "prepare", "epoch": 1, "payload": {"account": "anna", "amount": "-0.10"}}
            assert '"yes"' in request("POST", "/v1/branches/x/0/prepare", call)
        assert "notified anna" in output[0]  # the stop has asked for the outcome, and run on_commit
        assert database.execute("SELECT balance::text FROM bank_account").fetchall() == [("99.90",)]

        service = Participants(SQLAlchemyStore(engine_of(empty_url, poolclass=sa.NullPool)))
        leave_branch_on_old_tables(database, "UPDATE bank_account SET balance = 0")
        assert "older than version 0.9.0" in service.problem()
        manage(environment, "migrate", "bank", "zero")
        assert prepared(database) == []
        assert service.problem() is None


def test_a_django_project_joins_with_settings_alone(environment, database, coordinators, tmp_path):
    environment |= {"PGDATABASE": database.info.dbname, "DJANGO_SETTINGS_MODULE": "joining_settings"}
    environment |= {"CONCORDAT_COORDINATORS": coordinators[0], "SERVICE_URL": "http://127.0.0.1:{port}"}
    database.execute("CREATE TABLE bank_account AS SELECT 'anna' AS id, 100.0 AS balance")
    (tmp_path / "empty.py").touch()
    client = instrument(httpx.Client(trust_env=False, timeout=120))
    with gunicorn(environment, "--threads=32", f"--config={tmp_path}/empty.py"), client:
        with outside():
            wait_until(
                lambda: client.get(f"{coordinators[0]}/v1/participants/bank").is_success, "the bank has registered"
            )
        with Client(coordinators).transaction(timeout=120):
            client.post(f"{environment['SERVICE_URL']}/accounts/anna/debit").raise_for_status()
            assert len(prepared(database)) == 1
        wait_until(
            lambda: database.execute("SELECT balance FROM bank_account").fetchone() == (90,), "the balance has changed"
        )


PRELOADED = """
import threading


def pre_fork(_server, _worker):
    from django.db import connection

    threads = any(thread.name.startswith("concordat") for thread in threading.enumerate())
    print(f"threads={threads} pool={not connection.pool.closed}", flush=True)
"""
EARLY_START = """
def when_ready(_server):
    from concordat_sdk.django import get_service

    get_service().start()
"""


@pytest.mark.parametrize("starts_early", [False, True])
def test_workers_inherit_no_open_pool(environment, database, node, tmp_path, starts_early):
    (tmp_path / "hooks.py").write_text(PRELOADED + EARLY_START * starts_early)
    (tmp_path / "more.py").write_text("from joining_settings import *\nINSTALLED_APPS += ['django.contrib.postgres']")
    environment |= {"PGDATABASE": database.info.dbname, "DJANGO_SETTINGS_MODULE": "more"}
    environment |= {"SERVICE_URL": "http://127.0.0.1:{port}"}
    options = "--preload", f"--config={tmp_path}/hooks.py", f"--pythonpath={tmp_path}"
    with gunicorn(environment, *options) as (request, output):
        wait_until(lambda: node.requests, "the service registers before its first request")
        request("GET", "/")
    assert f"threads={starts_early} pool=False" in output[0]
