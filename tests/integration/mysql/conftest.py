"""Fixtures of the tests on MariaDB and MySQL: one server of each kind, with defaults that a careless client would suffer from.

Tests that need MySQL itself have "on_mysql" in their parameter's name. Where MySQL cannot be had they are named as
missing, and with CI=true they fail.
"""

from concurrent.futures import ThreadPoolExecutor

import needs
import pytest
from kafka import KafkaBroker
from mysql_branches import Database
from mysql_outbox import Outbox
from mysql_server import UNSYNCED, MysqlServer
from page_participant import Participant
from victims import SOON_BACK

HOSTILE = ("--sql-mode=ANSI_QUOTES,NO_BACKSLASH_ESCAPES", "--character-set-server=latin1", "--collation-server=latin1_swedish_ci",
           "--transaction-isolation=SERIALIZABLE", "--max-allowed-packet=128K")
STYLES = {"xa_on_mysql": ("mysql", "xa"), "reservations_on_mariadb": ("mariadb", "reservation"),
          "reservations_on_mysql": ("mysql", "reservation")}


@pytest.fixture(autouse=True)
def mysql_is_there(request):
    if "on_mysql" in request.node.name:
        needs.mysql()


@pytest.fixture(scope="session")
def servers():
    """Gives the server of a kind, which starts when it is first asked for."""
    started = {}

    def server(kind):
        if kind not in started:
            started[kind] = MysqlServer(kind, *HOSTILE, *UNSYNCED[kind])
        if not started[kind].is_running():
            started[kind].start()
        return started[kind]

    yield server
    for one in started.values():
        one.close()


@pytest.fixture(params=["xa_on_mysql", "reservations_on_mariadb"])
def style(request):
    """A test chooses others with @pytest.mark.parametrize("style", […])."""
    return request.param


@pytest.fixture
def new_database(style, servers, tmp_path):
    made = []

    def make(name=None):
        kind, way = STYLES[style]
        made.append(Database(servers(kind), way, tmp_path, name))
        return made[-1]

    yield make
    for one in made:
        one.stop_services()


@pytest.fixture
def database(new_database):
    return new_database()


@pytest.fixture
def page(database):
    """A participant that calls the stored procedures."""
    database.server.apply_schema(database.name)
    return Participant(database.server, database.name, reserves=database.style != "xa")


@pytest.fixture
def pool():
    with ThreadPoolExecutor(8) as pool:
        yield pool


@pytest.fixture(params=[pytest.param(kind, marks=pytest.mark.sampled("server")) for kind in ("mysql", "mariadb")],
                ids="on_{}".format)
def server(request, servers):
    """The relay and the inbox have the same code for both kinds, so `--ci` chooses one for each test."""
    return servers(request.param)


@pytest.fixture(scope="session")
def kafka():
    with KafkaBroker(SOON_BACK) as broker:
        yield broker


@pytest.fixture
def outbox(server, kafka, tmp_path):
    return Outbox(server, kafka, tmp_path)
