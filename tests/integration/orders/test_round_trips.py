"""What an order costs its databases, counted: a guard of speed that needs no clock."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from postgres import UNSYNCED, PostgresCluster
from round_trips import RoundTrips
from secret_files import file_for, header_for, node_settings
from shop import Order, Shop
from stack import Cluster, call, wait_until

USE = "{0}-{0}.{0}.{0}".format("4f2a" * 4)
ENTER = ["BEGIN", "SET default_transaction_read_only", "COMMIT AND CHAIN", "INSERT INTO concordat_branch", "INSERT INTO concordat_use",
         "COMMIT AND CHAIN", "INSERT INTO concordat_outcome", "DECLARE concordat_guard"]
LEAVE = ["CLOSE concordat_guard", "SET CONSTRAINTS ALL IMMEDIATE", "RESET ALL", "DISCARD SEQUENCES", "SELECT set_config('lock_timeout'",
         "SELECT set_config(", "PREPARE TRANSACTION"]
PLACE = [*ENTER, "WITH paid AS (UPDATE customer_balance"]
LINE = ["INSERT INTO order_line", "INSERT INTO concordat_outbox"]
INVENTORY = [[*ENTER[:1], *ENTER[3:-1], "WITH changed AS (UPDATE stock", *LEAVE[1:]], ["COMMIT PREPARED"]]
# The order's handler waits for its number.
ORDER = {
    "with its number": [PLACE, [*LINE, "SELECT pg_catalog.pg_current_xact_id()"], ["SELECT concordat_keep_result"], LEAVE, ["COMMIT PREPARED"]],
    "without a result": [PLACE, [*LINE, *LEAVE], ["COMMIT PREPARED"]],
}


@pytest.fixture(scope="module")
def heard() -> Iterator[RoundTrips]:
    with PostgresCluster(settings=UNSYNCED) as cluster, RoundTrips(cluster) as heard:
        yield heard


@pytest.fixture(scope="module")
def shop(heard: RoundTrips, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shop]:
    folder = tmp_path_factory.mktemp("counted")
    with Cluster(1, folder, node_settings()) as cluster:
        cluster.start()
        shop = Shop(cluster, heard, folder)  # type: ignore[arg-type]
        shop.inventory.command += ["--secret-file", file_for("inventory")]
        try:
            shop.start()
            shop.fill({"lamp": 100}, {"ada": 1000})
            yield shop
        finally:
            shop.close()


def place(heard: RoundTrips, shop: Shop, name: str) -> tuple[list[list[str]], list[str]]:
    """Round trips of an order, and what the server had to prepare, without what services ask at other times."""
    heard.trips.clear()
    heard.prepared.clear()
    assert shop.submit(Order(name, "ada", "lamp", 1)) == "committed"
    shop.wait_until_settled()
    others = ("SELECT current_setting", "SELECT p.gid", "SELECT CASE WHEN concordat_has_identity()", "NOTIFY", "DELETE")
    return ([trip for trip in heard.trips if not trip[0].startswith(others)],
            [text for text in heard.prepared if not text.startswith(others)])


@pytest.mark.parametrize("kind", ORDER)
def test_statements_and_round_trips_of_an_order(heard: RoundTrips, shop: Shop, kind: str) -> None:
    """Everybody pays for each statement and round trip more. Only what names an order is read, checked and planned for it: the
    rest once for each connection, of which the services have some."""
    shop.ASKS_FOR_NUMBERS = kind == "with its number"
    for number in range(50):
        name = f"{kind.split()[0]}-{number}"
        trips, prepared = place(heard, shop, name)
        if all(f":{name}:" in text for text in prepared):
            break
    assert len(prepared) == 4, prepared
    expected = [*ORDER[kind], *INVENTORY]
    assert len(trips) == len(expected), trips
    for trip in trips:
        same = [other for other in expected if len(other) == len(trip) and all(map(str.startswith, trip, other))]
        assert same, trip
        expected.remove(same[0])


def test_branches_of_a_batch_share_round_trips(heard: RoundTrips, shop: Shop) -> None:
    """Under load nearly all branches come in batches: one commit for all their rows, one for what they
    accept, and few round trips to end them."""
    goods = [f"article-{number}" for number in range(6)]
    shop.fill(dict.fromkeys(goods, 1), {})

    def ask(operation: str) -> bool:
        orders = [{"xid": f"of-{sku}", "branch": 1, "operation": operation, "epoch": 1, "attempt": 1,
                   "payload": {"sku": sku, "quantity": 1}, "use": USE} for sku in goods]
        answer = call("POST", f"{shop.inventory_url}/v1/branches:batch", {"operations": orders}, headers=header_for("inventory"))
        return all(one["status"] == 200 for one in answer.json["answers"])

    def trips_with(start: str) -> list[list[str]]:
        return [[text.split(" (")[0] for text in trip] for trip in heard.trips if any(text.startswith(start) for text in trip)]

    heard.trips.clear()
    wait_until(lambda: ask("prepare"), "all have voted")
    assert trips_with("INSERT INTO concordat_branch (")[0] == [
        "BEGIN", "SET LOCAL synchronous_commit = off", "INSERT INTO concordat_branch", "INSERT INTO concordat_use", "COMMIT"]
    heard.trips.clear()  # A slow prepare is repeated, which also updates its row.
    wait_until(lambda: ask("pre-commit"), "all have accepted the decision of quorum 3PC")
    assert trips_with("UPDATE concordat_branch") == [
        ["BEGIN", "SET LOCAL enable_seqscan = off", "UPDATE concordat_branch SET", "COMMIT"]]
    wait_until(lambda: ask("commit"), "all are committed")
    ended = sorted(len(trip) for trip in trips_with("COMMIT PREPARED")[:2])
    assert ended == [2, 4], trips_with("COMMIT PREPARED")
