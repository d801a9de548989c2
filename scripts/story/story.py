"""The story that scripts/demo plays: orders that commit and abort while processes are killed.

Everything it starts lives in one temporary directory and ends with it, on Ctrl-C too. With --keep the processes
stay, and a small file in build/ remembers them for --stop.
"""

from __future__ import annotations

import argparse
import json
import os
import shlex
import shutil
import signal
import sys
import tempfile
import threading
import time
from contextlib import nullcontext
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(SOURCE / "tests" / "harness"), str(SOURCE / "scripts")]  # as in pytest.ini
sys.dont_write_bytecode = True

from authority import DemoCertificates  # noqa: E402
from background import in_background  # noqa: E402
from books_chapter import add_up_books  # noqa: E402
from events_chapter import EventChapter  # noqa: E402
from termination_chapter import TerminationChapter  # noqa: E402
from trip_chapter import TripChapter  # noqa: E402
from kafka import KafkaFailure  # noqa: E402
from language import LANGUAGES, Language  # noqa: E402
from postgres import PostgresCluster, PostgresFailure  # noqa: E402
from published_console import PublishedConsole  # noqa: E402
from programs import FIRST, LATER, build_command, compile_programs, configure  # noqa: E402
from shop import Order, Shop  # noqa: E402
from stack import Cluster, StackFailure, call, program, trust, wait_until  # noqa: E402
from voice import DemoFailure, chapter, done, expect, say  # noqa: E402

KEPT = SOURCE / "build" / "demo-kept.json"
STOCK = {"lamp": 100, "chair": 80, "desk": 3}
CUSTOMERS = ("ada", "ben", "cleo", "dora", "emil", "fay", "gus", "hana")
BALANCES = {name: 1000 for name in CUSTOMERS} | {"penny": 15}
ORDERS_PER_CUSTOMER = 5


class Story:
    """The chapters, in order; each leaves the installation whole for the next."""

    def __init__(self, folder: Path, keep: bool, inventory: Language | None = None, conda: bool = False) -> None:
        self.folder = folder
        self.inventory = inventory  # in another language than C++
        self.keep = keep
        self.conda = conda  # scripts/conda-forge has installed everything
        self.postgres: PostgresCluster | None = None
        self.cluster: Cluster | None = None
        self.shop: Shop | None = None
        self.termination: TerminationChapter | None = None
        self.trip: TripChapter | None = None
        self.events: EventChapter | None = None
        self.committed: set[str] = set()

    # ------------------------------------------------------------------------------------------ chapters

    def start(self) -> None:
        chapter("Starting: one PostgreSQL server, three coordinator nodes, two services")
        self.postgres = PostgresCluster()
        done(f"PostgreSQL on port {self.postgres.port}, databases 'orders' and 'inventory'")
        certificates = DemoCertificates(self.folder / "certificates")
        trust(certificates.trust())
        self.cluster = Cluster(3, self.folder, certificates.settings(), keep=self.keep, scheme="https")
        self.cluster.start()
        leader = self.cluster.wait_for_leader()
        done(f"coordinator nodes 1, 2 and 3; they elected {leader.name}")
        self.shop = Shop(self.cluster, self.postgres, self.folder, keep=self.keep, certificates=certificates, inventory=self.inventory)
        self.shop.start()
        self.shop.fill(STOCK, BALANCES)
        done("order-service and inventory-service, registered as participants; all of them speak TLS with each other" if self.inventory is None else
             f"order-service in C++ and the inventory in {self.inventory.title}, registered as participants")
        goods = ", ".join(f"{units} {article}s" for article, units in STOCK.items())
        done(f"the shelves hold {goods}; {len(CUSTOMERS)} customers have 1000 each, penny has 15")

    def commit(self) -> None:
        chapter("An order commits: stock, order and payment in two databases, or none of them")
        outcome, milliseconds = self.order(Order("order-ada-1", "ada", "lamp", 2))
        expect(outcome == "committed", f"ada orders 2 lamps for 20: committed in {milliseconds:.0f} ms")
        self.shop.wait_until_settled()
        expect(self.shop.stock()["lamp"] == STOCK["lamp"] - 2, f"{STOCK['lamp'] - 2} lamps are left on the shelf")
        expect(self.shop.balances()["ada"] == 980, "ada has 980 left")

    def abort(self) -> None:
        chapter("Orders abort: one service votes no, so nothing happens in the other")
        outcome, _ = self.order(Order("order-ben-1", "ben", "desk", 4))
        expect(outcome == "aborted", "ben orders 4 desks, there are 3: aborted, out of stock")
        outcome, _ = self.order(Order("order-penny-1", "penny", "lamp", 2))
        expect(outcome == "aborted", "penny orders 2 lamps with a balance of 15: aborted, out of money")
        # The client hears the abort at the first no. The other service may not even have prepared by then.
        wait_until(lambda: all(call("GET", f"{self.cluster.wait_for_leader().url}/v1/transactions/{xid}").member("state") == "aborted"
                               for xid in ("order-ben-1", "order-penny-1")), "both services have aborted", explain=self.shop.log_tails)
        self.shop.wait_until_settled()
        expect(self.shop.stock()["desk"] == 3 and self.shop.balances()["ben"] == 1000
               and self.shop.balances()["penny"] == 15, "stock and balances are unchanged")

    def participant_dies(self) -> None:
        chapter("A service is killed after it voted yes, and restarted")
        order = Order("order-cleo-1", "cleo", "chair", 3)
        self.shop.orders.pause()
        client = Client(self.shop, [order])
        wait_until(lambda: self.postgres.prepared_transactions(Shop.INVENTORY), "the inventory has prepared",
                   explain=self.shop.log_tails)
        self.shop.wait_for_vote(order, Shop.INVENTORY_PARTICIPANT)
        done("the inventory has promised 3 chairs (PREPARE TRANSACTION); the order service has not voted yet")
        self.shop.inventory.kill()
        done("kill -9 inventory-service")
        self.shop.orders.resume()
        expect(client.outcomes() == ["committed"], "the other vote comes in: committed, the decision is durable")
        self.committed.add(order.order_id)
        expect(len(self.postgres.prepared_transactions(Shop.INVENTORY)) == 1,
               "the dead service's branch stays prepared in PostgreSQL and keeps its locks")
        self.shop.restart_the_dead()
        self.shop.wait_until_settled()
        expect(self.shop.stock()["chair"] == STOCK["chair"] - 3, "restarted, it was told to commit: 3 chairs are gone")

    def leader_dies(self) -> None:
        orders = len(CUSTOMERS) * ORDERS_PER_CUSTOMER
        chapter(f"The leader is killed while {len(CUSTOMERS)} customers place {orders} orders")
        leader = self.cluster.wait_for_leader()
        clients = [
            Client(self.shop, [Order(f"rush-{name}-{number}", name, ("lamp", "chair")[number % 2], 1)
                               for number in range(ORDERS_PER_CUSTOMER)], first=index)
            for index, name in enumerate(CUSTOMERS)]
        wait_until(lambda: sum(client.known() for client in clients) >= orders // 4,
                   "a quarter of the orders is decided", explain=self.shop.log_tails)
        before = sum(client.known() for client in clients)
        leader.kill()
        killed = time.monotonic()
        done(f"kill -9 {leader.name}, the leader, with {before} of {orders} orders decided")
        successor = self.cluster.wait_for_leader()
        done(f"{successor.name} leads after {1000 * (time.monotonic() - killed):.0f} ms and resumes what was in flight")
        outcomes = [outcome for client in clients for outcome in client.outcomes()]
        ids = [order.order_id for client in clients for order in client.orders]
        self.committed.update(name for name, outcome in zip(ids, outcomes) if outcome == "committed")
        aborted = outcomes.count("aborted")
        expect(len(outcomes) == orders and outcomes.count("committed") + aborted == orders,
               f"all {orders} orders are decided, none was lost, none happened twice")
        # On a very slow machine an order may wait for another one's row lock until the database gives up.
        done(f"{orders - aborted} committed" + (f", {aborted} aborted everywhere" if aborted else ""))
        leader.start()
        leader.wait_until_ready()
        done(f"{leader.name} is started again and catches up")

    def coordinators_die(self) -> None:
        self.termination = TerminationChapter(self.shop, self.folder, "mysql" if self.conda else "mariadb")
        self.committed |= self.termination.play()

    def trip_is_undone(self) -> None:
        self.trip = TripChapter(self.shop, self.folder)
        self.trip.play()

    def orders_become_events(self) -> None:
        self.events = EventChapter(self.shop, self.folder, self.keep)
        self.committed |= self.events.play(self.termination.server)

    def play(self, compiles: bool) -> None:
        install = (SOURCE / "scripts/setup", "mariadb", "kafka")
        installation = in_background("the installation of MariaDB and Java", *install, may_stop=False)
        with nullcontext(lambda: None) if self.conda else installation as wait_for_servers:
            later = nullcontext(lambda: None)
            if compiles:
                preset = "portable" if self.conda else "demo"
                configure(preset)
                compile_programs(preset, (*FIRST, "concordat") if self.inventory else FIRST)  # it makes the tables of other languages
                later = in_background("the build of the remaining programs", "nice", *build_command(preset, LATER), may_stop=True)
            with later as wait_for_programs:
                self.start()
                self.commit()
                self.abort()
                self.participant_dies()
                self.leader_dies()
                wait_for_servers()
                self.coordinators_die()
                wait_for_programs()
        self.trip_is_undone()
        self.orders_become_events()
        add_up_books(self.shop, self.committed)

    # ------------------------------------------------------------------------------------------- helpers

    def order(self, order: Order) -> tuple[str, float]:
        began = time.monotonic()
        outcome = self.shop.submit(order)
        if outcome == "committed":
            self.committed.add(order.order_id)
        return outcome, 1000 * (time.monotonic() - began)

    def close(self) -> None:
        for part in (self.events, self.trip, self.termination, self.shop, self.cluster, self.postgres):
            if part is not None:
                part.close()
        shutil.rmtree(self.folder, ignore_errors=True)

    def explain_where_to_look(self) -> None:
        leader = self.cluster.wait_for_leader()
        cli = shlex.join((str(program("concordat")), "--ca", str(self.shop.certificates.authority)))
        say("\nEverything keeps running. Look around:")
        published = PublishedConsole.of_container()
        url = published.open(leader.url) if published else leader.url
        say(f"   open this in a browser: {url}/console/ (its certificate is the demo's own)")
        if published:
            say("   scripts/container opens a shell in the container, for these commands and files:")
        say(f"   {cli} --server {leader.url} txn list")
        say(f"   {cli} --server {leader.url} txn get order-cleo-1")
        say(f"   {cli} --server {leader.url} cluster status")
        say(f"   {self.request_of_readme(leader.url)}")
        psql = shlex.quote(str(self.postgres.binaries / "psql"))
        say(f"   {psql} {self.postgres.url(Shop.ORDERS)} -c 'SELECT * FROM customer_order'")
        self.events.explain_where_to_look()
        say(f"   logs and data: {self.folder}")
        say("   scripts/demo --stop ends it all")

    def request_of_readme(self, node: str) -> str:
        goods = {"sku": "lamp", "quantity": 2}
        branches = [{"participant": "order", "payload": {"customer": "ada", **goods, "amount": 10}},
                    {"participant": "inventory", "payload": goods}]
        return shlex.join(("curl", "-sS", "--cacert", str(self.shop.certificates.authority), "-X", "PUT",
                           f"{node}/v1/transactions/order-17", "--json", json.dumps({"branches": branches})))

    def remember(self) -> None:
        pids = [one.pid for one in (*self.cluster.nodes, *self.shop.services)] + self.events.pids
        KEPT.write_text(json.dumps({
            "conda": self.conda,  # scripts/demo --stop chooses its Python by this
            "folders": [str(self.folder), *self.events.folders],
            "postgres": {"pid": self.postgres.pid(), "directory": str(self.postgres.directory)},
            "programs": [{"pid": pid, "started": start_time(pid)} for pid in pids],
        }), encoding="utf-8")


class Client:
    """One customer in a thread, who places orders one after the other and insists on every one."""

    def __init__(self, shop: Shop, orders: list[Order], first: int = 0) -> None:
        self.orders = orders
        self._outcomes: list[str] = []
        self._error: BaseException | None = None

        def run() -> None:
            try:
                for number, order in enumerate(orders):
                    self._outcomes.append(shop.submit(order, first + number))
            except BaseException as error:  # raised again by outcomes()
                self._error = error

        self._thread = threading.Thread(target=run, daemon=True)
        self._thread.start()

    def known(self) -> int:
        return len(self._outcomes)

    def outcomes(self) -> list[str]:
        self._thread.join()
        if self._error:
            raise self._error
        return self._outcomes


# -------------------------------------------------------------------------------------------- keep and stop


def start_time(pid: int) -> str | None:
    """Tells a process from a later one with the same number."""
    try:
        return Path(f"/proc/{pid}/stat").read_text(encoding="utf-8").rsplit(")", 1)[1].split()[19]
    except (OSError, IndexError):
        return None


def stop_kept() -> bool:
    """Ends what an earlier --keep left running; false when there was nothing."""
    if not KEPT.exists():
        return False
    kept = json.loads(KEPT.read_text(encoding="utf-8"))
    server = kept["postgres"]
    pid_file = Path(server["directory"]) / "data" / "postmaster.pid"
    victims = [(entry["pid"], signal.SIGTERM) for entry in kept["programs"]
               if start_time(entry["pid"]) == entry["started"]]
    if pid_file.exists() and pid_file.read_text().split("\n", 1)[0] == str(server["pid"]):
        victims.append((server["pid"], signal.SIGINT))  # a fast shutdown, in PostgreSQL's terms
    for pid, number in victims:
        try:
            os.kill(pid, number)
        except ProcessLookupError:
            continue
    try:
        wait_until(lambda: not any(alive(pid) for pid, _ in victims), "the processes have ended", 30)
    except StackFailure:
        for pid, _ in victims:
            if alive(pid):
                os.kill(pid, signal.SIGKILL)
    for directory in (*kept["folders"], server["directory"]):
        shutil.rmtree(directory, ignore_errors=True)
    KEPT.unlink()
    return True


def alive(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_text(encoding="utf-8").rsplit(")", 1)[1].split()[0] not in "ZX"
    except OSError:
        return False


def main() -> int:
    parser = argparse.ArgumentParser(prog="scripts/demo")
    parser.add_argument("--keep", action="store_true", help="leave everything running")
    parser.add_argument("--stop", action="store_true", help="stop what --keep left running")
    parser.add_argument("--inventory", choices=LANGUAGES, help="with the inventory in this language")
    parser.add_argument("--programs", help="compile nothing; scripts/demo has set CONCORDAT_BUILD_DIR to this folder")
    parser.add_argument("--conda", action="store_true", help="scripts/conda-forge has started this program")
    options = parser.parse_args()
    stopped = (options.stop or options.keep) and stop_kept()
    if options.stop:
        say("stopped" if stopped else "nothing is running")
        return 0
    # Any way out passes through close(): SIGTERM and a closed terminal too.
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    inventory = Language(options.inventory) if options.inventory else None
    if inventory is not None:
        inventory.install()
    story = Story(Path(tempfile.mkdtemp(prefix="concordat-demo-")), options.keep, inventory, options.conda)
    kept = False
    try:
        story.play(compiles=options.programs is None)
        if options.keep:
            story.remember()
            kept = True
            story.explain_where_to_look()
        else:
            say("\nAll is as it should be, and nothing is left running.")
            say("Look further: scripts/demo --keep leaves everything running; README.md and docs/ explain it.")
        return 0
    except (DemoFailure, StackFailure, PostgresFailure, KafkaFailure) as failure:
        say(f"\n   \u2717 {failure}")
        return 1
    except KeyboardInterrupt:
        say("\ninterrupted; cleaning up")
        return 130
    finally:
        signal.signal(signal.SIGINT, signal.SIG_IGN)  # a second Ctrl-C must not leave half of it running
        if not kept:
            story.close()


if __name__ == "__main__":
    sys.exit(main())
