"""DATABASE_URL names a database with Concordat's functions and nothing else.

CONCORDATD names a built node. A test is skipped if it needs a variable that is not set.
"""

from __future__ import annotations

import os
import sys
import uuid
from collections.abc import Iterator
from pathlib import Path

import psycopg
import pytest

collect_ignore = ["project"]

# The tests and the programs that they start use the library of this tree. Some tests use the scene service's stores.
SOURCE = Path(__file__).resolve().parents[3]
LIBRARY = str(SOURCE / "participant-sdk/python/src")
sys.path[:0] = [LIBRARY, str(SOURCE / "tests/languages/python")]
os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, (LIBRARY, os.environ.get("PYTHONPATH"))))


@pytest.fixture(autouse=True)
def patient_library(monkeypatch: pytest.MonkeyPatch) -> None:
    """Extends the fixed time limits of the library, so that a machine that stands still changes no result.

    test_time_limits.py tests the shipped values.
    """
    from concordat_sdk._internal.shared import http_calls
    from concordat_sdk._internal.shared.coordinators import exchange

    limits = "shared.coordinators.exchange.LONGEST_ATTEMPT", "shared.coordinators.exchange.LAST_ATTEMPT"
    of_parts = "joining.part.PLACE_SECONDS", "joining.part.HOOK_SECONDS"
    for name in (*limits, "shared.stores.connections.WAIT_SECONDS", *of_parts):
        monkeypatch.setattr(f"concordat_sdk._internal.{name}", 60)
    for function, name in ((http_calls.request, "timeout"), (exchange.Exchange.request, "attempt")):
        monkeypatch.setitem(function.__kwdefaults__ or {}, name, 60)


@pytest.fixture(scope="session")
def url() -> str:
    return os.environ.get("DATABASE_URL") or pytest.skip(
        "set DATABASE_URL to a PostgreSQL database with Concordat's schema"
    )


@pytest.fixture(scope="session")
def concordatd() -> None:
    path = os.environ.get("CONCORDATD") or pytest.skip("set CONCORDATD to the path of a built concordatd")
    os.environ.setdefault("CONCORDAT_BUILD_DIR", str(Path(path).parent.parent))  # The harness looks in its folder bin.


@pytest.fixture
def database(url: str) -> Iterator[psycopg.Connection]:
    """With an empty table of orders, and nothing prepared afterwards."""
    from support import prepared

    with psycopg.connect(url, autocommit=True) as connection:
        connection.execute("CREATE TABLE orders (id text PRIMARY KEY, quantity integer NOT NULL)")
        yield connection
        left = prepared(connection)
        for gid in left:
            connection.execute(f"ROLLBACK PREPARED '{gid}'")
        connection.execute("DROP TABLE orders; DELETE FROM concordat_outbox")
        assert left == []


@pytest.fixture
def empty_url(url: str) -> str:
    """A new database without Concordat's tables."""
    name = f"empty_{uuid.uuid4().hex}"
    with psycopg.connect(url, autocommit=True) as connection:
        connection.execute(f"CREATE DATABASE {name}")
    return f"{url.rpartition('/')[0]}/{name}"


@pytest.fixture
def node() -> Iterator[object]:
    from support import Node

    with Node() as node:
        yield node


@pytest.fixture(scope="session")
def coordinators(concordatd: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[str]]:
    """The URL of a real node, in a list."""
    from stack import Cluster

    with Cluster(1, tmp_path_factory.mktemp("coordinator"), {"log.fsync": "false"}) as cluster:
        cluster.start()
        yield cluster.urls


@pytest.fixture(scope="session")
def secret(tmp_path_factory):
    """Services with one `instance_url` check each other's tickets, so this file must outlive a test's service."""
    file = tmp_path_factory.mktemp("secret") / "secret"
    file.write_text("0123456789abcdef\n", encoding="ascii")
    return str(file)
