"""Fixtures of the fault tests: nodes on free ports, and the witness that sees every breach of the protocol."""

import pytest

from clients import FAST
from run_seed import generator
from stack import Cluster, register_participant
from witness import Witness


@pytest.fixture
def witness():
    """Two participants, `left` and `right`. Whatever a test does, no breach of the protocol may be seen."""
    watched = Witness()
    yield watched
    watched.close()
    assert watched.breaches == []
    assert watched.torn() == []


@pytest.fixture
def make_cluster(tmp_path, witness):
    """make_cluster(count): started nodes with both participants of the witness registered."""
    clusters = []

    def make(count, **settings):
        named = {name.replace("__", "."): value for name, value in settings.items()}
        cluster = Cluster(count, tmp_path, {**FAST, **named})
        clusters.append(cluster)
        cluster.start()
        for name in witness.names:
            register_participant(cluster, name, witness.base_url(name))
        return cluster

    yield make
    for cluster in clusters:
        for node in cluster.nodes:
            node.resume()
        cluster.close()


@pytest.fixture
def rng(request):
    return generator(request.node.name)
