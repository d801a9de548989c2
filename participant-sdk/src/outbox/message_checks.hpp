// The limits of a message (check) and its headers as JSON (headers_json), for every database.
//
// Why inline: the components outbox and mysql must not depend on each other's client library.
#pragma once

#include "participant-sdk/base/tracing/trace_headers.hpp"
#include "participant-sdk/src/outbox/record_headers.hpp"

#include <concordat/outbox_message.hpp>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <bit>
#include <expected>
#include <span>
#include <string_view>
#include <vector>

namespace concordat::outbox {

// A relay with default settings sends 1,000,000 bytes, of which its envelope takes up to 500.
static_assert(payload_limit_bytes + key_limit_bytes + type_limit_bytes + headers_limit_bytes +
                  500 <=
              1'000'000);

inline std::unexpected<PublishError> invalid(std::string detail) {
    return std::unexpected(
        PublishError{.kind = PublishError::Kind::invalid_message, .detail = std::move(detail)});
}

inline bool is_topic_character(char c) noexcept {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' ||
           c == '_' || c == '-';
}

// 8-4-4-4-12 hexadecimal digits.
inline bool is_uuid(std::string_view text) noexcept {
    if (text.size() != 36) {
        return false;
    }
    for (std::size_t i = 0; i < text.size(); ++i) {
        const bool dash = i == 8 || i == 13 || i == 18 || i == 23;
        const char c = text[i];
        const bool digit =
            (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f') || (c >= 'A' && c <= 'F');
        if (dash ? c != '-' : !digit) {
            return false;
        }
    }
    return true;
}

inline std::expected<void, PublishError> check(const Message& message) {
    if (message.topic.empty() || message.topic.size() > topic_limit_bytes) {
        return invalid(fmt::format("topic must have 1 to {} bytes", topic_limit_bytes));
    }
    if (!std::ranges::all_of(message.topic, is_topic_character)) {
        return invalid("topic may hold letters, digits, '.', '_' and '-' only");
    }
    if (message.key && message.key->size() > key_limit_bytes) {
        return invalid(fmt::format("key has more than {} bytes", key_limit_bytes));
    }
    if (message.type.size() > type_limit_bytes) {
        return invalid(fmt::format("type has more than {} bytes", type_limit_bytes));
    }
    if (message.type.find('\0') != std::string::npos) {
        return invalid("type may not hold NUL");
    }
    if (!message.event_id.empty() && !is_uuid(message.event_id)) {
        return invalid("event_id is not a UUID");
    }
    if (message.payload && message.payload->size() > payload_limit_bytes) {
        return invalid(fmt::format("payload has {} bytes, the limit is {}", message.payload->size(),
                                   payload_limit_bytes));
    }
    return {};
}

// With the trace that the publisher works for, unless the message names one.
inline nlohmann::json with_trace(nlohmann::json headers) {
    const std::string parent(tracing::parent_header);
    if (!headers.contains(parent)) {
        TraceContext trace = current_trace();
        if (!trace.traceparent.empty()) {
            headers[parent] = std::move(trace.traceparent);
        }
        if (!trace.tracestate.empty()) {
            headers[std::string(tracing::state_header)] = std::move(trace.tracestate);
        }
    }
    return headers;
}

// No value: no headers.
inline std::expected<std::optional<std::string>, PublishError>
text_of(const nlohmann::json& headers) {
    if (headers.empty()) {
        return std::optional<std::string>{};
    }
    try {
        std::string text = headers.dump();
        if (text.find("\\u0000") != std::string::npos) {
            return invalid("headers may not hold NUL");
        }
        // The database measures its own rendering, which has a blank after each ':' and ','.
        if (text.size() + 2 * headers.size() > headers_limit_bytes) {
            return invalid(fmt::format("headers have more than {} bytes", headers_limit_bytes));
        }
        return std::optional<std::string>{std::move(text)};
    } catch (const nlohmann::json::exception&) {
        return invalid("headers must be UTF-8");
    }
}

inline std::expected<std::optional<std::string>, PublishError>
headers_json(const Message& message) {
    nlohmann::json object = nlohmann::json::object();
    for (const auto& [name, value] : message.headers) {
        if (name.empty()) {
            return invalid("a header has no name");
        }
        if (identifies_message(name)) {
            return invalid(fmt::format("header '{}' is the relay's to write", name));
        }
        if (!object.emplace(name, value).second) {
            return invalid(fmt::format("header '{}' occurs twice", name));
        }
    }
    // The trace goes without saying, and goes without where there is no room for it.
    if (auto text = text_of(with_trace(object))) {
        return text;
    }
    return text_of(object);
}

// INSERTs for the messages, in their order. `add_row(statement, message, headers)` extends the one
// that begins with `start`. Each has a power of two of rows, which leaves few texts to prepare.
template <class Insert>
std::expected<std::vector<Insert>, PublishError>
inserts_for(std::span<const Message> messages, std::string_view start, const auto& add_row) {
    constexpr std::size_t max_rows = 128;
    constexpr std::size_t max_bytes = 1'000'000; // MySQL limits the size of a statement
    const auto add_bytes = [](std::size_t sum, const Message& message) {
        return sum + (message.payload ? message.payload->size() : 0);
    };
    std::vector<Insert> inserts;
    while (!messages.empty()) {
        auto rows = messages.first(std::bit_floor(std::min(messages.size(), max_rows)));
        while (rows.size() > 1 && std::ranges::fold_left(rows, 0UZ, add_bytes) > max_bytes) {
            rows = rows.first(rows.size() / 2);
        }
        Insert& insert = inserts.emplace_back(std::string(start));
        for (const Message& message : rows) {
            auto headers = check(message).and_then([&] { return headers_json(message); });
            if (!headers) {
                return std::unexpected(headers.error());
            }
            insert.sql += insert.values.empty() ? "" : ", ";
            add_row(insert, message, std::move(*headers));
        }
        messages = messages.subspan(rows.size());
    }
    return inserts;
}

} // namespace concordat::outbox
