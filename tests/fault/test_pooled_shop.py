"""The shop behind a transaction pool of four sessions, while its services and the pooler are killed.

CONCORDAT_CYCLES sets the number of kills.
"""

import itertools
import os
import random

import psycopg
from clients import FAST
from pgbouncer import STATE_OF_SESSION, PgBouncer
from postgres import UNSYNCED, PostgresCluster
from shop import Customers, Order, Shop
from stack import Cluster, wait_until

CYCLES = int(os.environ.get("CONCORDAT_CYCLES", "6"))
WORKERS = 8


def test_the_books_balance_and_another_client_finds_clean_sessions(tmp_path, rng):
    choices = [random.Random(rng.random()) for _ in range(WORKERS)]

    def next_order(worker, number):
        sku = choices[worker].choice(("lamp", "lamp", "desk"))
        return Order(f"pooled-{worker}-{number}", f"customer-{worker}", sku, 1)

    def state_of_a_session():
        with psycopg.connect(pooler.url(Shop.INVENTORY), autocommit=True) as other:
            return other.execute(STATE_OF_SESSION).fetchall()

    with (
        PostgresCluster(settings=UNSYNCED) as postgres,
        Cluster(1, tmp_path, FAST) as cluster,
        PgBouncer(postgres, "transaction", size=4) as pooler,
    ):
        cluster.start()
        shop = Shop(cluster, postgres, tmp_path)
        shop.go_through(pooler)
        customers = Customers(shop, WORKERS, next_order)
        try:
            shop.start()
            shop.fill({"lamp": 10**7, "desk": 5}, {f"customer-{worker}": 10**8 for worker in range(WORKERS)})
            for victim in itertools.islice(itertools.cycle((pooler, *shop.services)), CYCLES):
                customers.resume()
                assert customers.wait_for_outcomes(rng.randint(10, 30), seconds=60), shop.log_tails()
                assert state_of_a_session() == [(f"role {postgres.user}",)]
                victim.kill()
                victim.start()
                wait_until(lambda: customers.wait_for_outcomes(WORKERS, seconds=1), "orders go on")
                customers.pause()
                shop.wait_until_ready()
                shop.wait_until_settled()
                assert shop.imbalances(customers.committed()) == []
        finally:
            customers.close()
            shop.close()
    print(f"{len(customers.committed())} of {len(customers.outcomes)} orders committed under {CYCLES} kills")
    assert 0 < len(customers.committed()) < len(customers.outcomes)
