"""Three MySQL servers as docs/operating/mysql-failover.md prints them, while services of all languages take orders."""

import contextlib
import itertools
import os
import re
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import manual
import needs
import pytest
import stage
from campaign_databases import ACCOUNTS, PATIENCE, audit, branch, wait_until_ready
from movable_address import MovableAddress
from mysql_server import PASSWORD, UNSYNCED, USER, MysqlServer
from run_seed import generator_for
from secret_files import node_settings
from stack import Cluster, call, free_ports, register_participant, wait_until

PAGE = "docs/operating/mysql-failover.md"
CLIENTS = 4
SWITCHOVERS = int(os.environ.get("CONCORDAT_SWITCHOVERS", "30"))
DUMPS = int(os.environ.get("CONCORDAT_DUMPS", "100"))
OUTAGE_SECONDS = int(os.environ.get("CONCORDAT_OUTAGE_SECONDS", "300"))  # without replicas


def printed(words, *replacements):
    """The statements of the page's block with these words."""
    text = re.sub(r"--.*", "", manual.block(PAGE, words)).replace("change-me", PASSWORD)
    for old, new in replacements:
        text = text.replace(old, new)
    return [one.strip() for one in text.split(";\n") if one.strip()]


class Member(MysqlServer):
    def __init__(self):
        lines = re.findall(r"^(\w+) = (\S+)", manual.block(PAGE, "[mysqld]"), re.MULTILINE)
        options = [f"--{name}={value}" for name, value in lines if name != "server_id"]
        super().__init__("mysql", *UNSYNCED["mysql"], *options)

    def create_user(self, *_):
        """The page creates the users."""


class Servers:
    """The three behind one address. For a store it stands for the primary."""

    def __init__(self, stack):
        self.members = [stack.enter_context(Member()) for _ in range(3)]
        self.primary = self.members[0]
        self.primary.execute(None, *printed("CREATE USER"))
        self.address = stack.enter_context(MovableAddress(self.primary.port))
        self._promote(self.primary)

    def __getattr__(self, name):
        return getattr(self.primary, name)

    def url(self, database):
        return self.primary.url(database, self.address.port)

    def replicas(self):
        return [one for one in self.members if one is not self.primary]

    def _promote(self, heir):
        self.primary = heir
        heir.execute(None, *printed("RESET REPLICA ALL"))
        for replica in self.replicas():
            replica.execute(None, *printed("CHANGE REPLICATION", ("db-1", "127.0.0.1"), ("3306", str(heir.port))))
        self.address.point_to(heir.port)

    @staticmethod
    def _end_sessions(member):
        member.end_sessions([session for (session,) in member.execute(None, *printed("WHERE user = 'shop'"))])

    def switch_over(self):
        """Leaves out the page's last step, which the libraries must not need."""
        old, heir = self.primary, self.members[(self.members.index(self.primary) + 1) % 3]
        old.execute(None, *printed("SET GLOBAL super_read_only"))
        self._end_sessions(old)
        wait_until(lambda: not old.execute(None, *printed("REGEXP")), "no XA statement runs", PATIENCE)
        [(executed,)] = old.execute(None, "SELECT @@gtid_executed")
        assert heir.execute(None, *printed("WAIT_FOR_EXECUTED", ("GTIDS", executed))) == [(0,)]
        self._promote(heir)
        assert old.execute(None, f"SELECT GTID_SUBTRACT(@@gtid_executed, '{executed}') LIKE '%{self.uuid(old)}%'") == [
            (0,)
        ]

    @staticmethod
    def uuid(member):
        return member.execute(None, "SELECT @@server_uuid")[0][0]

    def dump(self, database):
        command = ["mysqldump", "--no-defaults", "--user=root", f"--socket={self.primary.socket}", database]
        subprocess.run(command, stdout=subprocess.DEVNULL, check=True, timeout=PATIENCE)


def start_store(language, declared, servers, cluster, folder):
    name, wanted = next(one for one in declared["stores"].items() if stage.kind_of(one[1]) == "mysql")
    store = stage.Store(language, name, wanted, free_ports(1)[0], servers, None)
    store.dialect.create()
    servers.execute(None, *printed("GRANT SELECT", ("stock.", f"{store.database}.")))
    store.sql(f"GRANT ALTER ON item TO {USER}")  # The C++ service of the scenes adds a column.
    store.sql("CREATE TABLE wallet (id integer PRIMARY KEY, total bigint NOT NULL)")
    store.sql("CREATE TABLE entry (id integer PRIMARY KEY)")
    store.sql("INSERT INTO wallet VALUES " + ", ".join(f"({one}, 0)" for one in range(ACCOUNTS)))
    register_participant(cluster, store.participant, store.url)
    only = declared | {"stores": {name: wanted}}
    stage.scene_service(language, only, [store], cluster.urls, folder / f"{language}.log").start()
    return store


class Orders:
    """Each order has branches at two stores, and takes a moment after its last write. A fifth is refused."""

    def __init__(self, stores, cluster):
        self.stores, self.cluster, self.told, self.latest = stores, cluster, {}, dict.fromkeys(stores, 0)
        self.numbers, self.is_over = itertools.count(1), threading.Event()

    def keep_ordering(self):
        while not self.is_over.is_set():
            self.order(next(self.numbers))

    def order(self, number):
        choice, began = generator_for(number), time.monotonic()
        cast, refusing = choice.sample(self.stores, 2), choice.randrange(10)
        branches = [branch(store, number, "2pc", place == refusing) for place, store in enumerate(cast)]
        for one in branches:
            one["payload"]["do"].append(["sql", f"SELECT SLEEP({choice.choice((0.02, 0.3))})"])
        body = {"protocol": choice.choice(("2pc", "2pc", "3pc")), "timeout": "5s", "branches": branches}

        def outcome():
            answer = call("PUT", f"{self.cluster.urls[0]}/v1/transactions/t{number}", body)
            return answer.status == 200 and answer.member("outcome")

        commits = wait_until(outcome, f"t{number} has an outcome", 2 * PATIENCE, self.cluster.log_tails) == "committed"
        self.told[number] = (body["protocol"], cast if commits else [])
        self.latest |= {store: max(began, self.latest[store]) for store in cast if commits}

    def seconds_until_all_commit(self):
        since = time.monotonic()
        wait_until(lambda: min(self.latest.values()) > since, "a new order commits at each store", PATIENCE)
        return time.monotonic() - since


def lose_the_replicas(servers, orders, seconds):
    sessions = "SELECT COUNT(*) FROM information_schema.processlist WHERE user = 'shop'"
    for replica in servers.replicas():
        replica.execute(None, "STOP REPLICA IO_THREAD")
    until = time.monotonic() + seconds
    wait_until(lambda: time.monotonic() > until, "the outage is over", seconds + PATIENCE)
    [(count,)] = servers.execute(None, sessions)
    for replica in servers.replicas():
        replica.execute(None, "START REPLICA IO_THREAD")
    took = orders.seconds_until_all_commit()
    print(f"{seconds} s without replicas: {count} sessions; orders commit {took:.1f} s after their return", flush=True)
    return took


@pytest.mark.timeout(3600)
def test_no_order_is_lost_and_no_operator_is_needed(tmp_path):
    needs.mysql()
    with Cluster(1, tmp_path, node_settings()) as cluster, contextlib.ExitStack() as stack:
        cluster.start()
        servers, stores = Servers(stack), []
        for language, declared in stage.declarations().items():
            stores.append(start_store(language, declared, servers, cluster, tmp_path))
            stack.callback(stores[-1].service.kill)
        wait_until_ready(stores)
        orders = Orders(stores, cluster)
        with ThreadPoolExecutor(CLIENTS) as pool, contextlib.ExitStack() as load:
            clients = [pool.submit(orders.keep_ordering) for _ in range(CLIENTS)]
            load.callback(orders.is_over.set)
            pauses = [orders.seconds_until_all_commit()]
            for _ in range(SWITCHOVERS):
                servers.switch_over()
                pauses.append(orders.seconds_until_all_commit())
            print(f"\n{SWITCHOVERS} switchovers: all stores commit again after at most {max(pauses):.1f} s", flush=True)
            for store in itertools.islice(itertools.cycle(stores), DUMPS):
                servers.dump(store.database)
            orders.seconds_until_all_commit()
            assert not OUTAGE_SECONDS or lose_the_replicas(servers, orders, OUTAGE_SECONDS) <= 30
        for client in clients:
            client.result()
        unfinished = f"{cluster.urls[0]}/v1/transactions?order=newest&limit=1"
        wait_until(lambda: call("GET", unfinished).member("unfinished") == 0, "all transactions end", PATIENCE)
        committed = sum(bool(cast) for _, cast in orders.told.values())
        print(
            f"{DUMPS} dumps; {committed} of {len(orders.told)} orders have committed at", *(one.name for one in stores)
        )
        for store in stores:
            audit(store, orders.told)
        [(executed,)] = servers.execute(None, "SELECT @@gtid_executed")
        for replica in servers.replicas():
            assert replica.execute(None, f"SELECT WAIT_FOR_EXECUTED_GTID_SET('{executed}', {PATIENCE - 200})") == [(0,)]
            assert replica.execute(None, "XA RECOVER") == []
            for store, table in itertools.product(stores, ("wallet", "entry")):
                assert replica.execute(store.database, f"SELECT * FROM {table}") == store.sql(f"SELECT * FROM {table}")
