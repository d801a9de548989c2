"""Measures the figures of docs/performance.md, of the page on hot rows and of the README, and writes them there.

    build/venv/bin/python tests/bench/publish.py [--only orders sagas] [--seconds 1] [--rounds 3] [--events 500000]

It takes about twenty minutes. Build the programs first: see README.md.
"""

import argparse
import os
import platform
import re
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from itertools import product
from pathlib import Path
from statistics import median

HERE = Path(__file__).resolve().parent
sys.path += [str(HERE / "languages"), str(HERE.parent / "house")]

import cuts
import distances
import load_generator_runs as coordinator
import orders
import run as languages
import sale
import tpcc_runs
from kafka import VERSION as KAFKA_VERSION
from language import Language
from postgres import PostgresCluster
from relay import run as relay
from stack import program
from test_manual import mark

PROGRAMS = (
    *("concordatd", "concordat", "concordat-relay", "order-service", "inventory-service", "kafka_probe"),
    *("concordat_load", "concordat_http_ceiling", "orders_ceiling", "relay_ceiling"),
    *("tpcc_service", "tpcc_terminals", "shipping-consumer", "delay_line", "slow_syncs.so"),
    *("orders_by_hand", "reads_bench", "reserving_inventory"),
)
README, TRANSLATION = "README.md", "docs/zh/README.md"
PAGES = (README, TRANSLATION, "docs/performance.md", "docs/guides/hot-rows.md")
MEASURED = re.compile(r"(<!-- measured: (\w+) -->).*?(<!-- end -->)", re.DOTALL)
PROTOCOLS = {"2pc": "two-phase", "3pc": "three-phase"}
RECEIVERS = {"`POST /orders`": orders.Bench.posts, "the leader": orders.Bench.orders}
SHAPES = {
    "2pc": "2PC",
    "lock": "2PC with a lock",
    "reservation": "a reservation",
    "pivot": "a pivot",
    "pivot with slots": f"a pivot with {sale.SLOTS} slots",
}
CLIENTS = 32  # of services with a database
WARM_UP_SECONDS = 0.5
PAIRS = 5  # of the two leading measurements

SUMMARY = """\
Three nodes, two C++ services and PostgreSQL share {cores} cores of {processor} ([measurements](docs/performance.md)).
Each percentage is of the throughput that the same SQL reaches with prepared transactions by hand,
without services, a coordinator or a log.

- A simplified mix of TPC-C's New-Order and Payment reaches {tpcc_rate} requests a second, or {tpcc_share}.
  It is not comparable with published TPC-C results.
- The example shop reaches {zone_rate} orders a second, or {zone_share}, with TLS, a standby, round trips of 1.5 ms
  and disk syncs of 3 ms. A single order then takes {zone_latency} ms.
- With those delays, one popular article sells {sale_2pc} times a second with 2PC,
  and {sale_pivot} times [as the pivot of a saga](docs/guides/hot-rows.md)."""

CHINESE = """\
三个节点、两个 C++ 服务和 PostgreSQL 共用 {processor} 的 {cores} 个核（[测量结果](../performance.md)）。
各百分比的基准是手工使用预备事务执行相同 SQL 的吞吐量，不经过服务、协调器和日志。

- 简化的 TPC-C 混合负载（New-Order 和 Payment）每秒处理 {tpcc_rate} 个请求，为基准的 {tpcc_share}。
  该数字不可与公开的 TPC-C 结果相比较。
- 使用 TLS 和备库、机器间往返 1.5 ms、磁盘同步 3 ms 时，示例商店每秒处理 {zone_rate} 笔订单，为基准的 {zone_share}。
  此时单笔订单耗时 {zone_latency} ms。
- 在上述延迟下，一件热门商品使用 2PC 每秒可售出 {sale_2pc} 次，
  [作为 saga 的枢轴步骤](../guides/hot-rows.md)每秒可售出 {sale_pivot} 次。"""

Figures = languages.Figures
Row = dict[str, object]  # the cell under each heading
Texts = dict[str, str]  # the text for each name that a page or a summary uses


def table(rows: list[Row]) -> str:
    headings, *lines = (f"| {' | '.join(map(str, cells))} |" for cells in (rows[0], *(row.values() for row in rows)))
    return "\n".join([headings, "|---" * len(rows[0]) + "|", *lines])


def rate(load: Figures) -> str:
    return f"{load['per_second']:,.0f}"


def latencies(load: Figures) -> Row:
    return {f"{name}, ms": f"{load['latency_ms'][name]:.1f}" for name in ("p50", "p99")}


def costs_of_leader(load: Figures) -> Row:
    return {
        "leader's CPU ms/transaction": f"{load['cpu_ms_per_transaction'][0]:.2f}",
        "fsyncs/transaction": f"{load['fsyncs_per_transaction'][0]:.2f}",
    }


def compared(load: Figures, base: Figures, title: str) -> Row:
    database_time = load["cpu_ms_per_transaction"][0] / base["cpu_ms_per_transaction"][0]
    return {
        title: rate(base),
        "relative rate": f"{load['per_second'] / base['per_second']:.0%}",
        **latencies(load),
        f"PostgreSQL's CPU time, relative to {title}": f"{database_time:.1f}",
    }


def describe_machine(_: argparse.Namespace, __: Path) -> Texts:
    with PostgresCluster() as postgres:
        version = postgres.execute("postgres", "SHOW server_version")[0][0].split()[0]
    system = platform.freedesktop_os_release()["PRETTY_NAME"]
    return {
        "machine": f"The machine has {coordinator.machine()},\n"
        f"{system}, with PostgreSQL {version} and Kafka {KAFKA_VERSION}.",
        "cores": str(os.cpu_count()),
        "processor": coordinator.processor(),
    }


def measure_tpcc(chosen: argparse.Namespace, _: Path) -> Texts:
    titles = {
        "2pc": "two-phase commit",
        "by-hand": "prepared transactions by hand",
        "saga": "a held step and a pivot",
        "single": "one database",
    }
    rows: list[Row] = []
    with tpcc_runs.Wholesaler() as shop:
        shop.start()
        for only_orders in (False, True):
            rounds = [{way: shop.measure(way, 2 * chosen.seconds, only_orders) for way in titles} for _ in range(PAIRS)]
            for way in ("2pc", "saga", "by-hand", "single"):
                share = median(one[way]["per_second"] / one["by-hand"]["per_second"] for one in rounds)
                load = sorted((one[way] for one in rounds), key=lambda one: one["per_second"])[PAIRS // 2]
                names = {"load": "New-Order" if only_orders else "mix", "New-Order uses": titles[way]}
                rows.append({**names, "requests/s": rate(load), "relative rate": f"{share:.0%}", **latencies(load)})
        assert shop.violations() == []
    return {"tpcc": table(rows), "tpcc_rate": str(rows[0]["requests/s"]), "tpcc_share": str(rows[0]["relative rate"])}


def measure_distances(chosen: argparse.Namespace, folder: Path) -> Texts:
    cases = [(place, load) for place in ("zones", "regions") for load in ("alone", "hot")]
    runs = distances.measure(folder, [*cases, ("zones", "full"), ("tenfold", "full")], 6 * chosen.seconds, PAIRS)

    def delays(place: str) -> Row:
        return dict(zip(("round trip, ms", "sync, ms"), distances.PLACES[place], strict=True))

    waits = [
        {"machines in different": place}
        | delays(place)
        | {"one client's order, ms": f"{runs[place, 'alone']['latency_ms']['p50']:.0f}"}
        | {"orders/s on one hot row": rate(runs[place, "hot"])}
        for place in ("zones", "regions")
    ]
    loads = [
        delays(place)
        | {"orders/s": rate(run), "baseline": f"{run['baseline']:.0f}"}
        | {"relative rate": f"{run['per_second'] / run['baseline']:.0%}"}
        for (place, load), run in runs.items()
        if load == "full"
    ]
    return {
        "waits": table(waits),
        "delays": table(loads),
        "zone_rate": str(loads[0]["orders/s"]),
        "zone_share": str(loads[0]["relative rate"]),
        "zone_latency": str(waits[0]["one client's order, ms"]),
    }


def order_rows(bench: orders.Bench, clients: int, rounds: int) -> list[Row]:
    bench.warm_up = WARM_UP_SECONDS
    bench.posts(clients, "2pc")  # The services open their connections, and prepare their statements.
    rows = []
    for (receiver, send), (protocol, title) in product(RECEIVERS.items(), PROTOCOLS.items()):
        alone, load = bench.median_round(send, clients, protocol, rounds)
        names = {"sent to": receiver, "protocol": title, "clients": clients}
        rows.append({**names, "orders/s": rate(load), **compared(load, alone, "baseline")})
    return rows


def measure_production(chosen: argparse.Namespace, _: Path) -> Texts:
    with orders.started_for_production(2 * chosen.seconds) as bench:
        rows = order_rows(bench, CLIENTS, chosen.rounds)
    return {"production": table(rows)}


def measure_orders(chosen: argparse.Namespace, _: Path) -> Texts:
    with orders.started(2 * chosen.seconds) as bench:
        rows = order_rows(bench, CLIENTS, chosen.rounds)
        bench.seconds = chosen.seconds
        rows += order_rows(bench, 1, chosen.rounds)
    return {"orders": table(rows)}


def measure_by_hand(chosen: argparse.Namespace, _: Path) -> Texts:
    with orders.started(2 * chosen.seconds) as bench:
        bench.warm_up = WARM_UP_SECONDS
        pairs = bench.beside_services_by_hand(CLIENTS, 1 + PAIRS)[1:]  # In the first, they open their connections.
    load, base = sorted(pairs, key=lambda pair: pair[0]["per_second"] / pair[1]["per_second"])[PAIRS // 2]
    row = {"clients": CLIENTS, "orders/s": rate(load), **compared(load, base, "services by hand")}
    return {"by_hand": table([row])}


def measure_reads(chosen: argparse.Namespace, _: Path) -> Texts:
    with orders.started(chosen.seconds) as bench:
        reads, base = sorted(bench.reads(PAIRS), key=lambda pair: pair[0] / pair[1])[PAIRS // 2]
    row: Row = {"reads/s": f"{reads:,.0f}", "baseline": f"{base:,.0f}", "relative rate": f"{reads / base:.0%}"}
    return {"reads": table([row])}


def measure_throughput(chosen: argparse.Namespace, folder: Path) -> Texts:
    runs = coordinator.Runs(chosen.seconds, chosen.rounds, folder)
    for nodes in coordinator.NODES:
        runs.measure(nodes, "--warm-up", WARM_UP_SECONDS)
    rows = [
        {
            "nodes": row.nodes,
            "clients": row.clients,
            "batches": "yes" if row.batch else "no",
            "transactions/s": rate(row.load),
            "relative rate": f"{row.ratio:.0%}",
            **latencies(row.load),
            **costs_of_leader(row.load),
        }
        for row in runs.rows
    ]
    return {"throughput": table(rows)}


def measure_sagas(chosen: argparse.Namespace, folder: Path) -> Texts:
    runs, rows = coordinator.Runs(chosen.seconds, chosen.rounds, folder), []
    options = (*coordinator.PLAIN_SAGA, "--warm-up", WARM_UP_SECONDS)
    for nodes, clients in ((1, 1), (1, 64), (3, 1), (3, 64)):
        loads = [runs.load(nodes, clients, False, *options) for _ in range(chosen.rounds)]
        load = sorted(loads, key=lambda one: one["per_second"])[len(loads) // 2]
        rows.append(
            {"nodes": nodes, "clients": clients, "sagas/s": rate(load)} | latencies(load) | costs_of_leader(load)
        )
    return {"sagas": table(rows)}


def measure_libraries(chosen: argparse.Namespace, folder: Path) -> Texts:
    with languages.server_of("postgresql") as server, ExitStack() as stack:
        bench = languages.Bench("postgresql", server, "submitted", folder, stack)
        loads = {name: bench.library(name, has_batches=True) for name in languages.TITLES}
        for name, load in loads.items():
            load(CLIENTS, languages.WARM_UP_SECONDS.get(name, 1.5))
        count = 2 * chosen.rounds + 1  # These shares vary more, because their two runs lie further apart.
        rounds = [{name: load(CLIENTS, chosen.seconds) for name, load in loads.items()} for _ in range(count)]

    def row(name: str) -> Row:
        middle = sorted(rounds, key=lambda one: one[name]["per_second"] / one["cpp"]["per_second"])[count // 2]
        cells = {"library": languages.TITLES[name], "clients": CLIENTS, "transactions/s": rate(middle[name])}
        return cells | compared(middle[name], middle["cpp"], "C++")

    return {"libraries": table([row(name) for name in loads if name != "cpp"])}


def measure_sale(chosen: argparse.Namespace, folder: Path) -> Texts:
    runs = sale.measure(folder, 3 * chosen.seconds, chosen.rounds)
    rows: list[Row] = [
        {
            "shape of the sale's orders": title,
            "sale, orders/s": f"{runs[shape]['sale']:.0f}",
            "of a bare `UPDATE`": f"{runs[shape]['share']:.0%}",
            "other goods, orders/s": f"{runs[shape]['others']:.0f}",
        }
        for shape, title in SHAPES.items()
    ]
    bare = runs["bare"]
    limits = f"A bare `UPDATE` of one row commits {bare['sale']:.0f} times a second.\n"
    limits += f"Without a sale, the other goods reach {bare['others']:.0f} orders a second."
    rates = {f"sale_{shape}": f"{runs[shape]['sale']:.0f}" for shape in ("2pc", "pivot")}
    return {"sale": f"{table(rows)}\n\n{limits}", **rates}


def measure_cuts(chosen: argparse.Namespace, _: Path) -> Texts:
    with orders.started(2 * chosen.seconds) as bench:
        bench.warm_up = 1
        holds, costs, tails = cuts.measure(bench, CLIENTS, chosen.rounds)
    row = {
        "clients": CLIENTS,
        "median pause, ms": f"{median(holds):.0f}",
        "longest pause, ms": f"{max(holds):.0f}",
        "an order's p99 without snapshots, ms": f"{median(tails):.0f}",
        "relative rate of orders": f"{1 - median(costs):.0%}",
    }
    return {"cuts": table([row])}


def measure_relay(chosen: argparse.Namespace, folder: Path) -> Texts:
    size = argparse.Namespace(rows=chosen.events, seconds=max(1, round(5 * chosen.seconds)))
    with PostgresCluster(settings=relay.POSTGRES_SETTINGS) as postgres, relay.real_kafka() as kafka:
        bench = relay.Bench(postgres, folder, size)
        relay.measure_latency(bench, kafka)  # This comes first, because it warms the broker up.
        bench.fill(chosen.events)
        alone = relay.ceiling("database", bench.url)
        bench.fill(chosen.events)
        published, memory = relay.drain(bench, kafka.bootstrap, chosen.events)
    backlog = {
        "events of 200 bytes": f"{chosen.events:,}",
        "events/s": f"{published:,.0f}",
        "baseline": f"{alone:,.0f}",
        "relative rate": f"{published / alone:.0%}",
        "relay's memory, MiB": f"{memory:.0f}",
    }
    noted = bench.figures["latency"]
    steady = [
        {"events/s": f"{noted[f'reached at {events}']['value']:,.0f}"}
        | {f"{name}, ms": f"{noted[f'{name} ms at {events}']['value']:.1f}" for name in ("p50", "p99")}
        for events in relay.LATENCY_TARGETS_MS
    ]
    return {"backlog": table([backlog]), "latency": table(steady)}


PARTS: dict[str, Callable[[argparse.Namespace, Path], Texts]] = {
    "machine": describe_machine,
    "distances": measure_distances,
    "tpcc": measure_tpcc,
    "production": measure_production,
    "orders": measure_orders,
    "by_hand": measure_by_hand,
    "reads": measure_reads,
    "throughput": measure_throughput,
    "sagas": measure_sagas,
    "libraries": measure_libraries,
    "sale": measure_sale,
    "cuts": measure_cuts,
    "relay": measure_relay,
}


def write_pages(measured: Texts) -> None:
    """The translation gets the README's new digest only if it was up to date before."""
    texts = measured | {"summary": SUMMARY.format_map(measured), "chinese": CHINESE.format_map(measured)}

    def filled(block: re.Match[str]) -> str:
        return f"{block[1]}\n\n{texts[block[2]]}\n\n{block[3]}"

    old = {path: (coordinator.SOURCE / path).read_text(encoding="utf-8") for path in PAGES}
    new = {path: MEASURED.sub(filled, page) for path, page in old.items()}
    new[TRANSLATION] = new[TRANSLATION].replace(mark(README, old[README]), mark(README, new[README]))
    for path, page in new.items():
        (coordinator.SOURCE / path).write_text(page, encoding="utf-8")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", nargs="+", choices=list(PARTS), help="print these parts, and change no page")
    parser.add_argument("--seconds", type=float, default=1, help="the shortest measured window; others are multiples")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--events", type=int, default=500_000, help="the relay's backlog")
    chosen = parser.parse_args()
    if not chosen.only:  # A missing program should not end the run after several minutes.
        for name in PROGRAMS:
            program(name)
        for name in languages.TITLES.keys() - {"cpp"}:
            Language(name).install()
    measured: Texts = {}
    for name in chosen.only or PARTS:
        began = time.monotonic()
        with tempfile.TemporaryDirectory() as folder:
            texts = PARTS[name](chosen, Path(folder))
        tables = (text for text in texts.values() if "\n" in text)
        print(f"{name}, after {time.monotonic() - began:.0f} s:", *tables, "", sep="\n\n", flush=True)
        measured |= texts
    if not chosen.only:
        write_pages(measured)


if __name__ == "__main__":
    main()
