"""kill -9 of relays, broker and server: the events of each key arrive in order, and each has one effect.

CONCORDAT_RELAY_EVENTS and CONCORDAT_RELAY_KILLS choose the size; `scripts/campaign mysql-relay` takes 100,000 and 100.
"""

import collections
import contextlib
import json
import os
import threading
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

import pymysql
import pytest
from deliveries import first_deliveries, out_of_order
from mysql_outbox import SEEN, Outbox, Session
from mysql_server import MysqlServer
from pymysql.constants import CLIENT
from relay_process import header, probe
from run_seed import generator
from stack import DEADLINE_SECONDS, wait_until
from victims import Victims

EVENTS = int(os.environ.get("CONCORDAT_RELAY_EVENTS", "200"))
KILLS = int(os.environ.get("CONCORDAT_RELAY_KILLS", "3"))
KEYS, WRITERS, CONSUMERS = 20, 4, 2
SHARE = -(-EVENTS // (KILLS + 1))  # events from one kill to the next
IS_LONG = KILLS > 3
WRITTEN_AT_ONCE, CONSUMED_AT_ONCE = (20, 100) if IS_LONG else (4, 20)  # the most events in a transaction
PATIENCE = 2 * DEADLINE_SECONDS + EVENTS / 100


@pytest.fixture(params=["on_mysql", "on_mariadb"])
def outbox(request, servers, kafka, tmp_path):
    """MariaDB runs without a binary log, as it does by default. The tables of a long run must fit into memory."""
    kind = request.param.removeprefix("on_")
    if kind == "mysql" and not IS_LONG:
        yield Outbox(servers(kind), kafka, tmp_path)
    else:
        log = "--skip-log-bin" if kind == "mariadb" else "--innodb-redo-log-capacity=64M"
        with MysqlServer(kind, log, "--innodb-buffer-pool-size=128M") as server:
            yield Outbox(server, kafka, tmp_path)


class Shop:
    """Writers and consumers. Each runs on a thread, and connects again after an error or a long silence."""

    def __init__(self, outbox):
        self.outbox, self.topic = outbox, outbox.topic()
        self.wanted = 0
        self.written = []
        self.records = []  # only grows
        self.next_offsets = [0, 0]  # by partition
        self.progress = collections.Counter()
        self.writing_ends, self.reading_ends = threading.Event(), threading.Event()
        outbox.execute("CREATE TABLE counter (k int PRIMARY KEY, n int)")
        outbox.execute("INSERT INTO counter SELECT bucket, 0 FROM concordat_outbox_lease")
        outbox.execute("CREATE TABLE ledger (event char(36) PRIMARY KEY)")
        outbox.execute("CREATE TABLE effect (id serial PRIMARY KEY, event char(36), value text)")

    def insist(self, work, name):
        chance = generator(name)
        while not self.reading_ends.wait(0.2):
            with (
                contextlib.suppress(pymysql.OperationalError, pymysql.InternalError, OSError),
                Session(self.outbox, client_flag=CLIENT.MULTI_STATEMENTS, read_timeout=DEADLINE_SECONDS) as session,
            ):
                return work(session, name, chance)
        return None

    def write(self, session, name, chance):
        with Session(self.outbox) as decider:  # MySQL can crash if one connection starts and ends XA transactions
            if any(row[3] in (name, name.encode()) for row in decider("XA RECOVER")):
                decider(f"XA COMMIT '{name}'")
            while not self.writing_ends.wait(0 if len(self.written) < self.wanted else 0.5):
                uses_xa = self.outbox.server.kind == "mysql" and chance.random() < 0.3
                session(f"XA START '{name}'" if uses_xa else "BEGIN")
                events = self.publish(session, chance.randrange(KEYS), chance.randint(1, WRITTEN_AT_ONCE))
                if uses_xa:
                    session(f"XA END '{name}'")
                    session(f"XA PREPARE '{name}'")
                self.writing_ends.wait(0.1 if chance.random() < 0.1 else 0)  # higher ids commit first
                end = "COMMIT" if chance.random() < 0.85 else "ROLLBACK"
                if uses_xa:
                    decider(f"XA {end} '{name}'")
                else:
                    session(end)
                self.written.extend(events if end == "COMMIT" else [])

    def publish(self, session, key, count):
        ((last,),) = session("SELECT n FROM counter WHERE k = %s FOR UPDATE", key)
        session("UPDATE counter SET n = n + %s WHERE k = %s", count, key)
        events = [str(uuid.uuid4()) for _ in range(count)]
        rows = [(event, self.topic, str(key), f"{key}:{number}") for number, event in enumerate(events, last + 1)]
        session.insert("ledger", [(event,) for event in events])
        for half in (rows[: count // 2], rows[count // 2 :]):  # other writers draw ids in between
            session.insert("concordat_outbox (event_id, topic, event_key, payload)", half)
        return events

    def fetch(self):
        lines = probe("tail", self.outbox.kafka.bootstrap, f"outbox.event.{self.topic}", *self.next_offsets)
        for record in map(json.loads, lines.splitlines()):
            self.records.append(record)
            self.next_offsets[record["partition"]] = record["offset"] + 1

    def unseen(self, session, batch):
        """Enters the records into the inbox in one round trip, and returns those that are new."""
        with session.connection.cursor() as cursor:
            calls = []
            for record in batch:
                place = (self.topic, record["partition"], record["offset"], record["timestamp"])
                calls.append(cursor.mogrify(SEEN, ("shipping", *place, header(record, "id"), None, None, None)))
            cursor.execute(";".join(calls))
            answers = list(cursor.fetchall())
            while cursor.nextset():
                answers += cursor.fetchall()
        return [record for record, (seen,) in zip(batch, answers, strict=True) if not seen]

    def consume(self, session, name, chance):
        """All consumers get all records, as after a rebalance, and get some again after an error.

        In a long run only the first gets all. The others compete for its current batch every two seconds.
        """
        at = max(0, self.progress[name] - 20)
        while not self.reading_ends.wait(0 if at < len(self.records) else 0.1):
            if IS_LONG and name != "consumer-0" and not self.reading_ends.wait(2):
                self.progress[name] = at = self.progress["consumer-0"]
            batch = self.records[at : at + CONSUMED_AT_ONCE]
            if not batch:
                continue
            session("BEGIN")
            effects = [(header(record, "id"), record["value"]) for record in self.unseen(session, batch)]
            session.insert("effect (event, value)", effects)
            commits = chance.random() < 0.9
            session("COMMIT" if commits else "ROLLBACK")
            self.progress[name] = at = at + len(batch) * commits

    def write_a_share(self):
        """Returns in the middle of it, so that the kill hits work of writers, relays and consumers."""
        with contextlib.suppress(AssertionError):  # the broker may still be recovering
            self.fetch()
        self.wanted = len(self.written) + SHARE
        wait_until(lambda: len(self.written) >= self.wanted - SHARE // 2, "the writers go on", PATIENCE)

    def audit(self):
        delivered = first_deliveries(self.records)
        ledger = {event for (event,) in self.outbox.execute("SELECT event FROM ledger")}
        assert (ledger - set(delivered), set(delivered) - ledger) == (set(), set()), "lost, and never committed"
        assert out_of_order(delivered, self.records) == {}
        effects = self.outbox.execute("SELECT event, value FROM effect ORDER BY id")
        assert sorted(event for event, _ in effects) == sorted(ledger)
        counts = collections.Counter()
        for _, value in effects:
            key, number = value.split(":")
            counts[key] += 1
            assert int(number) == counts[key], "the effects of a key are out of order"
        return f"{len(ledger)} events in order with one effect each, {len(self.records) - len(delivered)} repeats"


@pytest.mark.sampled("outbox")
def test_events_survive_kills_of_relays_broker_and_server(outbox, request):
    began, shop = time.monotonic(), Shop(outbox)
    # In a long run the floor must rise between two kills.
    options = {"pipeline__longest_insert": "5s"} if IS_LONG else {}
    victims = Victims(outbox, outbox.server, generator(request.node.name), **options)
    with ThreadPoolExecutor(WRITERS + CONSUMERS) as threads:
        try:
            writers = [threads.submit(shop.insist, shop.write, f"writer-{n}") for n in range(WRITERS)]
            consumers = [threads.submit(shop.insist, shop.consume, f"consumer-{n}") for n in range(CONSUMERS)]
            killed, stalled = victims.kill_in_turn(KILLS, shop.write_a_share)
            shop.wanted = max(EVENTS, len(shop.written) + 1)
            wait_until(lambda: len(shop.written) >= shop.wanted, "all events are written", PATIENCE)
            shop.writing_ends.set()
            for writer in writers:
                writer.result(PATIENCE)
            wait_until(lambda: outbox.count() == 0, victims.relays[0].log, PATIENCE)
            shop.fetch()
            done = [len(shop.records)] * CONSUMERS
            wait_until(lambda: list(shop.progress.values()) == done, lambda: f"{shop.progress} {consumers}", PATIENCE)
        finally:
            shop.writing_ends.set()
            shop.reading_ends.set()
            for relay in victims.relays:
                relay.kill()
    print(f"killed {dict(killed)}, stalled {dict(stalled)}: {shop.audit()}, {time.monotonic() - began:.0f} s")
    assert victims.events("row_found_by_sweep") == []
