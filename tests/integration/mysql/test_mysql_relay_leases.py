"""Leases that are tied to a heartbeat: their cost in the binary log, and take-overs."""

import pytest
from stack import wait_until

LEASES = "concordat_outbox_lease"
DISTANT = f"{LEASES} WHERE expires_at > UTC_TIMESTAMP(6) + INTERVAL 1 MINUTE"
QUICK = {"lease__duration": "3s", "lease__margin": "200ms"}


def next_heartbeat(outbox):
    """Waits for it, and returns its expiry."""
    query = "SELECT MAX(expires_at) FROM concordat_outbox_relay"
    last = outbox.execute(query)
    return wait_until(lambda: (now := outbox.execute(query)) != last and now[0][0], "a heartbeat")


def test_an_idle_relay_writes_at_most_30_mb_of_binary_log_a_day(outbox):
    """A slow machine only lowers the rate."""

    def logged():
        return sum(row[1] for row in outbox.execute("SHOW BINARY LOGS"))

    with outbox.relay(lease__duration="5s", lease__instance="concordat-relay-7d9c6b5f48-x2k4q-1-0a1b2c3d") as relay:
        wait_until(lambda: outbox.count(DISTANT) == 64, relay.log)
        began, before = next_heartbeat(outbox), logged()
        next_heartbeat(outbox)
        next_heartbeat(outbox)
    after, ((ended,),) = logged(), outbox.execute("SELECT expires_at FROM concordat_outbox_relay")
    outbox.execute(f"UPDATE {LEASES} SET expires_at = DEFAULT")  # as large as the renewal of every 280 s
    per_second = (after - before) / (ended - began).total_seconds() + (logged() - after) / 280
    print(f"{per_second * 86400 / 1e6:.1f} MB a day")
    assert per_second * 86400 <= 30e6


@pytest.mark.parametrize("successor", ["one", "two"])
def test_leases_end_with_the_heartbeat_of_their_process(outbox, successor):
    with outbox.relay(lease__instance="one", **QUICK) as relay:
        wait_until(lambda: outbox.count(DISTANT) == 64, relay.log)
    outbox.execute(f"UPDATE {LEASES} SET expires_at = '2999-01-01'")
    ((end,),) = outbox.execute("SELECT expires_at FROM concordat_outbox_relay")
    with outbox.relay(lease__instance=successor) as relay:
        wait_until(lambda: relay.metric("buckets_owned") == 64, relay.log)
        assert outbox.execute("SELECT UTC_TIMESTAMP(6)")[0][0] > end


def test_the_end_of_a_process_with_the_same_name_frees_no_lease(outbox):
    heartbeats = "concordat_outbox_relay WHERE instance = 'one'"
    with outbox.relay(lease__instance="one", lease__duration="1h") as relay:
        wait_until(lambda: relay.metric("buckets_owned") == 64, relay.log)
        outbox.execute(f"DELETE FROM {heartbeats}")
        with outbox.relay(lease__instance="two") as other:
            other.told("lease_database")
            assert outbox.count(f"{LEASES} WHERE owner = 'one'") == 64
        with outbox.relay(lease__instance="one") as twin:
            twin.told("lease_database")
            wait_until(lambda: outbox.count(heartbeats), twin.log)  # Beside other relays, it first waits for Kafka.
            assert twin.terminate() == 0
        assert outbox.count(heartbeats) == 1


def test_an_old_heartbeat_still_ends_its_leases(outbox):
    outbox.execute(f"UPDATE {LEASES} SET owner = 'dead', epoch = 1, flushes = -1, expires_at = '2999-01-01'")
    outbox.execute("INSERT INTO concordat_outbox_relay VALUES ('dead', '2001-01-01')")
    with outbox.relay() as relay:
        wait_until(lambda: relay.metric("buckets_owned") == 64, relay.log)
