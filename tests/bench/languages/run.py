"""Sends the same transactions through each library, in turns with the C++ SDK and the database alone: see ../README.md.

build/venv/bin/python tests/bench/languages/run.py [--languages go java] [--databases postgresql] [--ways submitted]
"""

import argparse
import json
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from statistics import median
from typing import Any

HERE = Path(__file__).resolve().parent
for part in ("harness", "scenes", "bench", "../scripts"):
    sys.path.insert(0, str(HERE.parents[1] / part))

from dialects import DIALECTS
from language import Language
from load_generator_runs import machine
from mysql_server import MysqlServer
from postgres import PostgresCluster
from replicas import create_template, replicas
from secret_files import node_settings
from stack import Cluster, Program, call, free_ports, program, register_participant, wait_until

ROWS = 10_000  # for each branch, taken in turn: a transaction hardly ever waits for another one
TITLES = {"cpp": "C++", "go": "Go", "java": "Java", "typescript": "TypeScript", "python": "Python"}
STORES = {
    "postgresql": {"cpp": "statements", "go": "pgx", "java": "jdbc", "typescript": "pg", "python": "asyncpg"},
    "mysql": {
        "cpp": "statements-mysql",
        "go": "sql-mysql",
        "java": "jdbc-mysql",
        "typescript": "mysql2-mysql",
        "python": "sqlalchemy-async-mysql",
    },
}
WARM_UP_SECONDS = {"java": 8, "typescript": 8}  # they compile while they run
ALONE = "database alone"
FLOOR = "-floor"  # follows the name of a language
WITH_UVLOOP = "python-uvloop"
UVLOOP_PACKAGES = ("uvloop==0.24.0", "httptools==0.9.0")

Figures = dict[str, Any]
Load = Callable[[int, float], Figures]  # takes the number of clients and the seconds


def figures_of(*command: object) -> Figures:
    done = subprocess.run([str(word) for word in command], capture_output=True, text=True, check=False)
    if done.returncode:
        raise SystemExit(f"{command[0]} failed with code {done.returncode}:\n{done.stdout}{done.stderr}")
    return dict(json.loads(done.stdout))


def update(letter: str) -> list[str]:
    """The action of a scene service that does the work of the inventory."""
    return ["sql", f"UPDATE stock SET quantity = quantity - 1 WHERE sku = '{letter}{{row}}' AND quantity >= 1"]


class Bench:
    """One database server and one way. Each language gets its own node, services and databases."""

    def __init__(self, kind: str, server: Any, way: str, folder: Path, stack: ExitStack) -> None:
        self.kind, self.server, self.way, self.folder, self.stack = kind, server, way, folder, stack
        self.server_pid = server.pid() if kind == "postgresql" else server.pid

    def fill(self, database: Any) -> None:
        rows = ", ".join(f"('{letter}{row}', 1000000000)" for letter in "ab" for row in range(ROWS))
        database.sql("CREATE TABLE stock (sku varchar(20) PRIMARY KEY, quantity bigint NOT NULL)")
        database.sql(f"INSERT INTO stock VALUES {rows}")

    def new_database(self, name: str) -> Any:
        database = DIALECTS[self.kind](self.server, f"{name}_{self.way}".replace("-", "_"))
        database.create()
        self.fill(database)
        return database

    def alone(self) -> Load:
        built, url = Language("go"), self.new_database("alone").url
        subprocess.run(["go", "build", "-C", built.folder, "-o", self.folder, HERE / "alone.go"], check=True)
        prepares = str(self.way != "saga").lower()
        command = (self.folder / "alone", f"-database={url}", f"-rows={ROWS}", f"-prepare={prepares}")
        return lambda clients, seconds: figures_of(*command, f"-clients={clients}", f"-time={seconds}s")

    def library(self, language: str, has_batches: bool) -> Load:
        (self.folder / language).mkdir()
        settings = {} if has_batches else {"participants.max_batch": "1"}
        cluster = self.stack.enter_context(Cluster(1, self.folder / language, settings | node_settings()))
        cluster.start()
        if self.way == "joined":
            return self.joined(language, cluster)
        if self.kind == "postgresql" or language == "cpp":
            start = self.floor if language.endswith(FLOOR) else self.inventory
            service = start(language, cluster, self.new_database(language).url, *free_ports(1))
            branches = ["inventory=" + json.dumps({"sku": f"{letter}{{row}}", "quantity": 1}) for letter in "ab"]
        else:
            store = self.scene_store(language, self.way, cluster)
            service = store.service
            branches = [f"{store.participant}=" + json.dumps({"do": [update(letter)]}) for letter in "ab"]
        options = ["--protocol", "saga" if self.way == "saga" else "2pc", "--url", cluster.urls[0]]
        return self.load([service], *options, *(word for branch in branches for word in ("--branch", branch)))

    def joined(self, language: str, cluster: Cluster) -> Load:
        caller, callee = (self.scene_store(language, role, cluster) for role in ("caller", "callee"))
        request = json.dumps({"do": [update("a"), ["call", "POST", f"{callee.url}/joined", [update("b")]]]})
        load = self.load([caller.service, callee.service], "--url", f"{caller.url}/transaction", "--request", request)

        def committed() -> int:
            return int(callee.sql("SELECT sum(1000000000 - quantity) FROM stock")[0][0])

        def checked(clients: int, seconds: float) -> Figures:
            """The caller also answers 200 if the transaction has aborted."""
            before, figures = committed(), load(clients, seconds)
            figures["per_second"] *= min(1, (committed() - before) / max(figures["committed"], 1))
            return figures

        return checked

    def load(self, services: list[Program], *options: object) -> Load:
        processes = [word for pid in (self.server_pid, *(one.pid for one in services)) for word in ("--pid", pid)]
        command = (program("concordat_load"), "--rows", ROWS, "--warm-up", 0.3, "--json", "-", *processes, *options)
        return lambda clients, seconds: figures_of(*command, "--clients", clients, "--seconds", seconds)

    def inventory(self, language: str, cluster: Cluster, url: str, port: int, name: str = "inventory") -> Program:
        """Only C++ takes another name."""
        log = self.folder / f"{language}-{port}.log"
        if language == "cpp":
            options = ["--listen", f"127.0.0.1:{port}", "--coordinator", cluster.urls[0], "--database", url]
            options += ["--name", name]
            service = Program("inventory-service", [program("inventory-service"), *options], log)
        else:
            library = Language(language.removesuffix("-uvloop"))
            library.install()
            if library.name == "python":
                library.told["inventory"] = ["{python}", str(HERE / "inventory_asyncpg.py")]
            if language == WITH_UVLOOP:
                library.told["inventory"].append("uvloop")
                library.told["environment"]["PYTHONPATH"] += f":{self.install_uvloop()}"
            service = library.service("inventory", port, url, log, cluster.urls)
        service.start()
        self.stack.callback(service.kill)
        registration, branch = (
            f"{cluster.urls[0]}/v1/participants/{name}",
            f"http://127.0.0.1:{port}/v1/branches/x/0",
        )
        wait_until(lambda: call("GET", registration).status == 200, "the registration", 120, service.log_tail)
        service.wait_for_url(branch)
        return service

    def floor(self, name: str, cluster: Cluster, url: str, port: int) -> Program:
        """Starts a service that sends only BEGIN, UPDATE, PREPARE TRANSACTION and COMMIT PREPARED."""
        library, floors = Language(name.removesuffix(FLOOR)), HERE / "floors"
        library.install()
        if library.name == "go":
            subprocess.run(["go", "build", "-C", library.folder, "-o", self.folder, floors / "floor.go"], check=True)
        java = ("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xms128m", "-cp", "{build}/examples/lib/*")
        library.told["floor"] = {
            "go": [f"{self.folder}/floor"],
            "java": [*java, f"{floors}/Floor.java"],
            "typescript": ["env", "NODE_PATH={build}/node_modules", "node", f"{floors}/floor.cjs"],
            "python": ["{python}", f"{floors}/floor.py"],
        }[library.name]
        service = library.service("floor", port, url, self.folder / f"{name}.log")
        service.start()
        self.stack.callback(service.kill)
        service.wait_for_url(f"http://127.0.0.1:{port}/")
        register_participant(cluster, "inventory", f"http://127.0.0.1:{port}")
        return service

    def install_uvloop(self) -> Path:
        """They get a folder of their own, because uvicorn would also use them in the tests."""
        folder = self.folder / "uvloop"
        pip = [sys.executable, "-m", "pip", "install", "--quiet", "--no-deps", "--upgrade", f"--target={folder}"]
        subprocess.run([*pip, *UVLOOP_PACKAGES], check=True)
        return folder

    def scene_store(self, language: str, role: str, cluster: Cluster) -> Any:
        (store,) = replicas(language, STORES[self.kind][language], role, 1, self.server, cluster.urls, self.folder)
        self.stack.callback(store.service.kill)
        self.fill(store.dialect)
        store.register(cluster.urls[0])
        return store


@contextmanager
def server_of(kind: str, sync_ms: int = 0) -> Iterator[Any]:
    if kind == "mysql":
        with MysqlServer(kind, "--max-connections=500") as mysql:
            yield mysql
    else:
        slow = {"commit_delay": 1000 * sync_ms, "commit_siblings": 0}
        with PostgresCluster(max_connections=400, max_prepared_transactions=400, settings=slow) as postgres:
            create_template(postgres)
            yield postgres


def row(name: str, rounds: list[dict[str, Figures]]) -> str:
    """Each figure is the median of the rounds. A share compares the runs of one round."""

    def of_all(figure: Callable[[Figures], float]) -> float:
        return median(figure(one[name]) for one in rounds)

    def ratio(figure: Callable[[Figures], float], form: str) -> str:
        return format(median(figure(one[name]) / figure(one["cpp"]) for one in rounds), form) if has_cpp else ""

    def rate(figures: Figures) -> float:
        return float(figures["per_second"])

    def database_time(figures: Figures) -> float:
        return float(figures["cpu_ms_per_transaction"][0])

    has_cpp = "cpp" in rounds[0]
    titles = TITLES | {WITH_UVLOOP: "Python, uvloop"} | {one + FLOOR: f"{TITLES[one]}, floor" for one in TITLES}
    cells = [titles.get(name, name), f"{of_all(rate):,.0f}", ratio(rate, ".0%")]
    if name == ALONE:
        return f"| {' | '.join(cells)} | | | | | |"
    cells += [
        f"{of_all(lambda one: one['latency_ms']['p50']):.1f}",
        f"{of_all(lambda one: one['latency_ms']['p99']):.1f}",
    ]
    cells += [f"{of_all(database_time):.2f}", ratio(database_time, ".2f")]
    cells += [f"{of_all(lambda one: sum(one['cpu_ms_per_transaction'][1:])):.2f}"]
    return f"| {' | '.join(cells)} |"


def compare(bench: Bench, chosen: argparse.Namespace) -> None:
    loads = {ALONE: bench.alone()}
    has_uvloop = chosen.uvloop and bench.kind == "postgresql" and bench.way != "joined"
    has_floors = chosen.floors and (bench.kind, bench.way) == ("postgresql", "submitted")
    floors = [name + FLOOR for name in chosen.languages] * has_floors
    for name in ["cpp", *chosen.languages, *[WITH_UVLOOP] * has_uvloop, *floors]:
        loads[name] = bench.library(name, has_batches=name == "cpp" or not chosen.no_batches)
    for name, load in loads.items():
        load(max(chosen.clients), WARM_UP_SECONDS.get(name.removesuffix(FLOOR), 1.5))
    for clients in chosen.clients:
        rounds = [{name: load(clients, chosen.seconds) for name, load in loads.items()} for _ in range(chosen.rounds)]
        print(f"\n{bench.kind}, {bench.way}, {clients} clients")
        print("| | transactions/s | of C++ | p50, ms | p99, ms | database, processor ms | times C++ | services, ms |")
        print("|---" * 8 + "|", *(row(name, rounds) for name in loads), sep="\n", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    for name, choices in (("languages", list(TITLES)[1:]), ("databases", list(STORES))):
        parser.add_argument(f"--{name}", nargs="+", choices=choices, default=choices)
    ways = ["submitted", "saga", "joined"]
    parser.add_argument("--ways", nargs="+", choices=ways, default=ways)
    parser.add_argument("--clients", type=int, nargs="+", default=[32])
    parser.add_argument("--seconds", type=float, default=3, help="measured window of each run")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--sync-ms", type=int, default=0, help="PostgreSQL waits so long before each sync of its log")
    parser.add_argument("--no-batches", action="store_true", help="only the C++ SDK gets batches")
    parser.add_argument(
        "--uvloop", action="store_true", help="also measure Python's inventory with uvloop and httptools"
    )
    parser.add_argument("--floors", action="store_true", help="also measure each language without its library")
    chosen = parser.parse_args()
    print(f"machine: {machine()}", flush=True)
    for kind in chosen.databases:
        with server_of(kind, chosen.sync_ms) as server:
            for way in chosen.ways:
                with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
                    compare(Bench(kind, server, way, Path(folder), stack), chosen)


if __name__ == "__main__":
    main()
