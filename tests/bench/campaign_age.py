"""What old tables cost, and whether the shop levels off. README.md in this folder has the method."""

import os
import subprocess
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path
from statistics import mean

import pytest
from aged_postgres import TABLES, add_expiring, expired_rows, live_through, pages_of_clean_up
from events import Events
from kafka import KafkaBroker
from load_generator_runs import compared
from orders import LIMITS, ROWS, Bench
from postgres import PostgresCluster
from shop import Shop
from stack import Cluster, call, program, wait_until

MINUTES = int(os.environ.get("CONCORDAT_MINUTES", "30"))
RATE = int(os.environ.get("CONCORDAT_RATE", "30"))
SECONDS = float(os.environ.get("CONCORDAT_SECONDS", "4"))
# With these limits a node is full after minutes instead of hours.
SMALL_NODE = {"log.snapshot_after": "2MiB", "transactions.finished_retained": "2000", "transactions.remembered": "2000"}


@pytest.fixture
def stack():
    with ExitStack() as stack:
        yield stack


def ordered_key():
    return f"{time.time_ns() // 10**6 >> 16:08x}-{time.time_ns() // 10**6 & 0xFFFF:04x}-7{str(uuid.uuid4())[15:]}"


class AgedShop(Bench):
    """The shop, with so many outcomes in each of its two databases."""

    def __init__(self, stack, folder, outcomes, nodes=1, settings=None, interval_ms=1000):
        folder.mkdir(exist_ok=True)
        postgres = stack.enter_context(PostgresCluster(**LIMITS, settings={"shared_buffers": "1GB"}))
        template = partial(postgres.execute, "template1")
        subprocess.run([program("concordat"), "schema", "apply", "--database", postgres.url("template1")], check=True)
        if outcomes:
            live_through(template, outcomes // 30)
            print(f"{outcomes} outcomes: a clean-up of 35 branches reads {pages_of_clean_up(template, 35)} pages")
        cluster = stack.enter_context(Cluster(nodes, folder, settings))
        self.shop = stack.enter_context(closing(Shop(cluster, postgres, folder, in_a_hurry=False)))
        for service in self.shop.services:
            service.command += ["--recovery-interval-ms", str(interval_ms)]
        cluster.start()
        self.shop.start()
        super().__init__(postgres, cluster.wait_for_leader, self.shop.services, SECONDS, warm_up=1)
        self.fill()
        self.databases = [partial(postgres.execute, name) for name in (Shop.ORDERS, Shop.INVENTORY)]

    def start_events(self, stack, folder):
        broker = stack.enter_context(KafkaBroker(properties={"group.min.session.timeout.ms": "500"}))
        events = stack.enter_context(closing(Events(self.shop, broker.bootstrap, folder)))
        events.start()
        return events

    def place(self, count, key=ordered_key, rate=float("inf")):
        def one(number):
            time.sleep(max(0, began + number / rate - time.monotonic()))
            row = number % ROWS
            body = {"customer": f"customer-{row}", "sku": f"sku-{row}", "quantity": 1, "amount": 1}
            return call("POST", f"{self.shop.orders_url}/orders", body, headers={"Idempotency-Key": str(key())}).status

        began = time.monotonic()
        with ThreadPoolExecutor(8) as clients:
            assert set(clients.map(one, range(count))) == {201}

    def wal_per_order(self, key, count=1000):
        sql = self.databases[0]
        sql("CHECKPOINT")
        [(before,)] = sql("SELECT pg_current_wal_lsn()::text")
        self.place(count, key)
        return int(sql(f"SELECT pg_current_wal_lsn() - '{before}'")[0][0] / count)

    def removed_per_second(self, count=30_000):
        """Of one database whose service has stopped."""
        sql = self.databases[0]
        add_expiring(sql, count, -200, -100)
        began = time.monotonic()
        while sql("SELECT concordat_forget()") >= [(1000,)]:
            pass
        seconds = time.monotonic() - began
        assert expired_rows(sql) == [0, 0, 0]
        return count / seconds


def test_bytes_of_an_order(stack, tmp_path):
    shop, count = AgedShop(stack, tmp_path, 0), 5000
    events = shop.start_events(stack, tmp_path)
    print(f"WAL of the whole shop on young tables: {shop.wal_per_order(ordered_key, count)} bytes")
    wait_until(lambda: len(events.shipments()) == count, "all orders are shipped")
    sizes = "SELECT relname, pg_total_relation_size(relid) FROM pg_stat_user_tables ORDER BY 1"
    for database in (Shop.ORDERS, Shop.INVENTORY, Events.SHIPPING):
        rows = shop.postgres.execute(database, sizes)
        print(database, {table: size // count for table, size in rows if size > 50 * count})


@pytest.mark.parametrize("outcomes", [200_000, 2_000_000])
def test_cost_of_old_tables(stack, tmp_path, outcomes):
    # The short interval makes each service clean up twice in a round.
    old, young = (AgedShop(stack, tmp_path / str(rows), rows, interval_ms=50) for rows in (outcomes, 0))
    print(f"WAL: {old.wal_per_order(uuid.uuid4)} bytes with random keys, {old.wal_per_order(ordered_key)} with UUIDv7")
    pairs = []
    for _ in range(5):
        rate = young.orders(32, "2pc")["per_second"]
        old.empty()
        for sql in old.databases:
            add_expiring(sql, int(rate * (SECONDS + 1)), 0, SECONDS + 1)
        pairs.append((old.orders(32, "2pc")["per_second"], rate))
    print(f"orders on old tables, against empty ones: {compared(pairs)}")
    old.wait_until_settled()
    old.shop.close()
    removed = old.removed_per_second()
    print(f"clean-up removes {removed:.0f} branches a second, {removed / max(map(max, pairs)):.1f} times the best rate")


def test_the_shop_levels_off(stack, tmp_path):
    shop = AgedShop(stack, tmp_path, 200_000, nodes=3, settings=SMALL_NODE)
    events = shop.start_events(stack, tmp_path)
    for sql in shop.databases:
        add_expiring(sql, RATE * 60 * MINUTES, 0, 60 * MINUTES)
    tables, samples = [table.name for table in TABLES] + ["concordat_outbox"], []
    for minute in range(MINUTES):
        shop.place(RATE * 60, rate=RATE)
        sample = {"rows": sum(sql(f"SELECT count(*) FROM {name}")[0][0] for name in tables for sql in shop.databases)}
        for one in (*shop.shop.cluster.nodes, *shop.services, *events.programs):
            status = Path(f"/proc/{one.pid}/status").read_text(encoding="utf-8")
            sample[f"{one.name} KiB"] = int(status.partition("RssAnon:")[2].split()[0])
            sample[f"{one.name} descriptors"] = len(os.listdir(f"/proc/{one.pid}/fd"))
        samples.append(sample)
        print(minute + 1, sample, flush=True)
    wait_until(lambda: len(events.shipments()) == RATE * 60 * MINUTES, "all orders are shipped")
    margins, third = {"rows": 6 * 60 * RATE, "KiB": 4096, "descriptors": 8}, MINUTES // 3
    for name in samples[0]:
        middle, last = (mean(one[name] for one in part) for part in (samples[-2 * third : -third], samples[-third:]))
        assert last <= middle + margins[name.split()[-1]], name
