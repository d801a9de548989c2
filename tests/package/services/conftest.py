"""PostgreSQL and one coordinator node for the services of this folder."""

import pytest
from postgres import UNSYNCED, PostgresCluster
from stack import Cluster


@pytest.fixture
def postgres():
    with PostgresCluster(settings=UNSYNCED) as server:
        yield server


@pytest.fixture
def cluster(tmp_path):
    with Cluster(1, tmp_path) as nodes:
        nodes.start()
        yield nodes
