"""The events of a day. Each is a generator that begins its cause, yields while that lasts, and ends it."""

import contextlib
import hashlib
import re
import ssl
import subprocess
import threading
from collections.abc import Callable
from dataclasses import dataclass

import manual
import psycopg
from confluent_kafka import ConsumerGroupState
from confluent_kafka.admin import AdminClient
from customers import PLENTY
from database_servers import PRODUCTION
from declarations import declarations
from process_watch import poll
from reference_installation import NODES
from shared_installation import KEEP_HISTORY, SERVICES
from stack import call
from teams import BATCH, HOLDS, JOB, SALE, UNDOS

LASTING = 70  # seconds, so that the banner must name the cause
# Of two events, load begins first and ends last, and an operator's action happens while the other event lasts.
LOAD, STATE, ACTION = range(3)


@dataclass(frozen=True)
class Event:
    """Two events can share a round unless one of them `takes` a part that the other takes or `needs`."""

    name: str
    row: str  # of the manual's table
    play: Callable
    kind: int
    targets: tuple[str, ...]
    takes: frozenset[str]
    needs: frozenset[str]

    @property
    def declaration(self):
        return declarations()[self.row]


EVENTS = {}


def event(row, kind, targets=("",), takes="", needs=""):
    def register(function):
        name, play = function.__name__.replace("_", "-"), contextlib.contextmanager(function)
        EVENTS[name] = Event(name, row, play, kind, targets, frozenset(takes.split()), frozenset(needs.split()))
        return function

    return register


def restart(site, machines):
    """Restarts each machine after the previous one is ready."""
    for machine in machines:
        site.hosts.stop(machine)
        site.start(machine)
        role = machine.rpartition("-")[0]
        if role == "shipping":
            wait_for_consumer(site, machine)
        else:
            wait_until_ready(site, machine)
        if role in SERVICES:
            wait_for_balancer(site, role, machine)


def port_of(machine):
    return {"node": 8700, "relay": 9464}.get(machine.rpartition("-")[0], 8080)


def wait_until_ready(site, machine):
    url = f"https://{machine}:{port_of(machine)}/readyz"
    site.wait(lambda: call("GET", url, timeout=5).status == 200, f"{machine} is ready")


def wait_for_consumer(site, machine):
    """A consumer has no route for its readiness, and need not get the only partition. So this asks Kafka."""
    admin, address = AdminClient({"bootstrap.servers": "kafka-1:9092"}), site.hosts.machines[machine].address

    def has_joined():
        group = admin.describe_consumer_groups(["shipping"])["shipping"].result()
        return group.state == ConsumerGroupState.STABLE and f"/{address}" in [one.host for one in group.members]

    site.wait(has_joined, f"{machine} has joined its group")


def wait_for_balancer(site, role, machine):
    """HAProxy logs each change of a replica's state."""
    log = site.hosts.folder / site.address(role) / "lib/program-0.log"
    site.wait(lambda: re.findall(rf"/{machine} is (UP|DOWN)", log.read_text())[-1:] != ["DOWN"], f"{machine} is used")


@contextlib.contextmanager
def clients_of(teams, stream, count):
    """Each client sends its next request when the last has its outcome."""
    ends = threading.Event()

    def keep_sending():
        while not ends.is_set():
            teams.finish(teams.new_request(stream))

    clients = [teams.start(keep_sending) for _ in range(count)]
    try:
        yield
    finally:
        ends.set()
    assert poll(lambda: all(client.done() for client in clients), 30), f"the clients of {stream.name} do not end"


@contextlib.contextmanager
def batch_of(site, teams, stream):
    """Four clients submit 1,000 requests, and only then ask for their outcomes."""
    requests = [teams.new_request(stream) for _ in range(1000)]

    def submit(some):
        for request in some:
            stream.send(teams, request, waits=False)
        for request in some:
            teams.finish(request)

    clients = [teams.start(submit, requests[first::4]) for first in range(4)]
    yield
    site.wait(lambda: all(client.done() for client in clients), "the batch ends")


# -------------------------------------------------------------------------------------------------------- services


@event("A service is deployed", ACTION, SERVICES, needs="database")
def deployment(site, _teams, service):
    restart(site, site.replicas[service])
    yield


@event("All replicas of a service are down", STATE, SERVICES, needs="database threads")
def dead_service(site, _teams, service):
    for machine in site.replicas[service]:
        site.hosts.switch_off(machine)
    yield
    for machine in site.replicas[service]:
        site.start(machine)


@event("A service is slow", STATE, ("inventory", "warehouse"), needs="database threads")
def slow_service(site, _teams, service):
    site.on_each_update(service, "delay", "PERFORM pg_sleep(3)")
    yield
    site.on_each_update(service, "delay", "NULL")


@event("A service is paused", STATE, SERVICES)
def paused_service(site, _teams, service):
    site.concordat(f"participant pause {service} --reason maintenance")
    yield
    site.concordat(f"participant resume {service} --reason done")


# ------------------------------------------------------------------------------------------------------------ load


@event("A job with 100 clients sends transactions of one branch", LOAD, (JOB.team,), takes="capacity")
def job(_site, teams, _team):
    with clients_of(teams, JOB, 100):
        yield


@event("A batch submits 1,000 transactions at once", LOAD, (BATCH.team,), takes="capacity")
def batch(site, teams, _team):
    with batch_of(site, teams, BATCH):
        yield


@event("A batch submits 1,000 sagas with a step on hold and a pivot", LOAD, (HOLDS.team,), takes="capacity")
def holds(site, teams, _team):
    with batch_of(site, teams, HOLDS):
        yield


@event("A batch of 1,000 sagas fails, and is undone", LOAD, (UNDOS.team,), takes="capacity")
def undos(site, teams, _team):
    with batch_of(site, teams, UNDOS):
        yield
    left = f"SELECT FROM stock WHERE sku LIKE '{UNDOS.name}-%' AND quantity <> {PLENTY} LIMIT 1"
    site.wait(lambda: not site.sql("inventory", left), "the undos end")


@event("The load triples", LOAD, takes="capacity threads", needs="database")
def threefold_load(_site, teams, _target):
    """It shares no round with an outage, in which each of over 1,000 requests would keep a thread of the test."""
    teams.factor = 3
    yield
    teams.factor = 1


@event("A sale has a hot row, with a lock", LOAD, (SALE.team,), takes="capacity")
def hot_row(_site, teams, _team):
    with clients_of(teams, SALE, 32):
        yield


# ------------------------------------------------------------------------------------------------------- databases


@event("A migration locks a table that the handlers no longer use", STATE, takes="tables", needs="database warehouse")
def migration(site, _teams, _target):
    """Until now, the warehouse's prepared statement has used that table through a rule."""
    site.sql("warehouse", "DROP RULE history ON stock")
    with site.servers.connect("warehouse") as session:
        session.execute("ALTER TABLE history ADD note text; COMMIT; BEGIN; ALTER TABLE history DROP note")
        yield
    site.sql("warehouse", KEEP_HISTORY)


@event("`pg_dump` runs", STATE, takes="tables", needs="database")
def dump(site, _teams, _target):
    """Nothing reads the dumps until the end, so each keeps its snapshot and its locks."""
    urls = [f"postgresql://postgres:secret@{site.servers.primary}/{name}" for name in site.databases.values()]
    dumps = [subprocess.Popen([site.hosts.postgres_programs / "pg_dump", url], stdout=subprocess.PIPE) for url in urls]
    yield
    assert [one.poll() for one in dumps] == [None] * len(dumps), "a dump has ended early"
    assert all(b"dump complete" in one.communicate()[0] for one in dumps)


@event("A long report keeps its snapshot", STATE, needs="database")
def long_report(site, _teams, _target):
    with site.servers.connect("orders") as session:
        session.execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM customer_order")
        yield


@event(
    "Another program takes all free connections, and no replica restarts or gets more load",
    STATE,
    takes="database",
    needs="capacity",
)
def full_connections(site, teams, _target):
    site.sql("order", "DROP ROLE IF EXISTS greedy; CREATE ROLE greedy LOGIN PASSWORD 'secret'")
    url, ends = f"postgresql://greedy:secret@{site.servers.primary}/postgres", threading.Event()

    def take_all():
        with contextlib.ExitStack() as sessions:
            while not ends.wait(0.5):  # It also takes those that others close later.
                with contextlib.suppress(psycopg.OperationalError):
                    while not ends.is_set():
                        sessions.enter_context(psycopg.connect(url))

    greedy = teams.start(take_all)
    try:
        yield
    finally:
        ends.set()
    greedy.result()


@event("The only synchronous standby is lost", STATE, takes="database")
def lost_standby(site, _teams, _target):
    [standby] = set(site.servers.MACHINES) - {site.servers.primary}
    site.hosts.switch_off(standby)
    yield
    site.servers.start(standby)


@event("The primary vanishes, and its standby is promoted at once", ACTION, takes="database links")
def failover(site, _teams, _target):
    former = site.servers.primary
    site.vanish(former)
    site.servers.promote()
    yield
    site.links.restore()
    site.servers.rejoin()


# ----------------------------------------------------------------------------------------------------------- nodes


@event("The leader hands over", ACTION, takes="leader")
def hand_over(site, _teams, _target):
    leader = site.leader()
    site.concordat("cluster transfer --yes --reason maintenance")
    site.wait(lambda: site.leader() != leader, "another node leads")
    yield


@event("A follower gets a new disk", ACTION, takes="leader")
def replaced_node(site, _teams, _target):
    node = min(set(NODES) - {site.leader()})
    site.hosts.switch_off(node)
    site.hosts.run(node, "rm -r /var/lib/concordat/*")
    site.start(node)
    add = f"member add {node.removeprefix('node-')} --yes --reason 'new disk'"
    site.wait(lambda: site.concordat(f"{add} > /dev/null && echo added || true"), f"{node} is added")
    wait_until_ready(site, node)
    yield


@event("The certificates are renewed", ACTION, takes="files inventory", needs="database order warehouse links")
def new_certificates(site, _teams, _target):
    def certificates():
        machines = (*NODES, *(one for role in (*SERVICES, "relay") for one in site.replicas[role]))
        return {ssl.get_server_certificate((machine, port_of(machine))) for machine in machines}

    old = certificates()
    site.hosts.run("admin", manual.block(PRODUCTION, "--renew").splitlines()[0])
    for node in NODES:
        site.send(node, f"nodes/{node}/tls.crt")
    for role, folder in (("order", "services/order"), ("warehouse", "services/warehouse"), ("relay", "relays/order")):
        for machine in site.replicas[role]:
            site.send(machine, f"{folder}/tls.crt")
    restart(site, site.replicas["inventory"])  # Only C++ services load the new file by themselves.
    site.wait(lambda: not old & certificates(), "each program presents its new certificate")
    yield


@event("A team's token is rotated", ACTION, ("logistics", "purchasing"), takes="files")
def new_token(site, _teams, team):
    def statuses(token):
        headers = {"Authorization": f"Bearer {token}"}
        return {call("GET", f"https://{node}:8700/v1/transactions/none", headers=headers).status for node in NODES}

    old = site.token_of(team)
    site.add_token(team, "next.token")
    site.wait(lambda: statuses(site.token_of("next")) == {404}, "the nodes know the new token")
    (site.files / "next.token").replace(site.files / f"{team}.token")
    digest = hashlib.sha256(old.encode()).hexdigest()
    site.edit_access_files(lambda text: "".join(line for line in text.splitlines(True) if digest not in line))
    site.wait(lambda: statuses(old) == {401}, "the nodes reject the old token")
    yield


@event("Concordat is upgraded", ACTION)
def upgrade(site, _teams, _target):
    site.install_todays_programs()
    leader = site.leader()
    restart(site, sorted(NODES, key=lambda node: node == leader))
    for role, database in site.databases.items():
        grants = f"--grant service={role}_service" + " --grant relay=order_relay" * (role == "order")
        site.concordat(f"schema apply --database postgresql://postgres@{site.servers.primary}/{database} {grants}")
    for machines in site.replicas.values():
        restart(site, machines)
    yield


# ---------------------------------------------------------------------------------------------------------- events


@event("The only broker is down", STATE, takes="kafka", needs="order inventory")
def lost_broker(site, _teams, _target):
    site.broker.kill()
    yield
    with site.hosts.machines["kafka-1"].inside():
        site.broker.start()


@event("One of two relays vanishes", STATE, takes="kafka links")
def lost_relay(site, _teams, _target):
    site.vanish("relay-1")
    yield
    site.links.restore()
    site.start("relay-1")


@event("One of two relays cannot reach Kafka", STATE, takes="kafka links")
def relay_without_kafka(site, _teams, _target):
    site.links.silence(["relay-2"], ["kafka-1"])
    yield
    site.links.restore()
