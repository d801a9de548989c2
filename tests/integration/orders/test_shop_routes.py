"""The shop's routes take only their own methods, and read the names in their paths as URLs write them."""

import pytest
from stack import call


@pytest.mark.parametrize("method", ["DELETE", "POST", "PATCH"])
def test_a_wrong_method_is_rejected(shop, method):
    urls = [f"{shop.orders_url}/orders/any", f"{shop.orders_url}/balances/ada", f"{shop.inventory_url}/stock/lamp"]
    assert [call(method, url, {}).status for url in urls] == [405] * 3
    assert call("GET", f"{shop.orders_url}/orders").status == 405


@pytest.mark.parametrize(
    ("service", "path", "table", "key", "count"),
    [
        ("orders", "balances", "customer_balance", "customer", "balance"),
        ("inventory", "stock", "stock", "sku", "quantity"),
    ],
)
def test_a_path_is_decoded_unless_a_row_has_its_raw_form(shop, postgres, service, path, table, key, count):
    url = f"{getattr(shop, f'{service}_url')}/{path}"
    postgres.execute(service, f"INSERT INTO {table} VALUES ('old%40example.org', 0)")
    names = {"new%40example.org": "new@example.org", "old%40example.org": "old%40example.org", "50%": "50%"}
    try:
        for written, meant in names.items():
            assert call("PUT", f"{url}/{written}", {count: 0}).member(key) == meant
            assert call("GET", f"{url}/{written}").json == {key: meant, count: 0}
        assert [call("PUT", f"{url}/{written}", {count: 0}).status for written in ("a%00", "a%ff")] == [400, 400]
    finally:
        postgres.execute(service, f"DELETE FROM {table} WHERE {key} = ANY(%s)", (list(names.values()),))
