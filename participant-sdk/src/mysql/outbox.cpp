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

std::expected<std::string, PublishError> add_insert(auto& transaction, const Message& message) {
    if (const auto checked = check(message); !checked) {
        return std::unexpected(checked.error());
    }
    const auto headers = headers_json(message);
    if (!headers) {
        return std::unexpected(headers.error());
    }
    std::string event_id = message.event_id.empty() ? random_uuid() : message.event_id;
    std::ranges::transform(event_id, event_id.begin(), [](char c) {
        return c >= 'A' && c <= 'F' ? static_cast<char>(c - 'A' + 'a') : c;
    });
    transaction.add({"INSERT INTO concordat_outbox (event_id, topic, event_key, type, headers, "
                     "payload) VALUES (?, ?, ?, ?, ?, ?)",
                     {event_id, message.topic, bytes_or_null(message.key), MysqlBytes{message.type},
                      *headers, bytes_or_null(message.payload)}});
    return event_id;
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

} // namespace concordat::outbox
