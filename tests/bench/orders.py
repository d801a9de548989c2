"""How many orders a second the example services place, beside what their databases do alone with the same statements.

    build/venv/bin/python tests/bench/orders.py [--clients 1 8 32 128] [--protocols 2pc 3pc saga pivot] [--seconds 8] [--rounds 3]
        [--goods plenty|scarce|hot] [--sync-ms 0]
        [--to-leader] [--by-hand | --reads | --waits | --before BUILD | --pooled | --production | --round-trips] [--peer-url http://127.0.0.1:9000/orders]

One node, the order service, the inventory service and one PostgreSQL with both databases share this machine. Each order is a
`POST /orders` with an Idempotency-Key, as a customer sends it. --to-leader submits its two branches straight to the leader
instead, and asks for no result.
A `saga` has two steps with undos. With `pivot`, the order is a held step and the goods are the pivot. Both go to `saga_orders`,
whose handler only queues statements. With --goods scarce, a fifth of the articles is sold out. With hot, all orders take one article.
The ceiling sends the business statements of an order, PREPARE TRANSACTION and COMMIT PREPARED straight to the databases. Both run
in turns; the round with the median share counts. publish.py lists the programs to build.
--by-hand compares with two services that use prepared transactions without a coordinator.
--reads compares a read by Service::query() with one by libpq.
--waits compares the default wait of a submission to the leader with "wait_for": "decision", in turns.
--before compares with the node and the services of another build directory, in turns.
--production uses the settings of `concordat init`: three nodes, TLS and tokens.
--round-trips counts PostgreSQL's answers for each order. It needs perf, and the right to trace.
--peer-url names another coordinator's service that runs already, with databases of its own. It gets each order as a POST, in turns.
"""

from __future__ import annotations

import argparse
import json
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from statistics import median

from load_generator_runs import SOURCE, compared, machine, programs_of  # also finds the harness
from pgbouncer import PgBouncer
from postgres import PostgresCluster
from shop import Shop
from stack import Cluster, Program, free_ports, program, wait_until

sys.path.append(str(SOURCE / "tests" / "integration" / "orders"))

from running_site import Site

ROWS = 10_000  # accounts and articles, taken in turn: an order hardly ever waits for another one
ORDER = '{"customer":"customer-{row}","sku":"sku-{row}","quantity":1,"amount":1}'
GOODS = '{"sku":"sku-{row}","quantity":1}'
PROCESSES = ("PostgreSQL", "leader", "order", "inventory")
LIMITS = {"max_connections": 400, "max_prepared_transactions": 400}
ORDER_TABLES = ("customer_order", "concordat_outbox")
SAGAS = ("saga", "pivot")


def figures_of(name: str, *arguments: object, may_refuse: bool = False) -> dict:
    done = subprocess.run([program(name), *map(str, arguments)], stdout=subprocess.PIPE, text=True, check=False)
    is_expected = may_refuse and done.returncode == 1 and list(json.loads(done.stdout)["errors"]) == ["status 409"]
    if done.returncode and not is_expected:
        raise SystemExit(f"{name} failed with code {done.returncode}:\n{done.stdout}")
    return json.loads(done.stdout)


@dataclass
class Bench:
    postgres: PostgresCluster
    leader: Callable[[], Program]
    services: Sequence[Program]
    seconds: float
    warm_up: float = 2
    orders_url: str = ""  # of the order service
    sagas: Program | None = None  # takes the order service's place for SAGAS
    sagas_url: str = ""
    goods: str = "plenty"
    trust: Sequence[object] = ()  # the load generator's options for the CA
    token: Sequence[object] = ()  # and those for the token

    def fill(self) -> None:
        for database, table, name in ((Shop.ORDERS, "customer_balance", "customer"), (Shop.INVENTORY, "stock", "sku")):
            self.postgres.execute(
                database, f"INSERT INTO {table} SELECT '{name}-' || n, 1000000000 FROM generate_series(0, {ROWS - 1}) n")
        if self.goods == "scarce":
            self.postgres.execute(Shop.INVENTORY, "UPDATE stock SET quantity = 0 WHERE right(sku, 1) IN ('0', '5')")

    def wait_until_settled(self) -> None:
        wait_until(lambda: not self.postgres.prepared_transactions(), "no prepared transaction is left")

    def empty(self) -> None:
        """Removes the orders of earlier runs. The records of branches stay, because the nodes take a missing one for a lost commit."""
        self.wait_until_settled()
        for database in (Shop.ORDERS, Shop.INVENTORY):
            for table, in self.postgres.execute(database, "SELECT tablename FROM pg_tables"):
                if table in ORDER_TABLES:
                    self.postgres.execute(database, f"TRUNCATE {table} CASCADE")
        self.postgres.execute("postgres", "CHECKPOINT")

    def alone(self, clients: int, protocol: str = "2pc") -> dict:
        self.empty()
        return figures_of("orders_ceiling", "--protocol", protocol, "--clients", clients, "--seconds", self.seconds, "--rows", ROWS,
                          "--warm-up", self.warm_up, "--pid", self.postgres.pid(), "--orders", self.postgres.url(Shop.ORDERS),
                          "--inventory", self.postgres.url(Shop.INVENTORY))

    def load(self, clients: int, url: str, *options: object) -> dict:
        self.empty()
        services = [self.sagas, *self.services[1:]] if self.sagas and url == self.sagas_url else self.services
        processes = [self.postgres.pid(), self.leader().pid, *(service.pid for service in services)]
        return figures_of("concordat_load", "--clients", clients, "--seconds", self.seconds, "--rows", ROWS,
                          "--warm-up", self.warm_up, "--url", url, "--json", "-", *options,
                          *(word for process in processes for word in ("--pid", process)), may_refuse=self.goods == "scarce")

    def orders(self, clients: int, protocol: str) -> dict:
        """Submits their transactions straight to the leader, and asks for no result."""
        return self.load(clients, self.leader().url, "--protocol", protocol, *self.trust, *self.token,
                         "--branch", f"{Shop.ORDER_PARTICIPANT}={ORDER}", "--branch", f"{Shop.INVENTORY_PARTICIPANT}={GOODS}")

    def posts(self, clients: int, protocol: str, url: str = "") -> dict:
        """Sends them as customers do, by default to the order service."""
        body = ORDER.replace("{", f'{{"protocol":"{protocol}",', 1)
        if self.goods == "hot":
            body = body.replace("sku-{row}", "sku-0")
        if protocol in SAGAS:
            return self.load(clients, self.sagas_url, "--request", body)
        return self.load(clients, url or f"{self.orders_url}/orders", "--request", body, "--idempotency-key", *self.trust)

    @contextmanager
    def services_by_hand(self) -> Iterator[str]:
        """Starts the two services of orders_by_hand on the shop's databases, and gives the URL for orders."""
        ports = dict(zip((Shop.INVENTORY, Shop.ORDERS), free_ports(2), strict=True))
        with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
            for database, port in ports.items():
                command = [program("orders_by_hand"), "--port", port, "--database", self.postgres.url(database)]
                command += ["--inventory", f"http://127.0.0.1:{ports[Shop.INVENTORY]}"] * (database == Shop.ORDERS)
                service = Program(database, command, Path(folder) / f"{database}.log")
                stack.callback(service.kill)
                service.start()
                service.wait_for_url(f"http://127.0.0.1:{port}/")
            yield f"http://127.0.0.1:{ports[Shop.ORDERS]}/orders"

    def beside_services_by_hand(self, clients: int, rounds: int) -> list[tuple[dict, dict]]:
        """Returns the figures of Concordat and of the services by hand, a pair for each round."""
        with self.services_by_hand() as url:
            return [(self.posts(clients, "2pc"), self.posts(clients, "2pc", url)) for _ in range(rounds)]

    def beside_decision(self, clients: int, protocol: str, rounds: int) -> str:
        """Compares orders that wait for both commits, as they do by default, with orders that return at the decision."""
        branches = [{"participant": Shop.ORDER_PARTICIPANT, "payload": json.loads(ORDER)},
                    {"participant": Shop.INVENTORY_PARTICIPANT, "payload": json.loads(GOODS)}]
        early = json.dumps({"protocol": protocol, "branches": branches, "wait_for": "decision"})
        pairs = [(self.orders(clients, protocol), self.load(clients, self.leader().url, "--transaction", early))
                 for _ in range(rounds)]
        rates = compared([(one["per_second"], other["per_second"]) for one, other in pairs], "decision")
        usual, decision = (median(run["latency_ms"]["p50"] for run in runs) for runs in zip(*pairs, strict=True))
        return f"{clients} clients, {protocol}: {rates}; p50 {usual:.1f} ms, decision {decision:.1f} ms"

    def round_trips(self, send: Send, clients: int, protocol: str) -> float:
        send(self, clients, protocol)  # opens the connections
        sessions = self.postgres.execute("postgres", "SELECT pid FROM pg_stat_activity WHERE backend_type = 'client backend'")
        counting = ["perf", "stat", "-x,", "-e", "syscalls:sys_enter_sendto", "-p", ",".join(str(pid) for pid, in sessions)]
        with subprocess.Popen(counting, stderr=subprocess.PIPE, text=True) as perf:
            committed = send(replace(self, warm_up=0), clients, protocol)["committed"]
            perf.send_signal(signal.SIGINT)
            return int(perf.communicate()[1].strip().partition(",")[0]) / committed

    def reads(self, rounds: int) -> list[tuple[float, float]]:
        """Returns the rates of query() and of libpq, a pair for each round."""
        return list(map(tuple, figures_of("reads_bench", self.postgres.url(Shop.INVENTORY), ROWS, self.seconds, rounds)))

    def peer(self, clients: int, url: str) -> str:
        figures = figures_of("concordat_load", "--clients", clients, "--seconds", self.seconds, "--rows", ROWS,
                             "--url", url, "--json", "-", "--request", ORDER)
        return f"{clients:>7} {'peer':>8} {figures['per_second']:>8.0f} {'':>12} {figures['latency_ms']['p50']:>7.1f} {'':>6} {figures['latency_ms']['p99']:>7.1f}"

    def median_round(self, send: Send, clients: int, protocol: str, rounds: int) -> tuple[dict, dict]:
        """Returns the figures of the databases alone and of the orders, from the round with the median share."""
        pairs = [(self.alone(clients, protocol), send(self, clients, protocol)) for _ in range(rounds)]
        return sorted(pairs, key=lambda pair: pair[1]["per_second"] / pair[0]["per_second"])[rounds // 2]

    def row(self, send: Send, clients: int, protocol: str, rounds: int) -> str:
        alone, orders = self.median_round(send, clients, protocol, rounds)
        cost = orders["cpu_ms_per_transaction"]
        return (f"{clients:>7} {protocol:>8} {orders['per_second']:>8.0f} {alone['per_second']:>6.0f} "
                f"{orders['per_second'] / alone['per_second']:>5.0%} "
                f"{orders['latency_ms']['p50']:>7.1f} {alone['latency_ms']['p50']:>6.1f} {orders['latency_ms']['p99']:>7.1f} "
                + " ".join(f"{value:>{len(name)}.2f}" for name, value in zip(PROCESSES, cost, strict=True))
                + f" {alone['cpu_ms_per_transaction'][0]:>6.2f} {cost[0] / alone['cpu_ms_per_transaction'][0]:>5.1f}")


Send = Callable[[Bench, int, str], dict]  # Bench.posts or Bench.orders


@contextmanager
def started(seconds: float, build: Path | None = None, is_pooled: bool = False, *,
            with_sagas: bool = False, goods: str = "plenty", sync_ms: int = 0) -> Iterator[Bench]:
    slow = {"commit_delay": 1000 * sync_ms, "commit_siblings": 0}
    with tempfile.TemporaryDirectory() as folder, PostgresCluster(**LIMITS, settings=slow) as postgres, ExitStack() as stack:
        with programs_of(build):
            cluster = Cluster(1, Path(folder))
            shop = Shop(cluster, postgres, Path(folder), in_a_hurry=False)
        if is_pooled:
            shop.go_through(stack.enter_context(PgBouncer(postgres, "transaction", size=20)))
        with cluster, closing(shop):
            cluster.start()
            shop.start()
            bench = Bench(postgres, cluster.wait_for_leader, shop.services, seconds, orders_url=shop.orders_url, goods=goods)
            bench.fill()
            if with_sagas:
                address = f"127.0.0.1:{free_ports(1)[0]}"
                with programs_of(build):
                    command = [program("saga_orders"), "--listen", address, *shop.orders.command[3:]]
                bench.sagas = Program("saga_orders", command, Path(folder) / "saga_orders.log")
                bench.sagas_url = f"http://{address}/orders"
                stack.callback(bench.sagas.kill)
                bench.sagas.start()
                bench.sagas.wait_for_url(f"http://{address}/readyz")
            yield bench


@contextmanager
def started_for_production(seconds: float) -> Iterator[Bench]:
    with tempfile.TemporaryDirectory() as folder, PostgresCluster(**LIMITS) as postgres, ExitStack() as stack:
        site = Site(stack, Path(folder), postgres=postgres)
        client = site.files / "services" / "order"
        bench = Bench(postgres, site.leader, [site.order, site.inventory], seconds, orders_url=site.order.url,
                      trust=("--ca", client / "ca.crt"), token=("--token-file", client / "token"))
        bench.fill()
        yield bench


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--clients", type=int, nargs="+", default=[1, 8, 32, 128])
    parser.add_argument("--protocols", nargs="+", choices=["2pc", "3pc", *SAGAS], default=["2pc", "3pc"])
    parser.add_argument("--goods", choices=["plenty", "scarce", "hot"], default="plenty")
    parser.add_argument("--sync-ms", type=int, default=0, help="PostgreSQL waits so long before each sync of its log")
    parser.add_argument("--seconds", type=float, default=8, help="measured window of each run")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--peer-url", help="another coordinator's service, for comparison")
    parser.add_argument("--to-leader", action="store_true", help="submit the transactions straight to the leader")
    set_up = parser.add_mutually_exclusive_group()
    set_up.add_argument("--by-hand", action="store_true", help="compare with two services without a coordinator")
    set_up.add_argument("--reads", action="store_true", help="compare query() with libpq")
    set_up.add_argument("--round-trips", action="store_true", help="count the round trips to PostgreSQL")
    set_up.add_argument("--waits", action="store_true", help="compare the default wait with that for the decision")
    set_up.add_argument("--production", action="store_true", help="three nodes, TLS and tokens")
    set_up.add_argument("--before", type=Path, metavar="BUILD", help="another build directory, for comparison")
    set_up.add_argument("--pooled", action="store_true", help="compare with services behind a transaction pool")
    chosen = parser.parse_args()
    loads = [(clients, protocol) for protocol in chosen.protocols for clients in chosen.clients]
    print(f"machine: {machine()}", flush=True)
    with_sagas = any(protocol in SAGAS for protocol in chosen.protocols)
    if (with_sagas or chosen.goods != "plenty" or chosen.sync_ms) and (chosen.production or chosen.to_leader or chosen.waits):
        parser.error("sagas, --goods and --sync-ms do not go with --production, --to-leader or --waits")
    start = partial(started, with_sagas=with_sagas, goods=chosen.goods, sync_ms=chosen.sync_ms)
    send = Bench.orders if chosen.to_leader else Bench.posts
    with (started_for_production if chosen.production else start)(chosen.seconds) as bench:
        if chosen.reads:
            print(f"query(): {compared(bench.reads(chosen.rounds), 'libpq')}")
            return
        if chosen.round_trips:
            for load in loads:
                print(f"{load[0]} clients, {load[1]}: {bench.round_trips(send, *load):.1f} round trips", flush=True)
            return
        if chosen.waits:
            for load in loads:
                print(bench.beside_decision(*load, chosen.rounds), flush=True)
            return
        if chosen.by_hand:
            for clients in chosen.clients:
                pairs = [(one["per_second"], other["per_second"]) for one, other in bench.beside_services_by_hand(clients, chosen.rounds)]
                print(f"{clients} clients: {compared(pairs, 'by hand')}", flush=True)
            return
        if chosen.before or chosen.pooled:
            with start(chosen.seconds, chosen.before, chosen.pooled) as before:
                for load in loads:
                    pairs = [(send(bench, *load)["per_second"], send(before, *load)["per_second"]) for _ in range(chosen.rounds)]
                    print(f"{load[0]} clients, {load[1]}: {compared(pairs, 'pooled') if chosen.pooled else compared(pairs)}", flush=True)
            return
        print("                  orders a second       p50 in ms       p99  processor time of an order in ms\n"
              f"clients protocol  placed  alone share  placed  alone   in ms {' '.join(PROCESSES)}  alone times", flush=True)
        for clients, protocol in loads:
            print(bench.row(send, clients, protocol, chosen.rounds), flush=True)
            if chosen.peer_url:
                print(bench.peer(clients, chosen.peer_url), flush=True)


if __name__ == "__main__":
    main()
