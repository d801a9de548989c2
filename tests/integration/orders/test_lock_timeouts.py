"""The shop follows the manual's rule for deadlocks: the service that is prepared first gives up first."""

# Records the setting under which a branch changes the table.
OBSERVE = """
CREATE TABLE seen_timeout (lock_timeout interval);
CREATE FUNCTION record_timeout() RETURNS trigger LANGUAGE plpgsql AS
    $$ BEGIN INSERT INTO seen_timeout VALUES (current_setting('lock_timeout')::interval); RETURN NULL; END $$;
CREATE TRIGGER record_timeout AFTER UPDATE ON {table} EXECUTE FUNCTION record_timeout()
"""


def test_the_inventory_waits_less_for_a_lock_than_the_order_service(shop, new_order):
    tables = {shop.INVENTORY: "stock", shop.ORDERS: "customer_balance"}
    for database, table in tables.items():
        shop.postgres.execute(database, OBSERVE.format(table=table))
    try:
        assert shop.submit(new_order()) == "committed"
        shop.wait_until_settled()
        inventory, order = (
            shop.postgres.execute(database, "SELECT lock_timeout FROM seen_timeout")[0][0].total_seconds()
            for database in tables
        )
    finally:
        for database in tables:
            shop.postgres.execute(database, "DROP FUNCTION record_timeout CASCADE; DROP TABLE seen_timeout")
    assert 0 < inventory <= order - 1
