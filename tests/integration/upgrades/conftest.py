"""Fixtures of the upgrade tests: an installation whose programs are those of the last release."""

import pytest
import released
from earlier import EarlierShop
from events import Events
from kafka import KafkaBroker
from postgres import UNSYNCED, PostgresCluster
from run_seed import generator
from stack import Cluster


@pytest.fixture
def rng(request):
    return generator(request.node.name)


@pytest.fixture
def bootstrap():
    # A consumer that was killed holds its partitions for the session time-out: allow a short one.
    with KafkaBroker(properties={"group.min.session.timeout.ms": "500"}) as broker:
        yield broker.bootstrap


@pytest.fixture
def earlier_shop(bootstrap, tmp_path):
    """Three nodes, both services, relay and consumer of the last release: a Shop and its Events."""
    programs = released.build(released.LAST, *released.PROGRAMS)
    with PostgresCluster(settings=UNSYNCED) as postgres:
        with pytest.MonkeyPatch.context() as environment:
            environment.setenv("CONCORDAT_BUILD_DIR", str(programs.parent))
            cluster = Cluster(3, tmp_path)
            shop = EarlierShop(cluster, postgres, tmp_path)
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
