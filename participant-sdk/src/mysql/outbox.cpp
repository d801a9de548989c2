#include "participant-sdk/src/outbox/message_checks.hpp"

#include <concordat/mysql_outbox.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <random>

namespace concordat::outbox {
namespace {

// Version 4 (RFC 9562). MySQL cannot return the id that it would make itself.
std::string random_uuid() {
    thread_local std::random_device random;
    const std::uint32_t second = (random() & 0xffff'0fffU) | 0x4000U;
    const std::uint32_t third = (random() & 0x3fff'ffffU) | 0x8000'0000U;
    return fmt::format("{:08x}-{:04x}-{:04x}-{:04x}-{:04x}{:08x}", random(), second >> 16U,
                       second & 0xffffU, third >> 16U, third & 0xffffU, random());
}

MysqlValue bytes_or_null(const std::optional<std::string>& bytes) {
    return bytes ? MysqlValue(MysqlBytes{*bytes}) : MysqlValue(nullptr);
}

std::expected<std::vector<std::string>, PublishError>
add_inserts(auto& transaction, std::span<const Message> messages) {
    std::vector<std::string> ids;
    const auto inserts = inserts_for<MysqlStatement>(
        messages,
        "INSERT INTO concordat_outbox (event_id, topic, event_key, type, headers, payload) VALUES ",
        [&ids](MysqlStatement& insert, const Message& message, const auto& headers) {
            auto& id =
                ids.emplace_back(message.event_id.empty() ? random_uuid() : message.event_id);
            std::ranges::transform(id, id.begin(), [](char c) {
                return c >= 'A' && c <= 'F' ? static_cast<char>(c - 'A' + 'a') : c;
            });
            insert.sql += "(?, ?, ?, ?, ?, ?)";
            insert.values.insert(insert.values.end(),
                                 {id, message.topic, bytes_or_null(message.key),
                                  MysqlBytes{message.type}, headers,
                                  bytes_or_null(message.payload)});
        });
    if (!inserts) {
        return std::unexpected(inserts.error());
    }
    for (const MysqlStatement& insert : *inserts) {
        transaction.add(insert);
    }
    return ids;
}

std::expected<std::string, PublishError> add_insert(auto& transaction, const Message& message) {
    return add_inserts(transaction, {&message, 1}).transform([](auto&& ids) {
        return ids.front();
    });
}

} // namespace

std::expected<std::string, PublishError> publish(MysqlTransaction& transaction,
                                                 const Message& message) {
    return add_insert(transaction, message);
}

std::expected<std::string, PublishError> publish(const MysqlBranch& branch,
                                                 const Message& message) {
    return add_insert(branch, message);
}

std::expected<std::vector<std::string>, PublishError>
publish_all(const MysqlBranch& branch, std::span<const Message> messages) {
    return add_inserts(branch, messages);
}

} // namespace concordat::outbox
