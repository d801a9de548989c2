#pragma once

// Converts the tables of the shop of version 0.9.0. A new service does not need this file.

namespace example {

/// Those tables had no numbers, and stored the further lines of a cart as orders with the ids ID:2,
/// ID:3 and so on.
///
/// The SDK runs this in one transaction, and in one replica at a time. It waits for the locks of
/// prepared orders, which the service's recovery ends meanwhile. Once done, it takes no lock.
inline constexpr const char* upgrade_tables = R"(
DO $$ BEGIN
IF EXISTS (SELECT FROM pg_attribute
            WHERE attrelid = 'customer_order'::regclass AND attname = 'sku') THEN
    LOCK TABLE customer_order;
    INSERT INTO order_line SELECT id, 1, sku, quantity FROM customer_order;
    WITH RECURSIVE entry (id, cart, line, customer) AS (
        SELECT id, id, 1, customer FROM customer_order
        UNION ALL
        SELECT further.id, cart, line + 1, customer
          FROM entry JOIN customer_order further USING (customer)
         WHERE further.id = cart || ':' || line + 1 AND further.amount = 0)
    UPDATE order_line SET order_id = entry.cart, line = entry.line
      FROM entry WHERE order_id = entry.id AND entry.line > 1;
    DELETE FROM customer_order WHERE NOT EXISTS (SELECT FROM order_line WHERE order_id = id);
    ALTER TABLE customer_order DROP sku, DROP quantity,
        ADD number bigint GENERATED ALWAYS AS IDENTITY (START 1001) UNIQUE;
END IF;
END $$;)";

} // namespace example
