"""Plays each row of docs/operating/routine-events.md while customers order, and then compares the databases.

With `-s` it prints how soon orders commit again. No assertion depends on that time.
"""

import contextlib
import json
import re
import shutil
import socket
import ssl
import subprocess
import threading
import uuid

import manual
import psycopg
import pytest
from customers import PLENTY, Customers
from postgres import UNSYNCED, PostgresCluster
from run_seed import generator
from running_site import Site
from stack import call, free_ports
from stack import program as built
from stub import Stub

EVENTS = {}
REFUSAL = "belongs to database"
WHY = ("--reason", "test")


def event(row, **site):
    """`row` is the first column of the manual's table, and `site` has the arguments of Site."""

    def add(play):
        EVENTS[play.__name__] = row, site, play
        return play

    return add


def crash(*programs):
    for program in programs:
        program.kill()
    for program in programs:
        program.start()


def restart(program):
    assert program.terminate() == 0
    program.start()


@contextlib.contextmanager
def branches_in_doubt(site, database="inventory"):
    """During the block, this database has prepared branches whose other half waits for a lock.

    The inventory prepares first, so "orders" needs nodes that prepare in parallel.
    """
    other, table = {"inventory": ("orders", "customer_balance"), "orders": ("inventory", "stock")}[database]
    with psycopg.connect(site.postgres.url(other), autocommit=True) as holder:
        holder.execute(f"BEGIN; LOCK {table}")
        site.wait(lambda: len(site.postgres.prepared_transactions(database)) > 1, "orders are prepared")
        yield
        holder.close()


# ------------------------------------------------------------------------------------------- crashes and restarts


@event("The leader crashes")
def leader_crash(site, _):
    with branches_in_doubt(site):
        site.leader().kill()


@event("A single node crashes or restarts", clusters=(1,))
def single_node(site, customers):
    restart(site.nodes[0])
    customers.wait_for_orders()
    with branches_in_doubt(site):
        crash(*site.nodes)


@event("The nodes restart one after another")
def rolling_restart(site, _):
    for node in site.nodes:
        restart(node)
        node.wait_for_url(f"{node.url}/readyz")


@event("All nodes crash")
def cluster_crash(site, _):
    with branches_in_doubt(site):
        crash(*site.nodes)


@event("Nodes, services and PostgreSQL crash together")
def total_crash(site, _):
    with branches_in_doubt(site):
        crash(*site.programs, site.postgres)


@event("Processes crash, and callers do not retry")
def random_crashes(site, customers):
    customers.retries, chance = False, generator("random crashes")
    for _ in range(5):
        customers.wait_for_orders()
        crash(*chance.sample(site.programs, chance.randint(1, 5)))


@event("All nodes crash while a service cannot reach its peer", settings=["transactions.prepare_in_order=false"])
def isolated_services(site, customers):
    """The certificate lacks the new address, and only the nodes know which name to expect instead."""
    old, site.inventory = site.inventory, site.deploy("inventory", host="127.0.0.2")
    site.concordat("participant", "set", "inventory", "--url", site.inventory.url, "--tls-name", "inventory.shop")
    old.terminate()
    customers.wait_for_orders()
    customers.retries = False
    with branches_in_doubt(site, "orders"):
        crash(*site.nodes, site.order)


@event("After a crash, services return at new addresses")
def new_addresses(site, _):
    with branches_in_doubt(site):
        site.order.kill()
        site.inventory.kill()
        crash(*site.nodes)
    site.order, site.inventory = site.deploy("order"), site.deploy("inventory")


@event("A service is down for longer than a transaction's deadline")
def long_outage(site, customers):
    with branches_in_doubt(site):
        site.inventory.kill()
        crash(*site.nodes)
    site.wait(lambda: "aborted" in list(customers.outcomes.values()), "an order has aborted")
    site.inventory.start()


@event("Other files lie in a node's data directory")
def other_files(site, _):
    node = site.follower()
    node.kill()
    shutil.rmtree(node.data)
    node.data.mkdir()
    (node.data / "notes.tmp").write_text("mine")
    node.start()
    node.wait_for_url(f"{node.url}/livez")
    assert (node.data / "notes.tmp").read_text() == "mine"


# ---------------------------------------------------------------------------------------------------- deployments


@event("A rolling or blue-green deployment uses new addresses")
def rolling_deployment(site, _):
    blue = site.order, site.inventory
    site.order, site.inventory = site.deploy("order"), site.deploy("inventory")
    assert [replica.terminate() for replica in blue] == [0, 0]


@event("A canary, or a test with the production settings, is withdrawn")
def canary(site, customers):
    replica = site.deploy("inventory")
    assert site.registration("inventory")["base_url"] == site.inventory.url
    assert f"this replica at {replica.url} is a standby" in replica.log_text()
    site.inventory.pause()
    site.wait(lambda: site.registration("inventory")["base_url"] == replica.url, "the canary gets the calls")
    site.inventory.resume()
    customers.wait_for_orders()
    replica.kill()


@event("A deployment names the wrong database")
def wrong_database(site, _):
    site.inventory.terminate()
    wrong = site.deploy("inventory", "postgres", port=site.inventory.url.rpartition(":")[2], awaited=REFUSAL)
    step = {"name": "take", "participant": "inventory", "payload": {"sku": "ada", "quantity": 0}, "compensation": {}}
    saga = {"protocol": "saga", "steps": [step], "timeout": "5m"}
    headers = site.as_operator | {"Prefer": "respond-async"}
    site.wait(
        lambda: call("PUT", f"{site.leader().url}/v1/transactions/saga", saga, 30, headers).status == 202, "it begins"
    )
    wrong.terminate()
    site.inventory.start()
    site.wait(lambda: site.api("GET", "/v1/transactions/saga").member("outcome") == "committed", "the saga commits")


@event("A deployment has the wrong secret")
def wrong_secret(site, _):
    file = site.files / "services/inventory/secret"
    right = file.read_text()
    file.write_text(right[::-1])
    restart(site.inventory)
    site.wait(lambda: "secret_rejected" in site.inventory.log_text(), "the service rejects the nodes")
    file.write_text(right)


@event("A service restarts after an operator has set its limits")
def limits(site, _):
    wanted = {
        "base_url": site.inventory.url,
        "call_timeout": "25s",
        "max_concurrent_calls": 8,
        "tls_name": "inventory.shop",
    }
    site.wait(lambda: site.api("PUT", "/v1/participants/inventory", wanted).status == 200, "the limits are set")
    restart(site.inventory)
    site.wait(lambda: "service_registered" in site.inventory.log_since_start(), "the service has registered")
    assert wanted.items() <= site.registration("inventory").items()


@event("Staging uses the production nodes, with its own database")
def staging(site, _):
    replica = site.deploy("inventory", "postgres", awaited=REFUSAL)
    site.inventory.terminate()
    crash(replica)
    site.wait(lambda: REFUSAL in replica.log_since_start(), "staging is refused while production is down")
    site.inventory.start()


# ------------------------------------------------------------------------------------------------------ databases


def copy_inventory(site, *options):
    site.postgres.create_database("copy")
    tools, url = site.postgres.binaries, site.postgres.url
    dump = subprocess.check_output([tools / "pg_dump", *options, url("inventory")])
    subprocess.run([tools / "psql", "-v", "ON_ERROR_STOP=1", url("copy")], input=dump, check=True, capture_output=True)


@contextlib.contextmanager
def maintenance(site, before_resume=lambda: None):
    """The manual's steps around a move of the inventory's database."""
    site.concordat("participant", "pause", "inventory", *WHY)
    site.wait(lambda: not site.postgres.prepared_transactions(), "no branch is prepared")
    site.inventory.terminate()
    site.wait(lambda: not site.postgres.prepared_transactions(), "no late branch is prepared")
    yield
    site.inventory = site.deploy("inventory")
    before_resume()
    site.concordat("participant", "resume", "inventory", *WHY)


@event("PostgreSQL fails over to its synchronous standby", standby=True)
def failover(site, _):
    with branches_in_doubt(site):
        site.postgres.kill()
    site.postgres = site.standby
    site.postgres.promote()


@event("A database moves by `pg_dump`")
def dump(site, _):
    with maintenance(site):
        copy_inventory(site)
        site.databases["inventory"] = "copy"


@event("A database moves by logical replication")
def logical_replication(site, _):
    copy_inventory(site, "--schema-only")
    site.sql("inventory", "CREATE PUBLICATION everything FOR ALL TABLES")
    site.sql("inventory", "SELECT pg_create_logical_replication_slot('move', 'pgoutput')")
    source = f"CONNECTION '{site.postgres.url('inventory')}' PUBLICATION everything WITH (create_slot = false)"
    site.postgres.execute("copy", f"CREATE SUBSCRIPTION move {source}")
    copying = "SELECT 1 FROM pg_subscription_rel WHERE srsubstate <> 'r'"
    site.wait(lambda: not site.postgres.execute("copy", copying), "the first copy is complete")
    with maintenance(site):
        stock = "TABLE stock ORDER BY sku"
        site.wait(lambda: site.postgres.execute("copy", stock) == site.sql("inventory", stock), "the copy is current")
        site.postgres.execute("copy", "DROP SUBSCRIPTION move")
        site.databases["inventory"] = "copy"


@event("PostgreSQL is upgraded by `pg_upgrade`")
def upgrade(site, _):
    old, new = site.postgres, site.stack.enter_context(PostgresCluster(settings=UNSYNCED, start=False))
    with maintenance(site):
        old.stop()
        new._run("pg_upgrade", "-U", old.user, "-b", old.binaries, "-d", old.data, "-D", new.data)
        site.postgres, new.port = new, old.port
        new.start()


@event("A database is created again, or moves without Concordat's tables")
def new_database(site, _):
    def handle_lost_commits():
        """The stock has their effects. Without this step, the leader may pause the service after the resume."""
        found = site.concordat("--output", "json", "participant", "recheck", "inventory", codes=(1,))
        count = json.JSONDecoder().raw_decode(found)[0]["lost_count"]
        site.concordat("participant", "repaired", "inventory", "--all", count, "--yes", *WHY)

    site.alarmed = ["inventory"]
    with maintenance(site, handle_lost_commits):
        copy_inventory(site, "--table=stock")
        site.databases["inventory"] = "copy"
        site.deploy("inventory", awaited=REFUSAL).terminate()
        [(identity,)] = site.sql("inventory", "SELECT id FROM concordat_identity")
        site.concordat("participant", "set", "inventory", "--url", site.inventory.url, "--database", identity)


@event("Staging runs on a copy of the database, with its own nodes", clusters=(3, 1))
def separate_copy(site, _):
    copy_inventory(site)
    site.deploy("inventory", "copy", nodes=site.clusters[1])
    sale = {"branches": [{"participant": "inventory", "payload": {"sku": "ada", "quantity": PLENTY // 2}}]}
    assert site.api("POST", "/v1/transactions", sale, site.clusters[1][0]).member("outcome") == "committed"


@event("A service on a copy of the database uses the production nodes", settings=["participants.connect_timeout=3s"])
def careless_copy(site, customers):
    copy_inventory(site)
    replica = site.deploy("inventory", "copy")
    customers.wait_for_orders()
    replica.terminate()


@event("Two services' databases come from one template")
def shared_id(site, _):
    [(identity,)] = site.sql("order", "SELECT id FROM concordat_identity")
    with maintenance(site):
        site.sql("inventory", f"UPDATE concordat_identity SET id = '{identity}'")
        site.concordat("participant", "set", "inventory", "--url", site.inventory.url, "--database", identity)


# ------------------------------------------------------------------------------------------------ slow neighbours


class Gateway(Stub):
    """Stands before the inventory, and never answers for the participant `slow`."""

    def __init__(self, site):
        super().__init__(self._respond, keep_alive=True)
        self.site, self.held, self.closes = site, [], threading.Event()
        self.connections, self.unready = set(), set()
        site.stack.enter_context(self)
        site.stack.callback(self.closes.set)
        for name in ("inventory", "slow"):
            limits = {"base_url": f"{self.url}/{name}", "max_concurrent_calls": 1000, "call_timeout": "10m"}
            assert site.api("PUT", f"/v1/participants/{name}", limits).status == 200

    def _respond(self, method, path, headers, body):
        self.connections.add(threading.current_thread())
        if path.startswith("/slow"):
            self.held.append(path)
            self.closes.wait()
        if self.closes.is_set() or threading.current_thread() in self.unready:
            return 503, {}
        passed = {name: value for name, value in headers.items() if name.startswith(("Auth", "Concordat"))}
        answer = call(method, self.site.inventory.url + path.removeprefix("/inventory"), body, 60, passed)
        return answer.status, answer.text.encode(), {"content-length": len(answer.text.encode())}  # a second one


def order_through(site, customers, node):
    old, site.order = site.order, site.deploy("order", nodes=sorted(site.nodes, key=lambda other: other is not node))
    old.terminate()
    customers.wait_for_orders()


@event("Hundreds of clients wait for a slow service behind a shared gateway")
def slow_neighbour(site, customers):
    gateway, follower = Gateway(site), site.follower()
    order_through(site, customers, follower)
    body = json.dumps({"branches": [{"participant": "slow", "payload": {}}], "timeout": "10m"})
    head = f"Host: node\r\nAuthorization: {site.as_operator['Authorization']}\r\nContent-Length: {len(body)}"
    head += "\r\nContent-Type: application/json"
    tls = ssl.create_default_context(cafile=site.files / "ca/ca.pem")
    for node in [follower] * 300 + [site.leader()] * 50:
        host, port = node.url.removeprefix("https://").split(":")
        client = site.stack.enter_context(tls.wrap_socket(socket.create_connection((host, port)), server_hostname=host))
        client.sendall(f"PUT /v1/transactions/{uuid.uuid4()} HTTP/1.1\r\n{head}\r\n\r\n{body}".encode())
    site.wait(lambda: len(gateway.held) >= 300, "the slow service holds the calls")
    site.deploy("inventory", nodes=[follower])


@event("A replica behind a load balancer becomes unready")
def unready_replica(site, customers):
    gateway = Gateway(site)
    customers.wait_for_orders()
    gateway.unready = set(gateway.connections)


@event("A follower freezes")
def frozen_follower(site, customers):
    follower = site.follower()
    order_through(site, customers, follower)
    follower.pause()


@event("A follower of another shard freezes", clusters=(3, 3), settings=["api.max_wait=10m"])
def frozen_shard(site, customers):
    follower = site.follower(site.clusters[1])
    nodes = sorted(site.clusters[1], key=lambda node: node is not follower)
    site.concordat("group", "add", "b", ",".join(node.url for node in nodes))
    customers.wait_for_orders()
    follower.pause()
    for _ in range(3):  # Only half of the orders go to that shard.
        customers.wait_for_orders()


@event("All nodes restart while the name server is slow")
def slow_names(site, _):
    library = site.folder / "slow_names.so"  # LD_PRELOAD cannot name a path with a space.
    library.symlink_to(built(library.name))
    ports = dict(zip((node.data.name for node in site.nodes), free_ports(3), strict=True))
    for node in site.nodes:
        text = node.settings.read_text()
        for host, port in ports.items():
            text = text.replace(f"peer_address: '{host}:18701", f"peer_address: 'slow.localhost:{port}")
            text = text.replace(f"peer_listen: '{host}:18701", f"peer_listen: '127.0.0.1:{port}")
        node.settings.write_text(text)
        node.command = ["env", f"LD_PRELOAD={library}", *node.command]
    crash(*site.nodes)


def add_shard(site):
    site.leader(site.clusters[1])
    site.concordat("group", "add", "b", ",".join(node.url for node in site.clusters[1]))


@event("A shard is added", clusters=(3, 1))
def new_shard(site, _):
    add_shard(site)
    xid = f"payment-{uuid.uuid4()}"
    site.concordat("txn", "submit", "--xid", xid, "--branch", 'inventory={"sku": "ada", "quantity": 0}')
    site.wait(lambda: "committed" in site.concordat("txn", "list", xid), "a search finds the long xid")


@event("A service is deployed while another shard is down", clusters=(3, 1))
def shard_down(site, _):
    add_shard(site)
    site.clusters[1][0].kill()
    site.inventory.terminate()
    site.inventory = site.deploy("inventory", awaited="service_started")
    site.wait(lambda: site.registration("inventory")["base_url"] == site.inventory.url, "the first shard knows it")
    site.clusters[1][0].start()


@event("A shard's members change", clusters=(3, 3))
def shard_members(site, _):
    add_shard(site)
    leaving = site.follower(site.clusters[1])
    said = site.concordat("--group", "b", "member", "remove", leaving.data.name.rpartition(".")[2], "--yes", *WHY)
    leaving.kill()
    site.concordat(*re.search(r"concordat (group add .*)", said)[1].split())


def test_the_manual_has_the_same_table():
    page = (manual.SOURCE / "docs/operating/routine-events.md").read_text().partition("\n## Other events")[0]
    page = page.partition("\n## Crashes and restarts")[2]
    assert re.findall(r"^\| ([A-Z].*?) \|", page, re.MULTILINE) == [row for row, _, _ in EVENTS.values()]


@pytest.mark.sampled("name", keep=3)
@pytest.mark.parametrize("name", EVENTS)
def test_orders_go_on_and_the_databases_agree(name, tmp_path):
    _, options, play = EVENTS[name]
    with contextlib.ExitStack() as stack:
        site = Site(stack, tmp_path, **options)
        customers = Customers(site)
        stack.callback(customers.ends.set)
        customers.wait_for_orders()
        play(site, customers)
        seconds = customers.wait_for_orders()
        customers.stop()
        site.reconcile(customers)
        print(f"{name}: all order again after {seconds:.1f} s; the longest pause was {customers.longest_pause():.1f} s")
