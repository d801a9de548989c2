"""Measures every figure of docs/performance.md and of the README's "Speed", and writes them into the pages.

    build/venv/bin/python tests/bench/publish.py [--only orders sagas] [--seconds 1] [--rounds 3] [--events 500000]

It takes about eight minutes. Build the programs first: see README.md.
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
from pathlib import Path
from statistics import median

HERE = Path(__file__).resolve().parent
sys.path += [str(HERE / "languages"), str(HERE.parent / "house")]

import cuts
import hot_rows
import load_generator_runs as coordinator
import orders
import run as languages
from kafka import VERSION as KAFKA_VERSION
from language import Language
from postgres import PostgresCluster
from relay import run as relay
from stack import program
from test_manual import mark

PROGRAMS = (
    *("concordatd", "concordat", "concordat-relay", "order-service", "inventory-service", "kafka_probe"),
    *("concordat_load", "concordat_http_ceiling", "orders_ceiling", "relay_ceiling"),
)
README, TRANSLATION = "README.md", "docs/zh/README.md"
PAGES = (README, TRANSLATION, "docs/performance.md", "docs/guides/locks.md")
MEASURED = re.compile(r"(<!-- measured: (\w+) -->).*?(<!-- end -->)", re.DOTALL)
PROTOCOLS = {"2pc": "two-phase", "3pc": "three-phase"}
CLIENTS = 32  # of services with a database
WARM_UP_SECONDS = 0.5

SUMMARY = """\
All processes share one machine with {cores} cores ([measurements](docs/performance.md)):

- With three nodes, TLS and tokens, two C++ services on PostgreSQL place {production_rate} orders a second. That is
  {production_share} of what their databases reach with prepared transactions and no coordinator.
  With one node and without TLS, that share is {orders_share}.
- If the services do no work, three nodes commit {transaction_rate} transactions a second for 64 clients, or
  {saga_rate} sagas that call two external HTTP APIs.
- A separate test runs the same inventory service in each language.
  In Go it reaches {go} of the C++ version's rate, in Java {java}, in TypeScript {typescript},
  and in Python {python}.
- From a backlog, the relay publishes {event_rate} events a second from PostgreSQL to Kafka."""

CHINESE = """\
所有进程运行在同一台 {cores} 核机器上（[测量结果](../performance.md)）：

- 使用三个节点、TLS 和令牌时，两个使用 PostgreSQL 的 C++ 服务每秒完成 {production_rate} 笔订单，\
为数据库仅使用预备事务、不经协调器时的 {production_share}。使用单个节点且不启用 TLS 时为 {orders_share}。
- 参与者不做任何工作时，三个节点每秒为 64 个客户端提交 {transaction_rate} 个事务，\
或完成 {saga_rate} 个调用两个外部 HTTP API 的 Saga。
- 另一项测试用各语言运行同一个库存服务。
  与 C++ 服务相比，Go 服务的吞吐量为其 {go}，Java 为 {java}，TypeScript 为 {typescript}，Python 为 {python}。
- 处理积压时，中继（relay）每秒从 PostgreSQL 向 Kafka 发布 {event_rate} 个事件。"""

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
    }


def order_rows(bench: orders.Bench, clients: int, rounds: int) -> list[Row]:
    bench.warm_up = WARM_UP_SECONDS
    bench.orders(clients, "2pc")  # The services open their connections, and prepare their statements.
    rows = []
    for protocol, title in PROTOCOLS.items():
        alone, load = bench.median_round(clients, protocol, rounds)
        rows.append(
            {"protocol": title, "clients": clients, "orders/s": rate(load), **compared(load, alone, "baseline")}
        )
    return rows


def measure_production(chosen: argparse.Namespace, _: Path) -> Texts:
    with orders.started_for_production(2 * chosen.seconds) as bench:
        rows = order_rows(bench, CLIENTS, chosen.rounds)
    return {
        "production": table(rows),
        "production_rate": str(rows[0]["orders/s"]),
        "production_share": str(rows[0]["relative rate"]),
    }


def measure_orders(chosen: argparse.Namespace, _: Path) -> Texts:
    with orders.started(2 * chosen.seconds) as bench:
        rows = order_rows(bench, CLIENTS, chosen.rounds)
        bench.seconds = chosen.seconds
        rows += order_rows(bench, 1, chosen.rounds)
    return {"orders": table(rows), "orders_share": str(rows[0]["relative rate"])}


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
    (headline,) = (row.load for row in runs.rows if (row.nodes, row.clients, row.batch) == (3, 64, True))
    return {"throughput": table(rows), "transaction_rate": rate(headline)}


def measure_sagas(chosen: argparse.Namespace, folder: Path) -> Texts:
    runs, rows = coordinator.Runs(chosen.seconds, chosen.rounds, folder), []
    options = (*coordinator.PLAIN_SAGA, "--warm-up", WARM_UP_SECONDS)
    for nodes, clients in ((1, 1), (1, 64), (3, 1), (3, 64)):
        loads = [runs.load(nodes, clients, False, *options) for _ in range(chosen.rounds)]
        load = sorted(loads, key=lambda one: one["per_second"])[len(loads) // 2]
        rows.append(
            {"nodes": nodes, "clients": clients, "sagas/s": rate(load)} | latencies(load) | costs_of_leader(load)
        )
    return {"sagas": table(rows), "saga_rate": str(rows[-1]["sagas/s"])}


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

    rows = {name: row(name) for name in loads if name != "cpp"}
    return {"libraries": table(list(rows.values()))} | {
        name: str(cells["relative rate"]) for name, cells in rows.items()
    }


def measure_sale(chosen: argparse.Namespace, _: Path) -> Texts:
    with hot_rows.started("cpp", 2 * chosen.seconds) as shop:
        rates = shop.compare_sales(chosen.rounds)
    headings = (
        "lock taken by the sale's orders",
        f"sale, orders/s of {hot_rows.MANY} clients",
        f"other goods, orders/s of {hot_rows.FEW} clients",
    )
    rows = (["none", *rates[:2]], ["the article", *rates[2:]])
    return {"sale": table([dict(zip(headings, cells, strict=True)) for cells in rows])}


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
    return {"backlog": table([backlog]), "latency": table(steady), "event_rate": backlog["events/s"]}


PARTS: dict[str, Callable[[argparse.Namespace, Path], Texts]] = {
    "machine": describe_machine,
    "production": measure_production,
    "orders": measure_orders,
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
