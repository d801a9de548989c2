"""The workload derived from TPC-C keeps its data while nodes, services and PostgreSQL are killed."""

import os
import subprocess
from collections import Counter

from run_seed import generator
from stack import wait_until
from tpcc_runs import Wholesaler

ROUNDS = int(os.environ.get("CONCORDAT_CYCLES", "2"))


def wait_for_more_orders(shop):
    def count():
        return shop.postgres.execute("orders", "SELECT count(*) FROM orders")[0][0]

    wanted = count() + 100
    wait_until(lambda: count() >= wanted, "orders commit", explain=shop.cluster.log_tails)


def run_under_kills(shop, system, output):
    with output.open("w") as file, subprocess.Popen(shop.terminals(system, 3600), stdout=file) as terminals:
        try:
            for number in range(ROUNDS):
                victims = [shop.cluster.wait_for_leader(), *shop.services, shop.postgres]
                generator(f"{system} {number}").shuffle(victims)
                for victim in victims:
                    wait_for_more_orders(shop)
                    victim.kill()
                    victim.start()
            wait_for_more_orders(shop)
        finally:
            terminals.terminate()
    assert terminals.returncode == 0
    print(system, Counter((one.kind, one.result) for one in shop.note(output.read_text())))


def test_the_conditions_hold_under_kills(tmp_path):
    with Wholesaler() as shop:
        shop.start()
        for system in ("2pc", "saga"):
            run_under_kills(shop, system, tmp_path / system)
        assert shop.violations() == []

        # The check notices a lost branch in either database.
        shop.postgres.execute("inventory", "UPDATE stock SET s_order_cnt = s_order_cnt + 1 WHERE s_i_id = 1")
        shop.postgres.execute("orders", "DELETE FROM new_order WHERE no_o_id = 2")
        assert {3, 5, "the stock differs from the order lines"} <= set(shop.violations())
