"""Times each feature through each library, with small and large inputs, beside its bare SQL: see ../README.md.

build/venv/bin/python tests/bench/languages/wide.py [--languages go java] [--databases mysql] [--only saga events]
"""

import argparse
import json
import os
import subprocess
import tempfile
import time
import uuid
from collections.abc import Callable, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path
from statistics import median
from typing import Any

from run import HERE, STORES, TITLES, WARM_UP_SECONDS, Figures, figures_of, server_of

# isort: split
from dialects import DIALECTS
from language import Language
from load_generator_runs import machine
from replicas import replicas
from secret_files import node_settings
from stack import Cluster, program

ROWS, LINES, EVENTS = 400, 37, 1000
BARE = "bare SQL"
ONCE = {"call": "once", "owner": "wide", "name": "{branch}{row}", "key": "key", "fails": False}


@dataclass(frozen=True)
class Case:
    """A transaction has the two branches a and b. `bare` has the statements that one needs without Concordat."""

    title: str
    payload: dict[str, Any]
    bare: list[str]
    protocol: str = "2pc"  # or a route of the service, which then gets the payload as one request
    has_result: bool = False
    rows: int = ROWS  # how many numbers {row} takes, in turn

    def options(self, store: Any, node: str) -> list[str]:
        text = json.dumps(self.payload).replace('"{token}"', str(time.time_ns() // 1000))
        payloads = [text.replace("{branch}", letter) for letter in "ab"]
        name = store.participant + "-seats" * ("reserve" in self.payload)
        if self.protocol.startswith("/"):
            request = text.replace("{branch}", uuid.uuid4().hex).replace('"{row}"', "{row}")
            return ["--url", store.url + self.protocol, "--request", request]
        if self.has_result:
            branches = [{"participant": name, "payload": json.loads(one), "result": True} for one in payloads]
            return ["--url", node, "--transaction", json.dumps({"branches": branches})]
        return ["--url", node, "--protocol", self.protocol, *(f"--branch={name}={one}" for one in payloads)]

    def clients(self) -> int:
        """A short run would end within the first large transactions of many clients."""
        return 16 if len(json.dumps(self.payload)) < 500 else 3

    def prepares(self) -> bool:
        return self.protocol in ("2pc", "3pc") and "reserve" not in self.payload


def cases(kind: str) -> list[Case]:
    def cart(lines: int) -> list[str]:
        take = "UPDATE stock SET quantity = quantity - 1 WHERE sku = '{branch}{row}' AND line = "
        return [take + str(line) for line in range(lines)]

    def sql(statements: list[str]) -> list[list[Any]]:
        return [["sql", one] for one in statements]

    def events(count: int) -> Case:
        values = ", ".join(f"('order', 'key', '{number}')" for number in range(count))
        rows = f"SELECT 'order', 'key', int8send(generate_series(1, {count}))"
        insert = f"(topic, event_key, payload) VALUES {values}" if kind == "mysql" else f"(topic, key, payload) {rows}"
        action = ["publish-all", "order", "key", list(range(count))]
        return Case(f"events, {count:,} a branch", {"do": [action]}, [f"INSERT INTO concordat_outbox {insert}"])

    one, found = cart(1), []
    for title, work in (("1 line", one), (f"{LINES} lines", cart(LINES))):
        found += [Case(f"{way}, {title}", {"do": sql(work)}, work, way.lower()) for way in ("2PC", "3PC", "saga")]
        twice = ["BEGIN", *work, "COMMIT"] * 2
        found += [Case(f"reservation, {title}", {"reserve": sql(work), "confirm": sql(work)}, twice)]
    for size in (20, 12_000):
        found += [Case(f"result, {size:,} bytes", {"do": [*sql(one), ["echo", "r" * size]]}, one, has_result=True)]
    found += [Case(f"payload, {size} kB", {"do": sql(one), "note": "n" * 500 * size}, one) for size in (1, 250)]
    lock = ["SELECT pg_advisory_lock({row})", "SELECT pg_advisory_unlock({row})"]
    found += [Case("lock, once", ONCE, lock, "/locks", rows=10**9)] * (kind != "mysql")  # it needs no database
    note = ["INSERT INTO note VALUES ('{row}')"]
    fenced = [["fence", "{branch}{row}", "{token}"], *sql(note)]
    found += [Case("lock, fence with a new token", {"do": fenced}, one + note, rows=10**9)]
    record = {"topic": "{branch}", "partition": 0, "offset": "{row}", "time_ms": time.time_ns() // 10**6}
    found += [Case("consumer, once", record | {"headers": {"id": "{branch}{row}"}}, note, "/once", rows=10**9)]
    return sorted([*found, events(1), events(EVENTS)], key=lambda case: case.title.partition(",")[0])


def fill(database: Any) -> None:
    rows = (f"('{letter}{row}', {line}, 1000000000)" for letter in "ab" for row in range(ROWS) for line in range(LINES))
    database.sql("CREATE TABLE stock (sku varchar(20), line int, quantity bigint NOT NULL, PRIMARY KEY (sku, line))")
    database.sql(f"INSERT INTO stock VALUES {', '.join(rows)}")


def processor_ms(pid: int) -> float:
    """Of the process and its children, also those that have ended. It starts again if one ends meanwhile."""
    children = Path(f"/proc/{pid}/task/{pid}/children")
    while True:
        listed = children.read_text(encoding="ascii")
        with suppress(FileNotFoundError, ProcessLookupError):
            lines = [Path(f"/proc/{one}/stat").read_text() for one in (pid, *listed.split())]
            if listed == children.read_text(encoding="ascii"):
                ticks = sum(int(field) for line in lines for field in line.rpartition(")")[2].split()[11:15])
                return 1000 * ticks / os.sysconf("SC_CLK_TCK")


def bare_load(kind: str, server: Any, pid: int, folder: Path) -> Callable[[Case, float], Figures]:
    database = DIALECTS[kind](server, "bare")
    database.create()
    fill(database)
    subprocess.run(["go", "build", "-C", Language("go").folder, "-o", folder, HERE / "alone.go"], check=True)

    def load(case: Case, seconds: float) -> Figures:
        work = ["BEGIN", *case.bare, "COMMIT"] if case.protocol == "saga" and len(case.bare) > 1 else case.bare
        options = f"-database={database.url}", f"-rows={ROWS}", f"-clients={case.clients()}", f"-time={seconds}s"
        before = processor_ms(pid)
        figures = figures_of(folder / "alone", *options, f"-prepare={case.prepares()}", f"-work={'; '.join(work)}")
        return figures | {"cpu_ms_per_transaction": [(processor_ms(pid) - before) / figures["committed"]]}

    return load


def library_load(store: Any, node: str, pid: int) -> Callable[[Case, float], Figures]:
    fill(store.dialect)
    store.register(node)
    store.register(node, name=f"{store.participant}-seats")
    if store.kind != "mysql":
        store.post("/locks", call="open", owner="wide", coordinators=[node], ttl_ms=60_000)
        answer = store.post("/locks", **ONCE | {"name": store.participant})
        assert answer.member("result") == "ran", answer.text
    command = program("concordat_load"), "--warm-up", 0.3, "--json", "-", "--pid", pid, "--pid", store.service.pid

    def load(case: Case, seconds: float) -> Figures:
        options = "--seconds", seconds, "--clients", case.clients(), "--rows", case.rows
        return figures_of(*command, *options, *case.options(store, node))

    return load


def print_row(cells: Sequence[str]) -> None:
    print(f"| {' | '.join(cells)} |", flush=True)


def measure(kind: str, server: Any, chosen: argparse.Namespace, folder: Path, stack: ExitStack) -> None:
    pid = server.pid() if kind == "postgresql" else server.pid
    cluster = stack.enter_context(Cluster(1, folder, node_settings()))
    cluster.start()
    loads, everything = {BARE: bare_load(kind, server, pid, folder)}, cases(kind)
    for language in chosen.languages:
        (store,) = replicas(language, STORES[kind][language], "wide", 1, server, cluster.urls, folder)
        stack.callback(store.service.kill)
        loads[TITLES[language]] = library_load(store, cluster.urls[0], pid)
        loads[TITLES[language]](everything[0], WARM_UP_SECONDS.get(language, 1))
    print(f"\n{kind}: transactions a second, and the processor milliseconds of database and service for each")
    print_row(["", *loads])
    print_row(["---"] * (len(loads) + 1))
    for case in (one for one in everything if one.title.startswith(tuple(chosen.only))):
        names = [name for name in loads if (name, case.protocol) != ("C++", "/once")]  # its inbox reads Kafka itself
        rounds = [[loads[name](case, chosen.seconds) for name in names] for _ in range(chosen.rounds)]
        cells = dict.fromkeys(loads, "")
        for name, runs in zip(names, zip(*rounds, strict=True), strict=True):
            times = zip(*(one["cpu_ms_per_transaction"] for one in runs), strict=True)
            spent = " + ".join(f"{median(ms or 0 for ms in one):.2f}" for one in times)
            cells[name] = f"{median(one['per_second'] for one in runs):,.0f} ({spent})"
        print_row([case.title, *cells.values()])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    for name, choices in (("languages", list(TITLES)), ("databases", list(STORES))):
        parser.add_argument(f"--{name}", nargs="+", choices=choices, default=choices)
    parser.add_argument("--only", nargs="+", default=[""], help="the rows that begin with these words")
    parser.add_argument("--seconds", type=float, default=1, help="measured window of each run")
    parser.add_argument("--rounds", type=int, default=3)
    chosen = parser.parse_args()
    print(f"machine: {machine()}", flush=True)
    for kind in chosen.databases:
        with server_of(kind) as server, tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
            measure(kind, server, chosen, Path(folder), stack)


if __name__ == "__main__":
    main()
