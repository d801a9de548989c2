"""CONCORDAT_CHECKOUTS checkouts with results, under hand-overs and kills, give no result that differs from its row.

Three nodes call two replicas of each service through HAProxy. The order service and the inventory are the shop's,
and programs/parcel_service.cpp is a reservation.
"""

import itertools
import os
import threading
from collections import Counter
from contextlib import ExitStack, closing

from clients import FAST
from postgres import UNSYNCED, PostgresCluster
from shop import Customers, Order, Shop
from stack import Cluster, Program, call, free_ports, wait_until

CHECKOUTS = int(os.environ.get("CONCORDAT_CHECKOUTS", "1000"))
CHECKOUTS_PER_FAULT = 25
PARCELS = "parcels"
# Each customer orders in one way, and buys goods of the same name.
WAYS = ("2pc", "3pc", "held", "reserved-2pc", "reserved-3pc", "reserved-held")
BALANCER = "defaults\n timeout connect 5s\n timeout client 75s\n timeout server 75s\n mode http\n option redispatch 1\n"


class ReplicatedShop(Shop):
    def __init__(self, cluster, postgres, folder):
        super().__init__(cluster, postgres, folder)
        self.replicas, self.parcels, settings = {}, {}, BALANCER
        for binary, database, url in (
            ("order-service", self.ORDERS, self.orders_url),
            ("inventory-service", self.INVENTORY, self.inventory_url),
            ("parcel-service", PARCELS, f"http://127.0.0.1:{free_ports(1)[0]}"),
        ):
            settings += f"listen {database}\n bind {url.removeprefix('http://')}\n"
            for port in free_ports(2):
                command = [*self._service(binary, database, port, folder, False).command, "--advertise", url]
                self.replicas[Program(binary, command, folder / f"{binary}-{port}.log")] = port
                settings += f" server {port} 127.0.0.1:{port}\n"
        (folder / "haproxy.cfg").write_text(settings)
        command = ["/usr/sbin/haproxy", "-db", "-f", folder / "haproxy.cfg"]
        self.balancer = Program("haproxy", command, folder / "haproxy.log")

    @property
    def services(self):
        return [self.balancer, *self.replicas]

    def start(self):
        self.postgres.create_database(PARCELS)
        super().start()

    def wait_until_ready(self):
        for replica, port in self.replicas.items():
            replica.wait_for_url(f"http://127.0.0.1:{port}/readyz")

    def submit(self, order, first=0):
        """Insists until it knows the outcome, and then asks again. Both answers must have the results."""
        urls = itertools.islice(itertools.cycle(self.cluster.urls), first, None)

        def outcome():
            is_by_route = order.customer in ("2pc", "3pc")
            return self._ask_the_shop(order) if is_by_route else self._ask_a_node(order, next(urls))

        [told] = {wait_until(outcome, f"{order} has an outcome", explain=self.log_tails) for _ in range(2)}
        return told

    def _ask_the_shop(self, order):
        body = self.transaction(order)["branches"][0]["payload"] | {"protocol": order.customer}
        key = {"Idempotency-Key": order.order_id.removeprefix("order-")}
        answer = call("POST", f"{self.orders_url}/orders", body, 70, key)
        assert answer.status in (0, 201, 202, 409, 500, 502, 503), answer
        if answer.status == 201:
            self.numbers_told.add((order.order_id, answer.json["number"]))
        return {201: "committed", 409: "aborted"}.get(answer.status)

    def _ask_a_node(self, order, url):
        *reserves, protocol = order.customer.split("-")
        payment, goods = self.transaction(order)["branches"]
        asking = [payment, *({"participant": PARCELS, "payload": {}, "result": True} for _ in reserves)]
        body = {"protocol": protocol, "branches": [*asking, goods]}
        if protocol == "held":
            steps = [*(one | {"hold": True} for one in asking), goods | {"pivot": True}]
            body = {"protocol": "saga", "steps": [one | {"name": one["participant"]} for one in steps]}
        answer = call("PUT", f"{url}/v1/transactions/{order.order_id}", body)
        assert answer.status in (0, 200, 202, 429, 500, 503, 504), answer
        outcome = answer.status == 200 and answer.json["outcome"]
        if outcome == "committed":
            numbers = [branch.get("result", {}).get("number") for branch in answer.json["branches"]]
            self.numbers_told.add((order.order_id, numbers[0]))
            if reserves:
                self.parcels.setdefault(order.order_id, set()).add(numbers[1])
        return outcome


def hand_over(shop, rng):
    leader = shop.cluster.wait_for_leader()
    heir = rng.choice([node for node in shop.cluster.nodes if node is not leader])
    call("POST", f"{leader.url}/v1/cluster/transfer", {"to": heir.number})


def kill_leader(shop, _):
    shop.cluster.wait_for_leader().kill()


def kill_all_nodes(shop, _):
    shop.cluster.close()


def kill_replica(shop, rng):
    rng.choice(list(shop.replicas)).kill()


def kill_all_replicas(shop, _):
    for replica in shop.replicas:
        replica.kill()


def kill_databases(shop, _):
    shop.postgres.kill()
    shop.postgres.start()


def kill_everything(shop, rng):
    for fault in rng.sample((kill_all_nodes, kill_all_replicas, kill_databases), 3):
        fault(shop, rng)


FAULTS = (hand_over, kill_leader, kill_all_nodes, kill_replica, kill_all_replicas, kill_databases, kill_everything)


def next_order(worker, number):
    """Every tenth finds too few goods. A step on hold has then drawn a number that nobody may get."""
    way = WAYS[worker]
    return Order(f"order-{way}-{number}", way, way, 1 if number % 10 else 10**7, unit_price=1)


def test_each_result_is_that_of_its_row(tmp_path, rng):
    faults, moment = Counter(), threading.Event()
    with ExitStack() as stack:
        postgres = stack.enter_context(PostgresCluster(max_connections=400, settings=UNSYNCED))
        cluster = stack.enter_context(Cluster(3, tmp_path, FAST))
        shop = stack.enter_context(closing(ReplicatedShop(cluster, postgres, tmp_path)))
        cluster.start()
        shop.start()
        wait_until(lambda: call("GET", f"{cluster.urls[0]}/v1/participants/{PARCELS}").status == 200, "registration")
        shop.fill(dict.fromkeys(WAYS, 10**6), dict.fromkeys(WAYS, 10**9))
        customers = stack.enter_context(closing(Customers(shop, len(WAYS), next_order)))
        while len(customers.committed()) < CHECKOUTS:
            for fault in rng.sample(FAULTS, len(FAULTS)):
                customers.resume()
                customers.wait_for_outcomes(CHECKOUTS_PER_FAULT, seconds=60)
                moment.wait(rng.uniform(0, 0.05))
                fault(shop, rng)
                faults[fault.__name__] += 1
                moment.wait(rng.uniform(0, 0.2))
                cluster.restart_the_dead()
                shop.restart_the_dead()
                customers.pause()
            shop.wait_until_settled()
            assert shop.imbalances(customers.committed()) == []
            unconfirmed = "SELECT xid FROM parcel WHERE NOT is_confirmed"
            wait_until(lambda query=unconfirmed: not postgres.execute(PARCELS, query), "all reservations have ended")
            parcels = postgres.execute(PARCELS, "SELECT xid, number FROM parcel")
            assert shop.parcels == {xid: {number} for xid, number in parcels}
            ways = Counter(customer for customer, *_ in shop.orders_placed().values())
            print(f"{ways.total()} of {len(customers.outcomes)} committed: {dict(ways)}; {dict(faults)}", flush=True)
    assert {order_id for order_id, _ in shop.numbers_told} == customers.committed()
    assert min(ways[way] for way in WAYS) > CHECKOUTS / 20
