"""Fixtures of the API tests: one node for all tests, fake participants, and calls that check every answer."""

import itertools

import pytest

from api_client import Api
from fake_participant import FakeParticipant
from openapi import Specification
from stack import Cluster, register_participant

_names = itertools.count(1)


@pytest.fixture(scope="session")
def specification():
    return Specification()


@pytest.fixture(scope="session")
def cluster(tmp_path_factory):
    """A single node."""
    with Cluster(1, tmp_path_factory.mktemp("api")) as one:
        one.start()
        yield one
        assert one.nodes[0].is_running(), one.log_tails()


@pytest.fixture(scope="session")
def three_nodes(tmp_path_factory):
    # What these tests ask for is answered while one node leads: it must not lose that to a busy machine.
    settings = {"log.election_timeout": "3s", "log.heartbeat_interval": "50ms"}
    with Cluster(3, tmp_path_factory.mktemp("three"), settings) as three:
        three.start()
        yield three


@pytest.fixture
def api(cluster, specification):
    return Api(cluster.nodes[0].url, specification)


@pytest.fixture
def make_participant(cluster):
    """make_participant(**limits): a registered FakeParticipant with a `name` of its own."""
    made = []

    def make(register_at=None, **limits):
        participant = FakeParticipant()
        participant.name = f"fake-{next(_names):05}"  # so they prepare in the order in which they are made
        made.append(participant)
        register_participant(register_at or cluster, participant.name, participant.url, **limits)
        return participant

    yield make
    for participant in made:
        participant.close()


@pytest.fixture
def xid(request):
    return f"{request.node.name.replace('[', '.').rstrip(']')[:48]}-{next(_names)}"
