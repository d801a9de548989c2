"""The database's machine vanishes without a word while relay and inbox wait for its answer; another one takes its place."""

import pytest
from machines import in_own_network, make_machines
from movable_address import MovableAddress
from relay_process import MockCluster, Relay, Worker
from stack import wait_until

LONGEST_SECONDS = 40  # by their own defaults Linux and libpq take two hours; with a first probe after seconds, 80 s


@pytest.fixture
def by_socket(outbox):
    """The way to the server that leads out of the test's own network."""
    outbox.postgres.directory.chmod(0o711)
    outbox.url = outbox.postgres.socket_url(outbox.database)
    return outbox


@in_own_network
def test_relay_and_inbox_do_not_wait_for_a_machine_that_is_gone(by_socket):
    # The server itself is outside, where its user exists; the machine passes on to its socket.
    outbox = by_socket
    socket = f"{outbox.postgres.directory}/.s.PGSQL.{outbox.postgres.port}"
    outbox.make_effect_table()
    [machine] = make_machines(1, outbox.folder)
    with MockCluster(1, "outbox.event.orders") as mock, MovableAddress(socket, machine.listen()) as before:
        url = f"postgresql://concordat@machine-1:{before.port}/{outbox.database}"
        with (Relay(outbox.folder, url, mock.bootstrap, database__timeout="3s") as relay,
              Worker(outbox.folder, mock.bootstrap, url, "outbox.event.orders") as worker):

            def effects(values):
                return lambda: outbox.execute("SELECT value FROM effect ORDER BY n") == [(value,) for value in values]

            def log():
                return relay.log() + worker.log()

            outbox.publish("orders", "k", "one")
            wait_until(effects(["one"]), log)
            with outbox.connect(autocommit=False) as other:
                other.execute("LOCK TABLE effect")
                outbox.publish("orders", "k", "two")
                wait_until(lambda: outbox.execute("SELECT 1 FROM pg_locks WHERE relation = 'effect'::regclass AND NOT granted"), log)
                other.execute("LOCK TABLE concordat_outbox")
                wait_until(lambda: outbox.execute("SELECT 1 FROM pg_locks WHERE relation = 'concordat_outbox'::regclass "
                                                  "AND NOT granted"), log)
                machine.unplug()
                machine.move("10.9.0.33")
                outbox.execute("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = current_database() "
                               "AND pid NOT IN (pg_backend_pid(), %s)", (other.info.backend_pid,))
            with MovableAddress(socket, machine.listen(before.port)):
                outbox.publish("orders", "k", "three")
                wait_until(effects(["one", "two", "three"]), log, LONGEST_SECONDS)
