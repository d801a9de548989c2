"""The example programs of the last release run with the current library, schema and node.

Their only changes are the changelog's upgrade steps, which each language.json lists.
tests/scenes/test_other_versions.py tests its libraries.
"""

from contextlib import ExitStack

import pytest
from language import LANGUAGES, Language
from stack import Cluster, call, free_ports, wait_until
from suites import run_suite

pytestmark = [
    pytest.mark.timeout(3000),  # without a cache, the programs are built first
    pytest.mark.sampled("name"),
]

START_SECONDS = 300


@pytest.mark.parametrize("name", LANGUAGES)
def test_the_shop_commits_and_aborts(name, postgres, new_database, tmp_path):
    language = Language(name, "released-examples")
    language.install()
    orders, stock = new_database(), new_database()

    def buy(program, xid, quantity):
        done = language.run(program, xid, "lamp", str(quantity), CONCORDAT_COORDINATORS=node)
        printed = (done.stdout + done.stderr).strip()
        wait_until(
            lambda: call("GET", f"{node}/v1/transactions/{xid}").member("state") in ("committed", "aborted"),
            f"the transaction ends after: {printed}",
        )
        return done.returncode, printed

    def start(program, participant, database):
        [port] = free_ports(1)
        service = language.service(program, port, postgres.url(database), tmp_path / f"{program}.log", [node])
        service.start()
        running.callback(service.kill)
        service.wait_for_url(f"{node}/v1/participants/{participant}", START_SECONDS)
        wait_until(lambda: call("GET", f"http://127.0.0.1:{port}/v1/branches/").status, "it listens", START_SECONDS)

    with Cluster(1, tmp_path, {"log.fsync": "false"}) as cluster, ExitStack() as running:
        cluster.start()
        [node] = cluster.urls
        start("service", "orders", orders)
        start("inventory", "inventory", stock)
        postgres.execute(stock, "INSERT INTO stock VALUES ('lamp', 10)")
        assert buy("checkout", f"released-{name}-1", 2) == (0, "committed")
        code, reason = buy("saga" if "saga" in language.told else "checkout", f"released-{name}-2", 20)
        assert code == 1 and "out of stock" in reason
    assert postgres.execute(orders, "SELECT * FROM orders") == [(f"released-{name}-1", 2)]
    assert postgres.execute(stock, "SELECT quantity FROM stock") == [(8,)]


@pytest.mark.parametrize("name", [name for name in LANGUAGES if "examples" in Language(name).told["suites"]])
def test_the_other_examples_pass_their_tests(name, postgres, new_database):
    run_suite(Language(name, "released-examples"), "examples", DATABASE_URL=postgres.url(new_database()))
