"""Several teams share the shop's inventory, which can do eight calls a second. README.md has the method."""

import contextlib
import hashlib
import itertools
import subprocess
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest
import secret_files
from fake_participant import FakeParticipant
from language import Language
from postgres import UNSYNCED, PostgresCluster
from stack import Cluster, Program, call, free_ports, program, wait_until

CAPACITY = WORKERS = 8
ROWS, PLENTY = 20_000, 1000
ROLES = {"ops": "operator", "shop": "client", "job": "client"}
SLOW = """
CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    IF NEW::text LIKE '(bad%%' THEN RAISE configuration_limit_exceeded; END IF;
    PERFORM pg_sleep(%s); RETURN NEW;
END $$;
CREATE TRIGGER slow BEFORE UPDATE ON %s FOR EACH ROW EXECUTE FUNCTION slow()"""


class Shop:
    """Three nodes, both services on one PostgreSQL, and a dead service named `payment`."""

    def __init__(self, running, folder, language="cpp", protocol="2pc"):
        self.running, self.protocol, self.numbers = running, protocol, itertools.count()
        lines = (f"token {role} {name} {hashlib.sha256(name.encode()).hexdigest()}\n" for name, role in ROLES.items())
        (folder / "access").write_text("".join(lines))
        settings = {"api.access_file": str(folder / "access")}
        settings |= secret_files.node_settings()
        self.cluster = running.enter_context(Cluster(3, folder, settings | {"log.election_timeout": "2s"}))
        for node in self.cluster.nodes:
            node.start()
        self.postgres = running.enter_context(PostgresCluster(max_prepared_transactions=300, settings=UNSYNCED))
        ports = dict(zip(("inventory", "order", "payment"), free_ports(3), strict=True))
        self.inventory = f"http://127.0.0.1:{ports['inventory']}"
        for name, port in ports.items():
            if name != "payment":
                running.callback(self._start(name, port, language, folder).kill)
            self.ask("ops", "PUT", f"participants/{name}", {"base_url": f"http://127.0.0.1:{port}"})
        rows = f"SELECT kind || n, {PLENTY} FROM generate_series(0, {ROWS}) n, unnest(ARRAY['', 'bad']) kind"
        self.postgres.execute("inventory", f"INSERT INTO stock {rows}")
        self.postgres.execute("order", f"INSERT INTO customer_balance {rows}")

    def _start(self, name, port, language, folder):
        self.postgres.create_database(name)
        url, log = self.postgres.url(name), folder / f"{name}.log"
        if name == "inventory" and language != "cpp":
            subprocess.run([program("concordat"), "schema", "apply", "--database", url], check=True)
            Language(language).install()
            service = Language(language).service(name, port, url, log, secret_file=secret_files.file_for(name))
        else:
            (folder / "token").write_text("ops")
            flags = ["--listen", f"127.0.0.1:{port}", "--database", url, "--token-file", folder / "token"]
            flags += ["--coordinator", ",".join(self.cluster.urls)]
            service = Program(name, [program(f"{name}-service"), *flags], log)
        service.start()
        wait_until(lambda: call("GET", f"http://127.0.0.1:{port}/readyz").status in (200, 404), f"{name} listens")
        return service

    def ask(self, caller, method, path, body=None):
        headers, urls = (
            {"Authorization": f"Bearer {caller}", "Prefer": "respond-async"},
            itertools.cycle(self.cluster.urls),
        )

        def answered():
            answer = call(method, f"{next(urls)}/v1/{path}", body, headers=headers)
            return answer.status in (200, 201, 202) and answer

        return wait_until(answered, f"{method} {path}")

    def slow_down(self, database="inventory", table="stock", rate=CAPACITY):
        self.postgres.execute(database, SLOW % (WORKERS / rate, table))

    def submit(self, caller, names=("inventory", "order"), timeout="30s", sku="{}", steps=(), locks=()):
        """With `steps`, which has further members for each branch, it is a saga."""
        number = next(self.numbers)
        payload = {"sku": sku.format(number), "quantity": 1, "customer": str(number), "amount": 1}
        branches = [{"participant": name, "payload": payload} for name in names]
        body = {"protocol": self.protocol, "timeout": timeout, "branches": branches}
        if steps:
            pairs = zip(body.pop("branches"), steps, strict=True)
            body |= {"protocol": "saga", "steps": [one | {"name": one["participant"]} | more for one, more in pairs]}
        body["locks"] = [{"name": name} for name in locks]
        self.ask(caller, "PUT", f"transactions/{caller}-{number}", body)
        return f"{caller}-{number}"

    def burst(self, count, caller, **options):
        with ThreadPoolExecutor(8) as pool:
            return list(pool.map(lambda _: self.submit(caller, **options), range(count)))

    def stream(self, rate, seconds, caller, **options):
        """Submits at a steady rate, whatever the answers."""
        began, sent = time.monotonic(), []
        with ThreadPoolExecutor(16) as pool:
            for number in range(int(rate * seconds)):
                time.sleep(max(0, began + number / rate - time.monotonic()))
                sent.append(pool.submit(self.submit, caller, **options))
        return [one.result() for one in sent]

    def outcomes(self, xids):
        def outcome(xid):
            return wait_until(lambda: self.ask("ops", "GET", f"transactions/{xid}").member("outcome"), xid)

        return Counter(map(outcome, xids))

    def sold(self):
        return int(self.postgres.execute("inventory", f"SELECT sum({PLENTY} - quantity) FROM stock")[0][0])

    def expect_agreement(self):
        wait_until(lambda: not self.postgres.prepared_transactions(), "all branches have ended")
        paid = self.postgres.execute("order", f"SELECT sum({PLENTY} - balance) FROM customer_balance")
        assert paid == [(self.sold(),)]


@pytest.fixture
def running():
    with contextlib.ExitStack() as stack:
        yield stack


# Each is what the other team has sent before the orders begin, and what it sends each second beside them.
NEIGHBOURS = {
    "batch": (10_000, 0, {"timeout": "1h"}),
    "single_branches": (100, CAPACITY, {"names": ["inventory"]}),
    "dead_service": (0, 5, {"names": ["inventory", "payment"], "timeout": "2m", "sku": str(ROWS)}),
    "failing_payloads": (80, 0, {"timeout": "1h", "sku": "bad{}"}),
    "other_token": (200, 3 * CAPACITY, {}),
}


@pytest.mark.parametrize(("neighbour", "language"), [*((one, "cpp") for one in NEIGHBOURS), ("single_branches", "go")])
def test_orders_beside_a_neighbour(neighbour, language, running, tmp_path):
    shop, (before, rate, options) = Shop(running, tmp_path, language), NEIGHBOURS[neighbour]
    caller = "job" if neighbour == "other_token" else "shop"
    if language != "cpp":  # The guide advises this limit for a library with slow handlers.
        shop.ask("ops", "PUT", "participants/inventory", {"base_url": shop.inventory, "max_concurrent_calls": WORKERS})
    if neighbour != "dead_service":
        shop.slow_down()
    shop.burst(before, caller, **options)
    with ThreadPoolExecutor(1) as thread:
        other = thread.submit(shop.stream, rate, 50, caller, **options)
        outcomes = shop.outcomes(shop.stream(1, 40, "shop"))
        other.result()
    print(f"\nbeside {neighbour}, {language}: {outcomes['committed']} of 40 orders commit")
    assert outcomes == {"committed": 40}


JOB_CAPACITY = 20
HOLD_AND_PIVOT = ({"hold": True}, {"pivot": True})


def undos(shop):
    """The payment service is down, so the sagas reach their deadline together."""
    xids = shop.burst(1000, "job", names=["inventory", "payment"], timeout="20s", steps=[{"compensation": {}}] * 2)
    wait_until(lambda: shop.sold() == len(xids), "the first steps are done")
    shop.slow_down(rate=JOB_CAPACITY)
    shop.outcomes(xids[-1:])


def holds_beside_a_dead_pivot(shop):
    shop.burst(1000, "job", names=["order", "payment"], timeout="1h", steps=HOLD_AND_PIVOT)


def holds_after_a_hand_over(shop):
    shop.slow_down(rate=JOB_CAPACITY)
    shop.burst(2000, "job", timeout="1h", steps=HOLD_AND_PIVOT)
    shop.ask("ops", "POST", "cluster/transfer", {"reason": "maintenance"})


def thirty_stores(shop):
    shop.slow_down(rate=JOB_CAPACITY)
    url = shop.running.enter_context(FakeParticipant()).url
    for number in range(30):
        shop.ask("ops", "PUT", f"participants/store-{number}", {"base_url": url})
        shop.burst(100, "job", names=["inventory", f"store-{number}"], timeout="1h")


@pytest.mark.parametrize("job", [undos, holds_beside_a_dead_pivot, holds_after_a_hand_over, thirty_stores])
def test_orders_beside_a_job(job, running, tmp_path):
    shop = Shop(running, tmp_path)
    job(shop)
    outcomes = shop.outcomes(shop.stream(4, 30, "shop"))
    print(f"\nbeside {job.__name__}: {outcomes['committed']} of 120 orders commit")
    assert outcomes == {"committed": 120}


def test_overload_behind_a_lock(running, tmp_path):
    shop, rate, sale = Shop(running, tmp_path), 4, {"sku": "0", "locks": ["sku:0"]}
    shop.slow_down(rate=WORKERS * rate)  # One worker at a time gets the row.
    shop.stream(2.5 * rate, 120, "shop", **sale)
    sold, began = shop.sold(), time.monotonic()
    last = shop.stream(2.5 * rate, 30, "shop", **sale)
    reached = (shop.sold() - sold) / (time.monotonic() - began)
    print(f"\n2.5 times the rate of a row with a lock: {reached:.1f} commits a second, {reached / rate:.0%}")
    shop.outcomes(last)
    shop.expect_agreement()


@pytest.mark.parametrize(("factor", "protocol"), [(1.5, "2pc"), (3, "2pc"), (10, "2pc"), (3, "3pc")])
def test_overload(factor, protocol, running, tmp_path):
    shop = Shop(running, tmp_path, protocol=protocol)
    shop.slow_down()
    shop.stream(factor * CAPACITY, 120, "shop")
    sold, began = shop.sold(), time.monotonic()
    last = shop.stream(factor * CAPACITY, 30, "shop")
    rate = (shop.sold() - sold) / (time.monotonic() - began)
    print(f"\n{factor} times the capacity, {protocol}: {rate:.1f} commits a second, {rate / CAPACITY:.0%}")
    shop.outcomes(last[-200:])
    shop.expect_agreement()


@pytest.mark.parametrize("event", ["hand_over", "rolling_restart"])
def test_a_change_of_leader(event, running, tmp_path):
    shop = Shop(running, tmp_path)
    shop.slow_down("order", "customer_balance", 2 * CAPACITY)
    xids = shop.burst(1200, "shop", timeout="10m")
    under_way = len(xids) - shop.sold()
    if event == "hand_over":
        shop.ask("ops", "POST", "cluster/transfer", {"reason": "maintenance"})
    else:
        for node in shop.cluster.nodes:
            node.terminate()
            node.start()
            node.wait_for_url(f"{node.url}/readyz")
    outcomes = shop.outcomes(xids)
    print(f"\n{event} with {under_way} orders under way: {outcomes['aborted']} abort")
    shop.expect_agreement()
    assert outcomes == {"committed": len(xids)}
