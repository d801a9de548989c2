#pragma once

// The business statements of an order, which both baselines send.

namespace concordat::bench {

// As the examples have them (participant-sdk/examples), and what outbox::publish() writes.
inline constexpr const char* place =
    "WITH paid AS (UPDATE customer_balance SET balance = balance - $3::bigint "
    "WHERE customer = $2 AND balance >= $3::bigint RETURNING customer) "
    "INSERT INTO customer_order (id, customer, amount) "
    "SELECT $1, customer, $3::bigint FROM paid RETURNING number";
inline constexpr const char* add_line = "INSERT INTO order_line VALUES ($1, 1, $2, $3::bigint)";
inline constexpr const char* announce =
    "INSERT INTO concordat_outbox (topic, key, type, payload) VALUES "
    "('order', convert_to($1, 'UTF8'), 'order.placed', "
    "convert_to($2, 'UTF8'))";
inline constexpr const char* take = "UPDATE stock SET quantity = quantity - $2::bigint "
                                    "WHERE sku = $1 AND quantity >= $2::bigint";

} // namespace concordat::bench
