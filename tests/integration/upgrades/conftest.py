"""Fixtures of the upgrade tests: an installation whose programs are those of a released version."""

import matrix
import pytest
import released
from events import Events
from kafka import KafkaBroker
from postgres import UNSYNCED, PostgresCluster
from run_seed import generator
from shop import Shop
from stack import Cluster


def pytest_collection_modifyitems(config, items):
    """Leaves out the tests of releases whose programs this run does not build."""

    def is_left_out(item):
        parameters = item.callspec.params if hasattr(item, "callspec") else {}
        commits = (parameters.get(mark.args[0], mark.args[0]) for mark in item.iter_markers("programs_of"))
        return any(commit in released.VERSIONS and commit not in released.runnable() for commit in commits)

    if left_out := list(filter(is_left_out, items)):
        matrix.record(f"{len(left_out)} tests with the programs of older releases", [item.nodeid for item in left_out])
        config.hook.pytest_deselected(items=left_out)
    items[:] = [item for item in items if not is_left_out(item)]


@pytest.fixture
def rng(request):
    return generator(request.node.name)


@pytest.fixture
def bootstrap():
    # A consumer that was killed holds its partitions for the session time-out: allow a short one.
    with KafkaBroker(properties={"group.min.session.timeout.ms": "500"}) as broker:
        yield broker.bootstrap


@pytest.fixture
def earlier_shop(request, bootstrap, tmp_path):
    """Three nodes, both services, relay and consumer of the commit that the test is parametrized with: a Shop and its Events."""
    programs = released.build(request.param, *released.PROGRAMS)
    with PostgresCluster(settings=UNSYNCED) as postgres:
        with pytest.MonkeyPatch.context() as environment:
            environment.setenv("CONCORDAT_BUILD_DIR", str(programs.parent))
            cluster = Cluster(3, tmp_path)
            shop = Shop(cluster, postgres, tmp_path)
            events = Events(shop, bootstrap, tmp_path)
            events.new_shipper()
        try:
            cluster.start()
            shop.start()
            postgres.create_database(events.SHIPPING)
            events.create_topic(events.TOPIC)
            for one in events.programs:
                one.start()
            events.wait_until_ready()
            yield shop, events
        finally:
            events.close()
            shop.close()
            cluster.close()
