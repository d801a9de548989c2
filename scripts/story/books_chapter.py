"""The demo's last chapter: a report across both databases adds up while customers keep ordering."""

from __future__ import annotations

from contextlib import closing

import psycopg
from shop import Customers, Order, Shop  # type: ignore[import-not-found]
from snapshots import cut_snapshots, read_snapshot  # type: ignore[import-not-found]
from voice import DemoFailure, chapter, done, expect, say

CANDLES = 100_000
BUYERS = ("ida", "jon", "kim", "lea")
PLAIN_REPORTS = 20
SOLD = "SELECT sku, sum(quantity)::bigint FROM order_line GROUP BY sku"
LEFT = "SELECT sku, quantity FROM stock"


def add_up_books(shop: Shop, committed: set[str]) -> None:
    """`committed` has the orders of the earlier chapters."""
    chapter(f"Orders and stock are reconciled while {len(BUYERS)} customers keep ordering candles")
    shop.fill({"candle": CANDLES}, dict.fromkeys(BUYERS, CANDLES))
    with closing(Customers(shop, len(BUYERS), candle_order)) as customers:
        customers.resume()
        report_without_cut(shop, customers)
        report_through_cut(shop, customers)
        customers.pause()
    shop.wait_until_settled()
    if wrong := shop.imbalances(committed | customers.committed()):
        raise DemoFailure("the books do not balance:\n" + "\n".join(wrong))
    done(f"the customers stop: all stock and all balances add up, over {len(shop.orders_placed())} orders")
    expect(shop.postgres.prepared_transactions() == [], "no transaction is left in doubt")


def candle_order(buyer: int, number: int) -> Order:
    return Order(f"candle-{BUYERS[buyer]}-{number}", BUYERS[buyer], "candle", 1, unit_price=1)


def adds_up(shop: Shop, sold: dict[str, int], left: dict[str, int]) -> bool:
    return all(sold.get(article, 0) + left[article] == units for article, units in shop.stock_at_start.items())


def report_without_cut(shop: Shop, customers: Customers) -> None:
    wrong = 0
    for _ in range(PLAIN_REPORTS):
        customers.wait_for_outcomes(1, 60)
        wrong += not adds_up(shop, dict(shop.postgres.execute(Shop.ORDERS, SOLD)), shop.stock())
    say(f"   reading one database after the other, {wrong} of {PLAIN_REPORTS} reports do not add up")


def report_through_cut(shop: Shop, customers: Customers) -> None:
    urls = {
        Shop.ORDER_PARTICIPANT: shop.postgres.url(Shop.ORDERS),
        Shop.INVENTORY_PARTICIPANT: shop.postgres.url(Shop.INVENTORY),
    }
    with cut_snapshots(shop.cluster.urls, urls, f"--ca={shop.certificates.authority}") as snapshots:
        done("concordat snapshot takes a consistent snapshot: commits wait until both databases have a snapshot")

        def read(participant: str, query: str) -> dict[str, int]:
            with psycopg.connect(urls[participant]) as session:
                return dict(read_snapshot(session, snapshots.ids[participant], query))

        sold = read(Shop.ORDER_PARTICIPANT, SOLD)
        expect(
            customers.wait_for_outcomes(10, 120), "the report reads the orders, waits for 10 more, and reads the stock"
        )
        left = read(Shop.INVENTORY_PARTICIPANT, LEFT)
    say(f"   {'article':<10}{'at start':>10}{'sold':>8}{'left':>8}")
    for article, units in shop.stock_at_start.items():
        say(f"   {article:<10}{units:>10}{sold.get(article, 0):>8}{left[article]:>8}")
    expect(adds_up(shop, sold, left), "in the consistent snapshot, every article adds up")
