#pragma once

// The transactional outbox on MySQL and MariaDB. See docs/guides/events.md.
//
// publish() adds an INSERT to the caller's transaction, and concordat-relay forwards the message to
// Kafka after the commit. To keep the order of a key, lock the business row first and publish last.
//
// Threading: that of the transaction. Errors: only `invalid_message`, after which the transaction
// can go on. The INSERT travels with the next round trip; if it fails, the transaction fails. Like
// add(), publish() throws MysqlException if an earlier statement has failed.

#include <concordat/cxx23.hpp>
#include <concordat/mysql.hpp>
#include <concordat/outbox_message.hpp>

#include <span>
#include <string>
#include <vector>

namespace concordat::outbox {

/// Publishes with MysqlDatabase::transaction(). Returns the event id.
CONCORDAT_OF_MYSQL [[nodiscard]] std::expected<std::string, PublishError>
publish(MysqlTransaction& transaction, const Message& message);

/// Publishes with a branch. Returns the event id. A reservation's `reserve` commits before the
/// decision, so publish in its `confirm`.
CONCORDAT_OF_MYSQL [[nodiscard]] std::expected<std::string, PublishError>
publish(const MysqlBranch& branch, const Message& message);

/// The same for each message in turn, but with few statements. If one is invalid, it adds none.
CONCORDAT_OF_MYSQL [[nodiscard]] std::expected<std::vector<std::string>, PublishError>
publish_all(const MysqlBranch& branch, std::span<const Message> messages);

} // namespace concordat::outbox
