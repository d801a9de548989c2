"""Faults that hit the reference installation at the worst moment, and the times that it needs to recover."""

import contextlib
import os
import time
from concurrent.futures import ThreadPoolExecutor

from customers import Customers
from reference_installation import DATABASES

# A campaign sets this. Continuous integration may run without /dev/net/tun, and asserts no speed.
IS_MEASURED = bool(os.environ.get("CONCORDAT_MEASURE"))
WAITERS = """SELECT pid, application_name, host(client_addr) FROM pg_stat_activity
              WHERE %s = ANY (pg_blocking_pids(pid)) AND query ILIKE '%%' || %s || '%%'"""


@contextlib.contextmanager
def under_load(site):
    """Customers order during the block. Afterwards all data must agree."""
    if IS_MEASURED:
        site.links.delay(1.5)
        site.slow_syncs(3)
    with Customers(site) as customers:
        wait_for_business(site, customers)
        yield customers
        site.reconcile(customers)


def wait_for_business(site, customers):
    """Returns the seconds until all customers order again, and those until the consumer ships a new order."""
    began, earlier = time.monotonic(), site.orders() if site.languages["shipping"] else set()

    def shipping():
        site.wait(lambda: set(site.shipments()) - earlier, "a new order is shipped")
        return time.monotonic() - began

    with ThreadPoolExecutor(1) as thread:
        shipped = thread.submit(shipping if site.languages["shipping"] else float)
        return customers.wait_for_orders(), shipped.result()


def wait_for_a_statement(site, holder, table):
    """Returns the session whose statement on this table waits for a lock of the session `holder`, and its machine."""
    values = (holder.info.backend_pid, table)
    [(pid, name, address), *_] = site.wait(lambda: site.sql("inventory", WAITERS, values), f"one waits for {table}")
    if name not in site.hosts.machines:  # Only C++ services name their machine, and only they run behind a proxy.
        name = next(name for name, machine in site.hosts.machines.items() if machine.address == address)
    return pid, name


@contextlib.contextmanager
def statements_in_flight(site):
    """During the block, the consumer and an inventory service wait for answers to statements that have arrived.

    TCP then has nothing to repeat, so only a keepalive or a time limit can notice that the server is gone.
    """
    with contextlib.closing(site.servers.connect(DATABASES["inventory"])) as holder:
        for table in ("shipment", "stock"):
            holder.execute(f"LOCK TABLE {table} IN SHARE MODE")
            wait_for_a_statement(site, holder, table)
        yield


def lose_a_replica_at_work(site):
    """An inventory service vanishes while its open transaction has a row locked. Returns the seconds until it is free.

    The C++ SDK sends the inventory's statements together with their COMMIT, so no transaction would stay open.
    On a table with a rule it must first read the answer of require(), as it does for any handler that reads.
    """
    goods = {"participant": "inventory", "payload": {"sku": "rare", "quantity": 1}}
    sale = {"protocol": "saga", "steps": [{"name": "take", "pivot": True, **goods}]}
    site.sql("inventory", "INSERT INTO stock VALUES ('rare', 2)")
    if site.languages["inventory"] == "cpp":
        with site.servers.connect(DATABASES["inventory"]) as owner:
            owner.execute("CREATE TABLE unused (); GRANT DELETE ON unused TO PUBLIC")
            owner.execute("CREATE RULE harmless AS ON UPDATE TO stock DO ALSO DELETE FROM unused")
    with ThreadPoolExecutor(1) as thread, site.servers.connect(DATABASES["inventory"]) as holder:
        holder.execute("SELECT FROM stock WHERE sku = 'rare' FOR UPDATE")
        thread.submit(site.api, "PUT", "/v1/transactions/rare-1", sale)
        pid, replica = wait_for_a_statement(site, holder, "stock")
        site.vanish(replica)
        began = time.monotonic()
    state = f"SELECT state FROM pg_stat_activity WHERE pid = {pid}"
    site.wait(lambda: site.sql("inventory", state) == [("idle in transaction",)], "its session has the row")
    site.wait(lambda: not site.sql("inventory", state), "PostgreSQL ends the session")
    seconds = time.monotonic() - began
    site.wait(lambda: site.api("PUT", "/v1/transactions/rare-2", sale).member("outcome") == "committed", "it sells")
    outcome = site.wait(lambda: site.api("GET", "/v1/transactions/rare-1").member("outcome"), "the first sale ends")
    left = site.sql("inventory", "SELECT quantity FROM stock WHERE sku = 'rare'")
    assert left == [({"committed": 0, "aborted": 1}[outcome],)]
    return seconds


def report(event, **seconds):
    print(f"\n{event}: " + ", ".join(f"{what} {value:.0f} s" for what, value in seconds.items()), flush=True)
