"""A relay that cannot reach Kafka holds up no key that another relay could publish, and sends nothing afterwards.

Each relay has a mock cluster of its own here, so that one of them can lose it. campaign_brokers.py cuts real links.
"""

import subprocess

import psycopg
from machines import in_own_network
from ports import free_ports
from relay_process import MockCluster, Relay
from stack import wait_until
from test_leases import LONG, owners
from test_operator_commands import concordat

QUICK = {**LONG, "kafka__stall_timeout": "1s"}
EPOCHS = "SELECT sum(epoch) FROM concordat_outbox_lease"


def nowhere():
    return f"127.0.0.1:{free_ports(1)[0]}"


def test_a_relay_takes_no_keys_before_a_broker_has_answered(outbox):
    topic = outbox.topic()
    with outbox.relay(lease__instance="healthy", **LONG) as healthy:
        wait_until(lambda: owners(outbox) == {"healthy": 64}, healthy.log)
        epochs = outbox.execute(EPOCHS)
        with outbox.relay(bootstrap=nowhere(), lease__instance="astray", **LONG) as astray:
            astray.told("lease_database")
            outbox.publish_many(topic, 200, keys=200)
            outbox.wait_empty(astray.log)
            assert outbox.execute("SELECT instance FROM concordat_outbox_relay") == [("healthy",)]
            assert outbox.execute(EPOCHS) == epochs
            assert "kafka" in astray.reasons()
            both = ("--relay", f"http://127.0.0.1:{astray.port}", "outbox", "status")
            assert "of astray" in concordat(*both, relay=healthy).stdout


def test_a_relay_that_loses_kafka_hands_its_keys_over_and_takes_them_back(outbox):
    topic = outbox.topic()
    with (
        MockCluster(4, f"outbox.event.{topic}") as mock,
        outbox.relay(lease__instance="healthy", **LONG),
        outbox.relay(bootstrap=mock.bootstrap, lease__instance="cut", **QUICK) as cut,
    ):
        wait_until(lambda: owners(outbox) == {"healthy": 32, "cut": 32}, cut.log)
        outbox.publish_many(topic, 200, keys=200)
        outbox.wait_empty(cut.log)
        mock.order("down")
        outbox.publish_many(topic, 200, keys=200, start=200)
        outbox.wait_empty(cut.log)
        assert cut.told("relay_stands_aside") and owners(outbox) == {"healthy": 64}
        mock.order("up")
        wait_until(lambda: owners(outbox) == {"healthy": 32, "cut": 32}, cut.log)


def test_one_relay_keeps_all_leases_while_kafka_is_down_for_all(outbox):
    with (
        outbox.relay(bootstrap=nowhere(), lease__instance="one", **QUICK) as one,
        outbox.relay(bootstrap=nowhere(), lease__instance="two", **QUICK) as two,
    ):
        outbox.publish_many("orders", 10)
        one.told("lease_database"), two.told("lease_database")
        [owner] = wait_until(lambda: list((found := owners(outbox)).values()) == [64] and found, one.log)
        epochs, [(until,)] = outbox.execute(EPOCHS), outbox.execute("SELECT now() + interval '3 s'")
        wait_until(lambda: outbox.execute("SELECT now() > %s", (until,))[0][0], "three stall timeouts have passed")
        assert outbox.execute(EPOCHS) == epochs
        for relay in (one, two):
            status = wait_until(lambda relay=relay: (s := relay.get("/v1/outbox")[1])["pending_rows"] and s, relay.log)
            assert "kafka" in status["troubles"]
        wait_until(lambda: one.get("/v1/outbox")[1]["oldest_pending_instance"] == owner, one.log)


def test_an_abandoned_producer_leaves_no_socket_that_still_sends(outbox, tmp_path):
    outbox.postgres.directory.chmod(0o755)  # another network reaches the database only through its Unix socket
    abandon_a_producer(f"{outbox.url}?host={outbox.postgres.directory}", tmp_path)


@in_own_network
def abandon_a_producer(url, folder):
    with (
        psycopg.connect(url, autocommit=True) as session,
        MockCluster(1, "outbox.event.orders") as mock,
        Relay(folder, url, mock.bootstrap, **QUICK) as relay,
    ):
        session.execute("SELECT concordat_publish('orders', 'first', 'ada')")
        relay.wait_deleted(1)
        port = mock.bootstrap.rpartition(":")[2]
        rule = f"table inet cut {{ chain input {{ type filter hook input priority 0; tcp dport {port} drop; }}; }}"
        subprocess.run(["nft", rule], check=True)

        def unsent(state):
            lines = subprocess.check_output(["ss", "-Htn", "state", state, f"dport = :{port}"], text=True).splitlines()
            return max((int(line.split()[1]) for line in lines), default=0)

        session.execute("SELECT concordat_publish('orders', repeat('x', 3000), 'ada')")
        wait_until(lambda: relay.metric("producer_resets_total") >= 2, relay.log)
        assert unsent("fin-wait-1") < 3000
