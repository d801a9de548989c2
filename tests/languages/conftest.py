"""Fixtures of the languages' tests: one PostgreSQL for all, and a coordinator node and the C++ inventory for each."""

from __future__ import annotations

import itertools
import subprocess
from collections.abc import Callable, Iterator

import pytest
from language import LANGUAGES, Language
from postgres import UNSYNCED, PostgresCluster
from secret_files import node_settings
from stack import Cluster, Program, free_ports, program

NUMBERS = itertools.count(1)


@pytest.fixture(scope="session", params=LANGUAGES)
def language(request: pytest.FixtureRequest) -> Language:
    language = Language(request.param)
    language.install()
    return language


@pytest.fixture(scope="session")
def postgres() -> Iterator[PostgresCluster]:
    with PostgresCluster(settings=UNSYNCED) as cluster:
        yield cluster


@pytest.fixture(scope="session")
def with_tables(postgres: PostgresCluster) -> str:
    postgres.create_database("with_tables")
    subprocess.run([program("concordat"), "schema", "apply", "--database", postgres.url("with_tables")], check=True, timeout=60)
    return "with_tables"


@pytest.fixture
def new_database(postgres: PostgresCluster, with_tables: str) -> Callable[..., str]:
    """new_database(): its name; with Concordat's tables and functions, unless another template is given."""

    def make(template: str = with_tables) -> str:
        name = f"shop_{next(NUMBERS)}"
        postgres.create_database(name, template)
        return name

    return make


@pytest.fixture
def coordinator(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """Each test has its own, because a node pins the name `orders` to its first database."""
    with Cluster(1, tmp_path_factory.mktemp("coordinator"), {"log.fsync": "false"} | node_settings()) as cluster:
        cluster.start()
        yield cluster


@pytest.fixture
def stock(postgres: PostgresCluster, new_database: Callable[..., str], coordinator: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """The database of the C++ inventory, with 10,000 lamps."""
    name = new_database()
    [port] = free_ports(1)
    service = Program("inventory-service", [program("inventory-service"), "--listen", f"127.0.0.1:{port}", "--database", postgres.url(name),
                                            "--coordinator", *coordinator.urls], tmp_path_factory.mktemp("inventory") / "log")
    service.start()
    service.wait_for_url(f"http://127.0.0.1:{port}/readyz")
    postgres.execute(name, "INSERT INTO stock VALUES ('lamp', 10000)")
    yield name
    service.kill()
