#pragma once

// The business statements of an order, which both baselines send.

namespace concordat::bench {

// As the examples have them (participant-sdk/examples), and what outbox::publish() writes.
inline constexpr const char* pay = "UPDATE customer_balance SET balance = balance - $2::bigint "
                                   "WHERE customer = $1 AND balance >= $2::bigint";
inline constexpr const char* place =
    "INSERT INTO customer_order (id, customer, sku, quantity, amount) "
    "VALUES ($1, $2, $3, $4::bigint, $5::bigint)";
inline constexpr const char* announce =
    "INSERT INTO concordat_outbox (topic, key, type, payload) VALUES "
    "('order', convert_to($1, 'UTF8'), 'order.placed', "
    "convert_to($2, 'UTF8'))";
inline constexpr const char* take = "UPDATE stock SET quantity = quantity - $2::bigint "
                                    "WHERE sku = $1 AND quantity >= $2::bigint";

} // namespace concordat::bench
