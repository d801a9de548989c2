"""A database address that leads to a standby for a while: relay and inbox say so, and go on when it leads back."""

import pytest
from movable_address import MovableAddress
from postgres import UNSYNCED, PostgresCluster
from relay_process import Worker
from stack import wait_until
from standby import Standby


@pytest.fixture(scope="module")
def postgres():
    """Instead of the one for all: it has a standby."""
    with PostgresCluster(settings=UNSYNCED) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def standby(postgres):
    with Standby(postgres) as standby:
        postgres.reload(synchronous_standby_names=Standby.NAME, synchronous_commit="remote_apply")
        yield standby
        postgres.reload(synchronous_standby_names="")


def test_address_leads_to_the_standby_for_a_while(standby, outbox):
    topic = outbox.topic()
    outbox.make_effect_table()
    with MovableAddress(outbox.postgres.port) as address:
        url = outbox.url.replace(str(outbox.postgres.port), str(address.port))
        with (outbox.relay(database__conninfo=url) as relay,
              Worker(outbox.folder, outbox.kafka.bootstrap, url, f"outbox.event.{topic}") as worker):
            for turn in range(2):
                outbox.publish_many(topic, 10, start=turn * 10)
                wait_until(lambda turn=turn: outbox.execute("SELECT count(*) FROM effect") == [(turn * 10 + 10,)],
                           lambda: relay.log() + worker.log())
                address.point_to(standby.port)
                address.cut()
                wait_until(lambda turn=turn: relay.log().count("read-only") > turn, relay.log)
                assert relay.reasons() != []
                address.point_to(outbox.postgres.port)
                # It tells of a change only, so the next turn begins when all is well.
                wait_until(lambda: relay.events("lease_database")[-1]["connected"], relay.log)
                relay.wait_ready()


def test_writable_one_of_several_hosts_is_found(standby, outbox):
    topic = outbox.topic()
    outbox.make_effect_table()
    here = f"127.0.0.1:{outbox.postgres.port}"
    url = outbox.url.replace(here, f"127.0.0.1:{standby.port},{here}")
    with (outbox.relay(database__conninfo=url) as relay,
          Worker(outbox.folder, outbox.kafka.bootstrap, url, f"outbox.event.{topic}") as worker):
        outbox.publish_many(topic, 10)
        wait_until(lambda: outbox.execute("SELECT count(*) FROM effect") == [(10,)],
                   lambda: relay.log() + worker.log())
