// Publishing a message together with a business change: the transactional outbox.
//
// What: publish() writes the message into the outbox table inside the caller's transaction, an
// ordinary one or one that ends with PREPARE TRANSACTION. concordat-relay forwards it to Kafka once
// that transaction has committed. If it rolls back, the message never existed.
// Why: a service that writes to its database and to a broker separately can lose one of the two.
//
// Order: messages of one key reach Kafka in the order in which their transactions committed, if
// those transactions exclude each other: take the lock of the business row first, publish last.
// Delivery: at least once. Every delivery carries the same event id, which concordat::inbox uses to
// act on it once.
//
// Threading: like the transaction it is given; no state of its own but two atomics.
// Ownership: nothing is kept after the call. Durability: that of the transaction.
// Errors: PublishError. After `database_error` the transaction is unusable and must be rolled back;
// after any other error nothing was written and it goes on. No exception leaves these functions.
#pragma once

#include <concordat/component.hpp>
#include <concordat/cxx23.hpp>
#include <concordat/outbox_message.hpp>
#include <concordat/pqxx.hpp>
#include <concordat/statement.hpp>
#include <concordat/strict.hpp>

#include <span>
#include <string>
#include <vector>

namespace concordat::outbox {

// Returns the event id. A pqxx::nontransaction that has sent no BEGIN gets `invalid_message`,
// because the event would commit alone. That check costs each nontransaction a round trip.
CONCORDAT_OF_OUTBOX [[nodiscard]] std::expected<std::string, PublishError>
publish(pqxx::transaction_base& transaction, const Message& message);

// The same as a statement, to travel with others: branch.add(*outbox::statement(message)). The
// event id is the message's, or one that the database makes and nobody learns here.
CONCORDAT_OF_OUTBOX [[nodiscard]] std::expected<Statement, PublishError>
statement(const Message& message);

// Few statements for many messages. Add them in their order.
CONCORDAT_OF_OUTBOX [[nodiscard]] std::expected<std::vector<Statement>, PublishError>
statements(std::span<const Message> messages);

// Wakes a relay that has gone to sleep for want of rows: worth up to 50 ms of latency for a service
// that publishes rarely. Call it after the commit, on a connection without an open transaction; at
// most one call in 20 ms per process reaches the database. Never inside the publishing transaction:
// NOTIFY makes commits wait for each other. False: not sent, which does no harm.
bool wake(PqxxConnection& connection) noexcept;

} // namespace concordat::outbox
