"""Gives a server to participant-sdk/typescript/tests/on_standby.ts, which changes the server's settings."""

import pytest
from language import Language
from postgres import UNSYNCED, PostgresCluster
from suites import run_suite


@pytest.mark.library("typescript")
@pytest.mark.timeout(1500, func_only=True)  # the packages may have to be installed
def test_postgres_js_waits_for_the_standby() -> None:
    with PostgresCluster(settings=UNSYNCED | {"synchronous_commit": "on"}) as postgres:
        postgres.create_database("shop")
        run_suite(Language("typescript"), "standby", DATABASE_URL=postgres.url("shop"))
