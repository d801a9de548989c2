"""Kills and stalls two relays, their broker and their database in a random order."""

import collections
import contextlib
import os
import signal

from process_watch import freeze

# The cluster does not wait long for the session of a broker that was killed.
SOON_BACK = {"broker.session.timeout.ms": "2000", "broker.heartbeat.interval.ms": "300"}
SETTINGS = {
    "lease__duration": "2s",
    "lease__margin": "500ms",
    "lease__heartbeat": "100ms",
    # What the producers thought, for the day on which an order is wrong.
    "log__level": "debug",
    "kafka__properties.debug": "eos",
}


@contextlib.contextmanager
def standing_still(pids):
    """SIGSTOP: connections stay open, nothing is answered, clocks go on."""
    try:
        for pid in pids:
            freeze(pid)
        yield
    finally:
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):  # a backend that has just ended
                os.kill(pid, signal.SIGCONT)


class Victims:
    """The processes, and what happens to them."""

    def __init__(self, outbox, database, chance, **options):
        self.settings = SETTINGS | options
        self.database = database
        self.outbox = outbox
        self.chance = chance
        self.relays = [outbox.relay(**self.settings) for _ in range(2)]
        self.starting = list(self.relays)
        self.dead_relays = []

    def wait_for_new_relays(self):
        """A server's start returns when it is ready. A relay cannot become ready while a server stands still."""
        while self.starting:
            self.starting.pop().wait_ready()

    def kill(self, name):
        if name == "relay":
            index = self.chance.randrange(len(self.relays))
            self.relays[index].kill()
            self.dead_relays.append(self.relays[index])
            self.relays[index] = self.outbox.relay(**self.settings)
            self.starting.append(self.relays[index])
        else:
            server = {"broker": self.outbox.kafka, "database": self.database}[name]
            server.kill()
            server.start()

    def pids(self, name):
        if name == "relay":
            return [self.chance.choice(self.relays).process.pid]
        if name == "broker":
            return [self.outbox.kafka.process.pid]
        return self.database.pids() if hasattr(self.database, "pids") else [self.database.pid]

    def events(self, name):
        return [event for relay in self.dead_relays + self.relays for event in relay.events(name)]

    def kill_in_turn(self, kills, before_each):
        """During every other kill another process stands still. Returns how often each was killed, and stalled."""
        names = ["relay", "broker", "database"]
        order = (names * (kills // 3 + 1))[:kills]
        self.chance.shuffle(order)
        stalled = collections.Counter()
        for turn, victim in enumerate(order):
            self.wait_for_new_relays()
            before_each()
            other = self.chance.choice([name for name in names if name != victim]) if turn % 2 else None
            with standing_still(self.pids(other) if other else []):
                self.kill(victim)
            if other:
                stalled[other] += 1
        return collections.Counter(order), stalled
