"""One server of each kind, and a database for each test."""

from contextlib import closing

import needs
import pytest
from inbox_databases import OnMysql, OnPostgres
from mysql_server import UNSYNCED, MysqlServer
from postgres import PostgresCluster

# They run the same procedures, so `--ci` chooses one for each test.
MYSQL_OR_MARIADB = [pytest.param(kind, marks=pytest.mark.sampled("server")) for kind in ("mysql", "mariadb")]


@pytest.fixture(scope="session", params=["postgresql", *MYSQL_OR_MARIADB], ids="on_{}".format)
def server(request):
    if request.param == "postgresql":
        with PostgresCluster(settings={"fsync": "off"}) as cluster:
            yield cluster
        return
    if request.param == "mysql":
        needs.mysql()
    with closing(MysqlServer(request.param, *UNSYNCED[request.param])) as started:
        if not started.is_running():
            started.start()
        yield started


@pytest.fixture
def empty(server):
    with closing((OnPostgres if isinstance(server, PostgresCluster) else OnMysql)(server)) as database:
        yield database


@pytest.fixture
def released(empty):
    """Has the tables of 0.5.0."""
    empty.install_released()
    return empty


@pytest.fixture
def inbox(released):
    released.upgrade()
    return released
