"""Deadlocks, overload and outages on the reference installation. README.md in this folder has the method."""

import asyncio
import graphlib
import itertools
import json
import os
import random
import re
import resource
import ssl
import statistics
import time
import uuid
from collections import Counter

import pytest
from customers import PLENTY
from language import Language
from machines import in_own_network
from reference_installation import DATABASES, NODES, PATIENCE, ReferenceInstallation
from stack import call

SECONDS = float(os.environ.get("CONCORDAT_SECONDS", "4"))
ROUND_TRIP_MS = float(os.environ.get("CONCORDAT_ROUND_TRIP_MS", "1.5"))
PROTOCOLS = os.environ.get("CONCORDAT_PROTOCOLS", "2pc 3pc").split()
ROWS = [str(number) for number in range(10_000)]
ZIPF = list(itertools.accumulate((rank + 1) ** -0.99 for rank in range(len(ROWS))))
NEXT_ROW = itertools.cycle(ROWS)
TABLES = {"order": "customer_balance", "inventory": "stock"}
PREPARED = "SELECT count(*) FROM pg_prepared_xacts"
# Pairs of waiter and holder. A session waits for another session, or for a transaction's prepared branch.
# That transaction waits for the session that holds the advisory lock of its other branch.
WAITS = """
WITH held AS MATERIALIZED (SELECT * FROM pg_locks WHERE pid IS NOT NULL),
     voted AS MATERIALIZED (SELECT split_part(gid, ':', 2) AS name, transaction FROM pg_prepared_xacts)
SELECT pid::text, holder::text FROM held, unnest(pg_blocking_pids(pid)) holder WHERE NOT granted
UNION ALL SELECT pid::text, name FROM held, voted WHERE NOT granted AND transactionid = transaction
UNION ALL SELECT name, pid::text FROM held, voted, (VALUES (0), (1)) branch (number) WHERE locktype = 'advisory'
      AND hashtextextended(concordat_gid(name, number), 0) = (classid::bigint << 32) + objid::bigint
"""
UNAVAILABLE = """
frontend unavailable
    mode http
    timeout client 75s
    bind :8080 ssl crt /var/lib/unavailable.pem
    http-request return status 503
"""


# Each workload returns the payloads of one transaction by participant, in the order of their submission.
def purchase(customer, articles):
    lines = [{"sku": sku, "quantity": 1} for sku in articles]
    goods = {"lines": lines} if len(lines) > 1 else lines[0]
    return {"order": {"customer": customer, "amount": 1, **goods}, "inventory": goods}


def distinct_rows():
    row = next(NEXT_ROW)
    return purchase(row, [row])


def shop():
    return purchase(random.choice(ROWS[:20]), random.sample(ROWS[:20], 1))


def carts():
    return purchase(random.choice(ROWS[:20]), random.sample(ROWS[:20], 2))


def transfers():
    """Moves one unit from a balance to the stock, or back. The paying branch comes first."""
    customer, sku = random.choices(ROWS, cum_weights=ZIPF, k=2)
    payloads, direction = purchase(customer, [sku]), random.choice((1, -1))
    payloads["order"]["amount"], payloads["inventory"]["quantity"] = direction, -direction
    return dict(list(payloads.items())[::direction])


class Client:
    """Keeps one connection to the leader."""

    def __init__(self, bench):
        self.bench, self.node, self.reader, self.writer = bench, None, None, None

    async def connect(self):
        if self.node != (leader := self.bench.leader):
            self.close()
            address, tls = self.bench.site.hosts.machines[leader].address, self.bench.tls
            self.reader, self.writer = await asyncio.open_connection(address, 8700, ssl=tls, server_hostname=leader)
            self.node = leader

    def close(self):
        self.node = None
        if self.writer:
            self.writer.transport.abort()

    async def ask(self, method, path, body=""):
        """Returns the answer's JSON, or only a `code` if no answer came."""
        try:
            async with asyncio.timeout(15):
                await self.connect()
                self.writer.write(
                    f"{method} {path} HTTP/1.1\r\nHost: {self.node}:8700\r\nAuthorization: {self.bench.login}\r\n"
                    f"Content-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()
                )
                head = await self.reader.readuntil(b"\r\n\r\n")
                answer = await self.reader.readexactly(int(re.search(rb"(?i)content-length: *(\d+)", head)[1]))
        except (OSError, EOFError) as error:
            self.close()
            return {"code": type(error).__name__}
        assert not head.startswith(b"HTTP/1.1 40"), answer
        return json.loads(answer) if answer.startswith(b"{") else {}


class Run:
    """One load and its figures. Times are seconds since all clients have connected."""

    def __init__(self, bench, protocol, workload=distinct_rows):
        self.bench, self.protocol, self.workload = bench, protocol, workload
        self.commits, self.latencies, self.prepared, self.cycles = [], [], [], set()
        self.aborts, self.conflicts, self.repeats, self.began, self.ended = Counter(), 0, Counter(), 0, 0

    def now(self):
        return time.monotonic() - self.began

    def play(self, count, seconds, *events, spread=0):
        """The clients start within `spread` seconds. Each submits once, and then until `seconds` have passed."""
        self.until = seconds

        async def keep_submitting(number, client):
            await asyncio.sleep(spread * number / count)
            await self._submit(client)
            while self.now() < self.until:
                await self._submit(client)
            self.ended = self.now()
            client.close()

        async def main(session):
            clients = [Client(self.bench) for _ in range(count)]
            for first in range(0, count, 50):  # A node closes a new connection unless a request follows soon.
                await asyncio.gather(*(client.ask("GET", "/healthz") for client in clients[first : first + 50]))
            self.began = time.monotonic()
            load = asyncio.gather(*itertools.starmap(keep_submitting, enumerate(clients)), *events)
            await asyncio.wait_for(asyncio.gather(load, self._sample(session, load)), seconds + PATIENCE)

        site = self.bench.site
        self.bench.leader = site.leader()
        with site.servers.connect("orders", autocommit=True, options="-c jit=off") as session:
            asyncio.run(main(session))
            site.wait(lambda: session.execute(PREPARED).fetchone() == (0,), "no branch is prepared")
        return self

    def play_under_two_leaders(self, count, seconds_each):
        async def change_leader(bench, former):
            await asyncio.sleep(seconds_each)
            await asyncio.to_thread(bench.site.concordat, "cluster transfer --reason benchmark --yes")
            while bench.leader == former:
                bench.leader = await asyncio.to_thread(bench.site.leader)
            self.until = self.now() + seconds_each

        return self.play(count, PATIENCE, change_leader(self.bench, self.bench.site.leader()))

    async def _submit(self, client):
        xid, payloads, began = f"x{uuid.uuid4().hex}", self.workload(), self.now()
        branches = [{"participant": name, "payload": payload} for name, payload in payloads.items()]
        body = json.dumps({"protocol": self.protocol, "branches": branches})
        while not (answer := await client.ask("PUT", f"/v1/transactions/{xid}", body)).get("outcome"):
            self.repeats[answer.get("code") or answer.get("type") or answer.get("state")] += 1
            await asyncio.sleep(random.uniform(0.1, 0.3))
        if answer["outcome"] == "committed":
            self.commits.append(self.now())
            self.latencies.append(self.now() - began)
            self.bench.committed[xid] = payloads
        elif answer.get("conflict"):
            self.conflicts += 1
        else:
            self.aborts[f"{answer.get('reason')}: {answer.get('detail')}".replace(xid, "XID")[:120]] += 1

    async def _sample(self, session, load):
        earlier = set()
        while not load.done():
            [(count,)] = await asyncio.to_thread(session.execute, PREPARED)
            self.prepared.append((self.now(), count))
            if self.workload is not distinct_rows:
                waits, graph = set(await asyncio.to_thread(session.execute, WAITS)), graphlib.TopologicalSorter()
                for wait in waits & earlier:  # A single sample is not atomic.
                    graph.add(*wait)
                try:
                    graph.prepare()
                except graphlib.CycleError as cycle:
                    self.cycles.add(frozenset(cycle.args[1]))
                earlier = waits
            await asyncio.wait([load], timeout=0.2)

    def gap(self, until):
        moments = [0, *(at for at in self.commits if at < until), until]
        return max(later - earlier for earlier, later in itertools.pairwise(moments))

    def peak(self, until=float("inf")):
        return max((count for at, count in self.prepared if at <= until), default=0)

    def report(self, title, figures):
        print(
            f"{self.bench.site.languages['inventory']:3} {self.protocol} {self.bench.setting:3} {title:27} {figures} | "
            f"{len(self.commits)} commits in {self.ended:.1f} s, {self.conflicts} conflicts, "
            f"{self.aborts.total()} other aborts, repeats {dict(self.repeats)}, peak {self.peak()} prepared",
            *(f"\n{count:16} x {reason}" for reason, count in self.aborts.most_common(3)),
            flush=True,
        )


class Bench:
    def __init__(self, site):
        self.site, self.leader, self.setting, self.committed = site, None, "on", {}
        self.tls = ssl.create_default_context(cafile=site.files / "ca/ca.pem")
        self.login = f"Bearer {(site.files / 'operator/token').read_text().strip()}"
        site.sql("order", "ALTER TABLE customer_order DROP CONSTRAINT customer_order_amount_check")  # for transfers
        for role, table in TABLES.items():
            site.sql(role, f"INSERT INTO {table} SELECT unnest(%s::text[]), %s", (ROWS, PLENTY))
            site.sql(role, f"ANALYZE {table}")
        site.hosts.run("order-1", "cat /etc/concordat/services/order/tls.{crt,key} > /var/lib/unavailable.pem")
        site.slow_syncs(3)
        if ROUND_TRIP_MS:
            site.links.delay(ROUND_TRIP_MS)

    def turn_setting_off(self):
        for node in NODES:
            self.site.hosts.switch_off(node)
        for node in NODES:
            self.site.hosts.run(node, "echo CONCORDAT_TRANSACTIONS__PREPARE_IN_ORDER=false >> /etc/default/concordatd")
            self.site.start(node)
        self.setting = "off"

    def deadlocks(self, protocol, workload):
        run, half = Run(self, protocol, workload).play_under_two_leaders(32, SECONDS / 2), SECONDS / 2
        gaps = f"no commit for {run.gap(half):.2f} s before the change and {run.gap(run.ended):.2f} s overall"
        run.report(f"{workload.__name__}, new leader", f"{len(run.cycles)} deadlocks, {gaps}")

    def rate(self, protocol, clients, base=None):
        """Returns the commits per second after a warm-up. `base` is the name and value of a rate to compare with."""
        window = SECONDS if clients > 1 else SECONDS / 4
        start, end = window / 4, window * 5 / 4
        run = Run(self, protocol).play(clients, end)
        rate = sum(start <= at < end for at in run.commits) / window
        share = f", {rate / base[1]:.0%} of {base[0]}" if base and base[1] else ""
        run.report(f"clients: {clients}", f"{rate:.0f}/s{share}, p50 {statistics.median(run.latencies) * 1000:.0f} ms")
        return rate

    def outage(self, protocol, answers_503):
        run, seconds, gauge = Run(self, protocol), SECONDS * 3 / 4, []

        async def bring_back():
            await asyncio.sleep(seconds)
            metrics = call("GET", f"https://{self.leader}:8700/metrics", headers={"Authorization": self.login})
            gauge.extend(re.findall(r"(?m)^concordat_transactions_waiting_for_room\S* (\d+)", metrics.text))
            self.site.hosts.switch_off("order-1")
            self.site.start("order-1")

        self.site.hosts.switch_off("order-1")
        if answers_503:
            self.site.hosts.start_haproxy("order-1", UNAVAILABLE)
            self.site.wait(lambda: call("GET", "https://order-1:8080/readyz").status == 503, "the proxy answers")
        orders = round(100 * seconds)
        run.play(orders, 0, bring_back(), spread=seconds)
        levels = " ".join(str(run.peak(seconds * sixth / 6)) for sixth in range(1, 7))
        title = "order service answers 503" if answers_503 else "order service is dead"
        run.report(title, f"prepared {levels}, {sum(map(int, gauge))} of {orders} orders wait for room")

    def check_books(self):
        taken = {role: Counter() for role in TABLES}
        for payloads in self.committed.values():
            taken["order"][payloads["order"]["customer"]] += payloads["order"]["amount"]
            for line in payloads["inventory"].get("lines", [payloads["inventory"]]):
                taken["inventory"][line["sku"]] += line["quantity"]
        for role, table in TABLES.items():
            assert not [row for row, left in self.site.sql(role, f"TABLE {table}") if left != PLENTY - taken[role][row]]
        assert {entry.partition(":")[0] for entry in self.site.orders()} == set(self.committed)
        assert not any(self.site.sql(role, "TABLE concordat_alarm") for role in DATABASES)
        print(f"The books agree after {len(self.committed)} commits.", flush=True)


@in_own_network
def measure(folder, language):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with ReferenceInstallation(folder, inventory=language, replicas=1) as site:
        [(limit,)] = site.sql("order", "SHOW max_prepared_transactions")
        print(f"\nRound trip {ROUND_TRIP_MS} ms, sync 3 ms, max_prepared_transactions {limit}", flush=True)
        bench, rates = Bench(site), {}
        Run(bench, PROTOCOLS[0]).play(32, SECONDS / 4)  # The services open their connections.
        for protocol in PROTOCOLS:
            for workload in (shop, transfers, *([carts] if language == "cpp" else [])):
                bench.deadlocks(protocol, workload)
            rates[protocol] = {clients: bench.rate(protocol, clients) for clients in (1, 32, 128)}
            bench.rate(protocol, 1000, ("the best other rate", max(rates[protocol].values())))
        for protocol, answers_503 in itertools.product(PROTOCOLS, (False, True)):
            bench.outage(protocol, answers_503)
        run = Run(bench, PROTOCOLS[0]).play_under_two_leaders(1000, SECONDS / 4)
        run.report("clients: 1000, new leader", f"peak {run.peak(SECONDS / 4)} prepared before the change")
        bench.turn_setting_off()
        Run(bench, PROTOCOLS[0]).play(32, 0)  # The leader opens its connections.
        for protocol, clients in itertools.product(PROTOCOLS, (1, 32)):
            bench.rate(protocol, clients, ("the rate with the setting", rates[protocol][clients]))
        if language == "cpp":  # The control comes last, because a conflict makes the leader prepare in order.
            bench.deadlocks(PROTOCOLS[0], shop)
        bench.check_books()


@pytest.mark.parametrize("language", ["cpp", "go"])
def test_the_books_agree_after_all_measurements(language, tmp_path):
    if language != "cpp":
        Language(language).install()
    measure(tmp_path, language)
