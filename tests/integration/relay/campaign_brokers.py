"""Relays and consumers at three real brokers, whose links are cut without a word. README.md has the method."""

import json
import socket
import subprocess
import sys
import time
from contextlib import ExitStack, contextmanager, suppress
from threading import Thread

import psycopg
import pytest
import released
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from conftest import database_with_tables
from deliveries import first_deliveries, values_by_key
from kafka import CACHE, KafkaBroker, broker_jars, class_archive
from language import LANGUAGES, Language
from machines import in_own_network, join_all, make_machines, separate
from relay_process import Relay, records
from stack import Program, program, wait_until

PATIENCE, KEYS, NEW_LIBRARY = 180, 61, "2.8.0"
SHORT_TIMERS = {"kafka__properties.socket.timeout.ms": 10_000, "kafka__properties.request.timeout.ms": 8000}
REPLICAS = [[1, 2, 3], [2, 3, 1], [3, 1, 2]] * 2


class Site:
    """Three brokers, and two machines for relays or consumers. The first broker is also the controller."""

    def __init__(self, stack, folder):
        self.folder, machines = folder, make_machines(5, folder)
        self.broker_machines, self.machines, self.brokers = machines[:3], machines[3:], []
        for number, machine in enumerate(self.broker_machines, 1):
            joins = self.brokers[0] if self.brokers else None
            with machine.inside():
                broker = KafkaBroker(
                    {"min.insync.replicas": 2 if joins else 1}, joins=joins, place=(number, machine.address)
                )
            self.brokers.append(stack.enter_context(broker))
            if not joins:  # So this broker coordinates all groups.
                client = Consumer({"bootstrap.servers": broker.bootstrap, "group.id": "first"})
                client.committed([TopicPartition("none", 0)], PATIENCE)
                client.close()
        self.bootstrap = ",".join(broker.bootstrap for broker in self.brokers)
        self.admin = AdminClient({"bootstrap.servers": self.brokers[0].bootstrap, "log_level": 0})
        wait_until(lambda: len(self.admin.list_topics(timeout=PATIENCE).brokers) == 3, "all brokers have joined")

    def create(self, topic, replicas=REPLICAS, **config):
        config = {"min.insync.replicas": str(min(2, len(replicas[0]))), **config}
        wanted = NewTopic(f"outbox.event.{topic}", len(replicas), replica_assignment=replicas, config=config)
        [made] = self.admin.create_topics([wanted]).values()
        made.result(PATIENCE)


class Pipeline:
    """A database with numbered events. Its first relay may be of another build than its second."""

    def __init__(self, site, name, url, commands):
        self.site, self.name, self.url, self.commands = site, name, url, commands
        self.session, self.sent = psycopg.connect(url, autocommit=True), 0
        site.create(name, **{"cleanup.policy": "compact"})

    def relay(self, number, **options):
        machine = self.site.machines[number]
        options |= {"http__address": machine.address, "http__admin": "false", "lease__instance": f"relay-{number}"}
        if (self.name, number) != ("mixed", 0):  # That one is of the last release, which publishes to any topic.
            options["kafka__accept_unreplicated"] = "true"
        with machine.inside():
            return Relay(self.site.folder, self.url, self.site.bootstrap, self.commands[number], **options)

    def value(self, query):
        return self.session.execute(query).fetchone()[0]

    def publish(self, count, size=0):
        self.session.execute(
            "SELECT count(concordat_publish(%s, rpad(n::text, greatest(9, %s), '.'), 'key-' || n %% %s)) "
            "FROM generate_series(%s::int, %s::int) n",
            (self.name, size, KEYS, self.sent, self.sent + count - 1),
        )
        self.sent += count

    def lag(self):
        age = "extract(epoch FROM clock_timestamp() - min(created_at))"
        return float(self.value(f"SELECT coalesce({age}, 0) FROM concordat_outbox WHERE topic = '{self.name}'"))

    def wait_for_owners(self, count):
        query = "SELECT count(DISTINCT owner) FROM concordat_outbox_lease HAVING count(owner) = 64"
        wait_until(lambda: self.session.execute(query).fetchone() == (count,), f"{count} relays share", PATIENCE)

    def audit(self):
        """No event is missing or overtaken, and compaction would keep the newest of each key. Returns the copies."""
        wait_until(lambda: not self.lag(), "all events are published", PATIENCE)
        found = records(self.site.bootstrap, f"outbox.event.{self.name}")
        wanted = {f"key-{key}": list(range(key, self.sent, KEYS)) for key in range(KEYS)}
        firsts = values_by_key(first_deliveries(found).values())
        assert {key: [int(one.rstrip(".")) for one in values] for key, values in firsts.items()} == wanted
        for key, values in values_by_key(found).items():
            assert int(values[-1].rstrip(".")) == wanted[key][-1], f"an old event of {key} is the last one"
        return len(found) - self.sent


def delay_of_new_events(pipelines):
    """Gives each key an event, and returns the longest wait in each pipeline."""
    for one in pipelines:
        one.publish(KEYS)
    longest = dict.fromkeys((one.name for one in pipelines), 0)

    def are_published():
        lags = {one.name: one.lag() for one in pipelines}
        longest.update({name: round(max(longest[name], lag), 1) for name, lag in lags.items()})
        return not any(lags.values())

    wait_until(are_published, "the events are published", PATIENCE)
    return longest


@contextmanager
def relays(pipelines, numbers=(0, 1), **options):
    with ExitStack() as stack:
        started = [stack.enter_context(one.relay(number, **options)) for one in pipelines for number in numbers]
        for one in pipelines:
            one.wait_for_owners(len(numbers))
        yield started
        for relay in started:
            relay.terminate()


def cut_a_relay_off(site, pipelines):
    def has_no_closed_socket():
        with site.machines[1].inside():
            return not subprocess.check_output(["ss", "-Htn", "state", "fin-wait-1"])

    with relays(pipelines):
        delay_of_new_events(pipelines)
        separate([site.machines[1]], site.broker_machines)
        print("seconds of delay while one of two relays is cut off:", delay_of_new_events(pipelines))
        delay_of_new_events(pipelines)
        join_all()
        for one in pipelines:
            one.wait_for_owners(2)
        wait_until(has_no_closed_socket, "closed sockets have sent what they could", PATIENCE)
    print("copies:", {one.name: one.audit() for one in pipelines})


def silence_a_broker(site, pipelines):
    """A second relay starts meanwhile, although a topic that only this broker has cannot be written."""
    site.create("lonely", [[3]])
    with relays(pipelines, [0], **SHORT_TIMERS) as firsts, ExitStack() as stack:
        for one in pipelines:  # Otherwise only the first event of that topic would be on its way.
            one.session.execute("SELECT concordat_publish('lonely', '', 'first')")
        delay_of_new_events(pipelines)
        separate(site.broker_machines[2:], [*site.broker_machines[:2], *site.machines])
        print("seconds of delay behind a silent broker, with short timers:", delay_of_new_events(pipelines))
        for one, first in zip(pipelines, firsts, strict=True):
            one.session.execute("SELECT concordat_publish('lonely', '', n::text) FROM generate_series(1, 200) n")
            wait_until(lambda first=first: first.metric("rows_at_kafka"), first.log, PATIENCE)
            stack.enter_context(one.relay(1, **SHORT_TIMERS))
        wait_until(lambda: all(first.event("leases_leaving") for first in firsts), "hand-overs begin", PATIENCE)
        print("seconds of delay at a hand-over beside a stuck topic:", delay_of_new_events(pipelines))
        join_all()
        for one in pipelines:
            wait_until(lambda one=one: not one.value("SELECT count(*) FROM concordat_outbox"), "all is sent", PATIENCE)
    for one in pipelines:
        one.session.execute("DELETE FROM concordat_outbox_relay; UPDATE concordat_outbox_lease SET owner = NULL")
    print("copies:", {one.name: one.audit() for one in pipelines})


def use_up_a_quota(site, pipelines):
    site.brokers[0].limit_producer("concordat-relay", 200_000)
    with relays(pipelines, [0], **SHORT_TIMERS) as started:
        for one in pipelines:
            one.publish(1500, size=4000)
        print("seconds of delay under a quota, with short timers:", delay_of_new_events(pipelines))
        print("producer resets:", [relay.metric("producer_resets_total") for relay in started])
        print("seconds throttled:", [round(relay.metric("throttled_seconds_total")) for relay in started])
    print("copies:", {one.name: one.audit() for one in pipelines})


def database(postgres, name):
    postgres.create_database(name, database_with_tables(postgres))
    postgres.directory.chmod(0o755)  # Other networks reach it only through its Unix socket.
    return f"{postgres.url(name)}?host={postgres.directory}"


def with_new_library(command):
    folder = CACHE / f"confluent-kafka-{NEW_LIBRARY}"
    if not folder.exists():
        install = [sys.executable, "-m", "pip", "install", "--quiet", "--target", folder]
        subprocess.run([*install, f"confluent-kafka=={NEW_LIBRARY}"], check=True)
    return ["env", f"LD_PRELOAD={next(folder.glob('*/librdkafka*'))}", *command]


@pytest.mark.timeout(1800)
def test_relays_lose_and_reorder_nothing(postgres, tmp_path):
    today, old = [program("concordat-relay")], [released.program(released.RELEASES[-1].commit, "concordat-relay")]
    commands = {"system": [today] * 2, "bundled": [with_new_library(today)] * 2, "mixed": [old, today]}
    class_archive(broker_jars())
    play_relays({name: (database(postgres, name), both) for name, both in commands.items()}, tmp_path)


@in_own_network
def play_relays(wanted, folder):
    with ExitStack() as stack:
        site = Site(stack, folder)
        pipelines = [Pipeline(site, name, *details) for name, details in wanted.items()]
        for scene in (cut_a_relay_off, silence_a_broker, use_up_a_quota):
            scene(site, pipelines)
            sys.stdout.flush()


@pytest.mark.timeout(1800)
def test_an_unreachable_partition_delays_no_other(postgres, tmp_path):
    wanted = {"cpp": ([program("shipping-consumer")], {})}
    for name in LANGUAGES:
        Language(name).install()
        wanted[name] = (Language(name).command("consumer"), Language(name).environment())
    urls = {name: database(postgres, f"shipping_{name}") for name in wanted}
    class_archive(broker_jars())
    play_consumers(wanted, urls, postgres, tmp_path)


def forward(listener, postgres):
    """Java has no Unix sockets, so the consumers find the database on a port of their own machine."""

    def copy(source, target):
        with suppress(OSError):
            while data := source.recv(65536):
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)

    while True:
        client, server = listener.accept()[0], socket.socket(socket.AF_UNIX)
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        server.connect(f"{postgres.directory}/.s.PGSQL.{postgres.port}")
        for ends in ((client, server), (server, client)):
            Thread(target=copy, args=ends, daemon=True).start()


@in_own_network
def play_consumers(wanted, urls, postgres, folder):
    with ExitStack() as stack:
        site = Site(stack, folder)
        site.create("order", REPLICAS * 2)
        machine, producer = site.machines[0], Producer({"bootstrap.servers": site.bootstrap})
        Thread(target=forward, args=(machine.listen(postgres.port), postgres), daemon=True).start()
        separate([machine], site.broker_machines[2:])
        sessions = {name: psycopg.connect(url, autocommit=True) for name, url in urls.items()}
        for name, (command, settings) in wanted.items():
            sessions[name].execute("CREATE TABLE shipment (order_id text)")
            settings |= {
                "CONSUMER": name,
                "KAFKA_BROKERS": site.bootstrap,
                "DATABASE_URL": postgres.url(f"shipping_{name}"),
                "SPRING_DATASOURCE_URL": f"jdbc:postgresql://127.0.0.1:{postgres.port}/shipping_{name}",
                "SPRING_DATASOURCE_USERNAME": postgres.user,
            }
            command = ["env", *map("=".join, settings.items()), *command]
            consumer = Program(name, command, folder / f"{name}.log", prepare=machine.enter)
            consumer.start()
            stack.callback(consumer.kill)

        def ship(order, partitions, count):
            """Returns the seconds until each consumer has so many shipments."""
            for n in partitions:
                text = f"{order}-{n}"
                producer.produce("outbox.event.order", json.dumps({"order": text}), partition=n, headers={"id": text})
            producer.flush(PATIENCE)
            began, took = time.monotonic(), {}

            def have_shipped():
                for name, session in sessions.items():
                    if name not in took and session.execute("SELECT count(*) FROM shipment").fetchone() == (count,):
                        took[name] = round(time.monotonic() - began, 1)
                return len(took) == len(sessions)

            wait_until(have_shipped, lambda: f"only {took} have shipped {count}, see {folder}", PATIENCE)
            return took

        reachable = [n for n, replicas in enumerate(REPLICAS * 2) if replicas[0] != 3]
        print("seconds from the start to the first shipments:", ship("first", range(12), len(reachable)))
        rounds, until = [], time.monotonic() + 40
        while time.monotonic() < until:
            rounds.append(ship(len(rounds), reachable, len(reachable) * (len(rounds) + 2)))
        longest = {name: max(one[name] for one in rounds) for name in wanted}
        print(f"longest of {len(rounds)} later delays:", longest)
        assert max(longest.values()) < 5, "a consumer has waited for a request to the unreachable broker"
        join_all()
        print("seconds until the rest:", ship("last", [], len(reachable) * len(rounds) + 12), flush=True)
