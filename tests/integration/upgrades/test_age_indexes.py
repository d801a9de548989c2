"""A database of 0.7.0 gets the indexes for clean-up while the services of the last release take orders."""

import subprocess
from contextlib import ExitStack, closing
from functools import partial

import psycopg
import pytest
import released
from aged_postgres import add_expiring, expired_rows, install_release
from earlier import EarlierShop
from postgres import UNSYNCED, PostgresCluster
from shop import Customers, Order, Shop
from stack import Cluster, program, wait_until

INDEXES = "SELECT indexrelid::regclass::text, indisvalid FROM pg_index WHERE indexrelid::regclass::text ~ '_(at|age)$'"
BUILDER = "FROM pg_stat_progress_create_index"


@pytest.fixture
def shop(tmp_path):
    programs = released.build(released.LAST, *released.PROGRAMS)
    with PostgresCluster(settings=UNSYNCED) as postgres:
        with pytest.MonkeyPatch.context() as environment:
            environment.setenv("CONCORDAT_BUILD_DIR", str(programs.parent))
            cluster = Cluster(1, tmp_path)
            shop = EarlierShop(cluster, postgres, tmp_path, in_a_hurry=False)
        with cluster, closing(shop):
            shop.inventory.command += ["--recovery-interval-ms", "20"]
            cluster.start()
            for database in (Shop.ORDERS, Shop.INVENTORY):
                postgres.create_database(database)
            install_release(partial(postgres.execute, Shop.INVENTORY), "0.7.0")
            # The migration itself replaces the indexes of a database that was never used.
            postgres.execute(Shop.INVENTORY, "INSERT INTO concordat_outcome VALUES ('used', 0, 'aborted')")
            subprocess.run(
                [program("concordat"), "schema", "apply", "--database", postgres.url(Shop.INVENTORY)], check=True
            )
            shop.start_services()
            shop.fill({"0": 10**6, "1": 10**6}, {"0": 10**8, "1": 10**8})
            yield shop


def test_the_build_survives_interruptions_and_fails_no_order(shop):
    url, sql = shop.postgres.url(Shop.INVENTORY), partial(shop.postgres.execute, Shop.INVENTORY)

    def start_and_await(text):
        words = [program("concordat"), "schema", "index", "--database", url]
        command = stack.enter_context(subprocess.Popen(words, stderr=subprocess.PIPE, text=True))
        stack.callback(command.kill)
        assert any(text in line for line in command.stderr)
        return command

    with ExitStack() as stack:
        customers = Customers(shop, 2, lambda who, number: Order(f"o-{who}-{number}", str(who), str(who), 1))
        stack.callback(customers.close)
        customers.resume()
        with psycopg.connect(url, autocommit=True) as session:
            session.execute("BEGIN; INSERT INTO concordat_outcome VALUES ('x', 0, 'aborted'); PREPARE TRANSACTION 'x'")
        sql(f"ALTER DATABASE {Shop.INVENTORY} SET lock_timeout = '100ms'")

        first = start_and_await("waiting for the prepared transaction x")
        sql(f"SELECT pg_terminate_backend(pid) {BUILDER}")
        assert first.wait(60) != 0
        assert {("concordat_outcome_by_age", False), ("concordat_branch_created_at", True)} <= set(sql(INDEXES))

        start_and_await("waiting for the prepared transaction x").kill()
        last = start_and_await("waiting for an earlier run")
        assert customers.wait_for_outcomes(10, 60)
        sql("ROLLBACK PREPARED 'x'")
        assert last.wait(60) == 0
        assert sorted(sql(INDEXES)) == [
            (f"concordat_{name}_by_age", True) for name in ("branch", "outcome", "result", "use")
        ]

        add_expiring(sql, 3000, -20_000, 25 * 86_400)
        wait_until(lambda: expired_rows(sql) == [0, 0, 0], "the released service cleans up")
        customers.pause()
    shop.wait_until_settled()
    assert set(customers.outcomes.values()) == {"committed"}
    assert shop.imbalances(customers.committed()) == []
