"""Three inventory services on three PostgreSQL servers, and transfers of stock between them.

A transfer takes one unit in branch 0 and adds one in branch 1, so whole transfers keep the total.
Threads: transfer() may be called from many; everything else by one owner.
"""

import itertools
import threading
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

import psycopg
from archived_postgres import ArchivedPostgres
from run_seed import generator_for
from snapshots import Snapshots, read_snapshot
from stack import Cluster, Program, call, free_ports, program, wait_until

NAMES = ("orders", "inventory", "payments")
ROWS, UNITS = 32, 100_000
TOTAL = len(NAMES) * ROWS * UNITS
KINDS = ("2pc", "3pc", "saga", "undone")  # "undone" is a saga whose second step is refused
FIRST_UNDO = 32768  # the branch that undoes step 0
RUN_BITS = 0x7FC0  # a step that is repeated after a conflict has another branch number
BOOKS = """SELECT (SELECT sum(quantity) FROM stock)::bigint,
    ARRAY(SELECT xid || ' ' || branch FROM concordat_outcome WHERE outcome = 'committed' AND xid LIKE %s)"""


@dataclass(frozen=True)
class Books:
    missing: int  # units
    halves: set[str]  # the transfers of which exactly one branch has taken effect


BALANCED = Books(0, set())


def transfer_body(kind: str, giver: str, taker: str, row: int) -> dict:
    take = {"participant": giver, "payload": {"sku": f"s{row}", "quantity": 1}}
    add = {"participant": taker, "payload": {"sku": "none" if kind == "undone" else f"s{row}", "quantity": -1}}
    if kind in ("saga", "undone"):
        return {
            "protocol": "saga",
            "steps": [part | {"name": part["participant"], "compensation": {}} for part in (take, add)],
        }
    return {"branches": [take]} if kind == "1pc" else {"protocol": kind, "branches": [take, add]}


class StockBank:
    """Starts servers and services beside a running cluster. `stack` ends them."""

    def __init__(self, stack: ExitStack, cluster: Cluster, folder: Path) -> None:
        self.cluster = cluster
        self.servers = {name: stack.enter_context(ArchivedPostgres()) for name in NAMES}
        self.urls = {name: server.url() for name, server in self.servers.items()}
        self.committed: list[str] = []
        self._numbers = itertools.count()
        self._period = 0
        self._readers: dict[str, psycopg.Connection] = {}
        self._ports = dict(zip(NAMES, free_ports(len(NAMES))))
        self.services = {name: self._service(name, folder) for name in NAMES}
        stack.callback(self.stop_services)
        stack.callback(self._close_readers)
        self.start_services()
        self.everywhere(f"INSERT INTO stock SELECT 's' || n, {UNITS} FROM generate_series(0, {ROWS - 1}) n")

    def _service(self, name: str, folder: Path) -> Program:
        command = [program("inventory-service"), "--name", name, "--database", self.urls[name]]
        command += [
            "--listen",
            f"127.0.0.1:{self._ports[name]}",
            *(f"--coordinator={url}" for url in self.cluster.urls),
        ]
        # The services ask for outcomes while a cut holds them.
        command += ["--recovery-interval-ms", 200, "--recovery-grace-ms", 50]
        return Program(name, command, folder / f"{name}.log")

    def _close_readers(self) -> None:
        while self._readers:
            self._readers.popitem()[1].close()

    def start_services(self) -> None:
        for service in self.services.values():
            if not service.is_running():
                service.start()
        for name, service in self.services.items():
            service.wait_for_url(f"http://127.0.0.1:{self._ports[name]}/readyz")
            service.wait_for_url(f"{self.cluster.urls[0]}/v1/participants/{name}")

    def stop_services(self) -> None:
        for service in self.services.values():
            service.kill()

    def everywhere(self, sql: str) -> list[tuple]:
        return [row for server in self.servers.values() for row in server.execute("postgres", sql)]

    def begin_period(self) -> None:
        """Refills the stock. From now on, books() ignores earlier transfers."""
        self.wait_until_settled()
        self._close_readers()
        self.everywhere(f"UPDATE stock SET quantity = {UNITS}")
        self._period += 1

    def new_xid(self, kind: str) -> str:
        return f"p{self._period}-{next(self._numbers)}-{kind}"

    def transfer(self, kind: str, giver: str, taker: str, row: int = 0) -> str | None:
        """Asks node after node until one knows the outcome. Returns the xid if it has committed."""
        xid, body, nodes = (
            self.new_xid(kind),
            transfer_body(kind, giver, taker, row),
            itertools.cycle(self.cluster.urls),
        )
        outcome = wait_until(
            lambda: call("PUT", f"{next(nodes)}/v1/transactions/{xid}", body).member("outcome"),
            f"{xid} is decided",
            120,
            self.log_tails,
        )
        if outcome != "committed":
            return None
        self.committed.append(xid)
        return xid

    @contextmanager
    def load(self, clients: int, names: Sequence[str] = NAMES, pause: float = 0.01) -> Iterator[None]:
        """Transfers run until the block ends. Client n uses row n."""
        ended = threading.Event()

        def client(row: int) -> None:
            choices = generator_for((self._period, row))
            while not ended.wait(choices.uniform(0, 2 * pause)):
                self.transfer(choices.choice(KINDS), *choices.sample(names, 2), row)

        with ThreadPoolExecutor(clients) as pool:
            running = [pool.submit(client, row) for row in range(clients)]
            try:
                self.wait_for_commits(clients)
                yield
            finally:
                ended.set()
        for future in running:
            future.result()

    def wait_for_commits(self, count: int) -> None:
        wanted = len(self.committed) + count
        wait_until(lambda: len(self.committed) >= wanted, "more transfers commit", explain=self.log_tails)

    def unfinished(self) -> set[str] | None:
        """None if no leader answers."""
        answer = call("GET", f"{self.cluster.urls[0]}/v1/transactions?order=newest&unfinished=true")
        if answer.status != 200 or answer.member("stale"):
            return None
        return {transaction["xid"] for transaction in answer.json["transactions"]}

    def prepared(self) -> list[str]:
        return [gid for server in self.servers.values() for gid in server.prepared_transactions()]

    def alarms(self) -> list[tuple]:
        return self.everywhere(f"SELECT xid, kind FROM concordat_alarm WHERE starts_with(xid, 'p{self._period}-')")

    def wait_until_settled(self) -> None:
        wait_until(
            lambda: self.unfinished() == set() and not self.prepared(),
            "all transfers are finished",
            120,
            lambda: f"{self.unfinished()} {self.prepared()}\n{self.log_tails()}",
        )

    def _read_books(self, name: str, snapshots: Snapshots | None) -> tuple:
        parameters = [f"p{self._period}-%"]
        if snapshots is None:
            return self.servers[name].execute("postgres", BOOKS, parameters)[0]
        if name not in self._readers:
            self._readers[name] = psycopg.connect(self.urls[name], autocommit=True, prepare_threshold=None)
        return read_snapshot(self._readers[name], snapshots.ids[name], BOOKS, parameters)[0]

    def books(self, snapshots: Snapshots | None = None) -> Books:
        """Reads all databases at once: in the snapshots, or else as they are now."""
        with ThreadPoolExecutor(len(NAMES)) as pool:
            totals, outcomes = zip(*pool.map(lambda name: self._read_books(name, snapshots), NAMES))
        branches = defaultdict(set)
        for xid, branch in map(str.split, itertools.chain(*outcomes)):
            branches[xid].add(int(branch) & ~RUN_BITS)
        effects = Counter(
            xid for xid, done in branches.items() for branch in done & {0, 1} if branch + FIRST_UNDO not in done
        )
        return Books(TOTAL - sum(totals), {xid for xid, count in effects.items() if count == 1})

    def check_cut(self, snapshots: Snapshots) -> Books:
        """Only listed sagas may be half done, and each of those explains one missing unit."""
        books = self.books(snapshots)
        assert all(xid.endswith(("saga", "undone")) for xid in snapshots.sagas), snapshots
        assert books.halves <= snapshots.sagas and books.missing == len(books.halves), (books, snapshots)
        return books

    def log_tails(self) -> str:
        return "\n".join([*(service.log_tail() for service in self.services.values()), self.cluster.log_tails()])
