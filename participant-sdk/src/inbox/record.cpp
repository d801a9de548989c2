#include "participant-sdk/src/inbox/record.hpp"

#include "participant-sdk/base/wire/hex.hpp"
#include "participant-sdk/src/outbox/record_headers.hpp"

#include <fmt/format.h>
#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <optional>
#include <stdexcept>
#include <string_view>
#include <system_error>

namespace concordat::inbox {
namespace {

constexpr std::int64_t year_2200_ms = 7'258'118'400'000;

// What the relay says of rows that had waited so long that their records bear another time.
std::int64_t row_time_ms(const Record& record) {
    std::string_view text;
    for (const auto& [name, value] : record.headers) {
        if (name == outbox::created_at_header) {
            text = value;
        }
    }
    std::int64_t time = 0;
    const char* const first = text.data();
    const char* const last = first + text.size();
    const auto [end, error] = std::from_chars(first, last, time);
    return error == std::errc{} && end == last && time > 0 && time < year_2200_ms ? time : 0;
}

std::int64_t creation_time_ms(const Record& record, std::int64_t create_time_ms) {
    if (const std::int64_t time = row_time_ms(record); time != 0) {
        return time;
    }
    return create_time_ms < year_2200_ms ? create_time_ms : 0;
}

// SHA-256 in hexadecimal digits.
std::string digest_of(std::string_view text) {
    std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
    unsigned length = 0;
    if (EVP_Digest(text.data(), text.size(), digest.data(), &length, EVP_sha256(), nullptr) != 1) {
        throw std::runtime_error("SHA-256 is not to be had");
    }
    return wire::to_hex(std::string_view(reinterpret_cast<const char*>(digest.data()), length));
}

// The table takes text of 1 to 200 bytes in the database's encoding. An id that may be none is told
// from others by its digest.
std::string as_text(std::string_view id) {
    const bool plain =
        id.size() <= 200 && std::ranges::all_of(id, [](char c) { return c >= 0x20 && c < 0x7f; });
    return plain ? std::string(id) : "sha256:" + digest_of(id);
}

std::optional<std::string_view> given_id(const Record& record) {
    for (const std::string_view name :
         {outbox::debezium_id_header, outbox::cloudevents_id_header}) {
        if (const auto id = record.header(name); id && !id->empty()) {
            return id;
        }
    }
    return std::nullopt;
}

std::string message_id_of(const Record& record, std::string_view id) {
    return id.empty() ? fmt::format("{}/{}/{}", record.topic.substr(0, 160), record.partition,
                                    record.offset)
                      : as_text(id);
}

// Reads a big-endian number that is not negative.
std::optional<std::int64_t> number_of(std::string_view bytes, std::size_t size) {
    if (bytes.size() != size || static_cast<unsigned char>(bytes.front()) >= 0x80) {
        return std::nullopt;
    }
    std::int64_t number = 0;
    for (const char byte : bytes) {
        number = (number * 256) + static_cast<unsigned char>(byte);
    }
    return number;
}

bool is_topic_name(std::string_view name) {
    constexpr std::string_view allowed =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
    return name.size() <= 249 && name != "." && name != ".." &&
           name.find_first_not_of(allowed) == std::string_view::npos;
}

// Spring Kafka appends these headers at each hop, so the first ones count.
Origin origin_of(const Record& record) {
    const auto first = [&](std::string_view name, std::string_view other) {
        return record.header(name).value_or(record.header(other).value_or(""));
    };
    const std::string_view topic = first("kafka_original-topic", "kafka_dlt-original-topic");
    return {.topic = is_topic_name(topic) ? topic : "",
            .partition =
                number_of(first("kafka_original-partition", "kafka_dlt-original-partition"), 4),
            .offset = number_of(first("kafka_original-offset", "kafka_dlt-original-offset"), 8),
            .time_ms =
                number_of(first("kafka_original-timestamp", "kafka_dlt-original-timestamp"), 8)};
}

} // namespace

std::optional<std::string_view> Record::header(std::string_view name) const noexcept {
    for (const auto& [header_name, value] : headers) {
        if (header_name == name) {
            return value;
        }
    }
    return std::nullopt;
}

void derive_id_and_time(Record& record, std::int64_t create_time_ms) {
    record.timestamp_ms = creation_time_ms(record, create_time_ms);
    record.message_id = message_id_of(record, given_id(record).value_or(""));
}

Arrival identify(Record& record, std::int64_t time_ms, const Options& options) {
    Arrival arrival{.partition = {std::string(record.topic), record.partition},
                    .offset = record.offset,
                    .time_ms = time_ms,
                    .created_ms = record.timestamp_ms,
                    .id = {},
                    .source = record.header(outbox::cloudevents_source_header).value_or(""),
                    .origin = origin_of(record)};
    if (!options.id_of) {
        arrival.id = given_id(record).value_or("");
        return arrival;
    }
    try {
        arrival.id = options.id_of(record);
    } catch (...) {
        arrival.id_error = std::current_exception();
    }
    record.message_id = message_id_of(record, arrival.id);
    return arrival;
}

bool has_append_time(const rd_kafka_message_t& message) {
    rd_kafka_timestamp_type_t type = RD_KAFKA_TIMESTAMP_NOT_AVAILABLE;
    rd_kafka_message_timestamp(&message, &type);
    return type == RD_KAFKA_TIMESTAMP_LOG_APPEND_TIME;
}

bool has_readable_headers(const rd_kafka_message_t& message) {
    rd_kafka_headers_t* headers = nullptr;
    const auto code = rd_kafka_message_headers(&message, &headers);
    return code == RD_KAFKA_RESP_ERR_NO_ERROR || code == RD_KAFKA_RESP_ERR__NOENT;
}

Partition partition_of(const rd_kafka_message_t& message) {
    return {rd_kafka_topic_name(message.rkt), message.partition};
}

Record to_record(const rd_kafka_message_t& message) {
    Record record;
    record.topic = rd_kafka_topic_name(message.rkt);
    record.partition = message.partition;
    record.offset = message.offset;
    if (message.key != nullptr) {
        record.key.emplace(static_cast<const char*>(message.key), message.key_len);
    }
    if (message.payload != nullptr) {
        record.payload.emplace(static_cast<const char*>(message.payload), message.len);
    }
    rd_kafka_headers_t* headers = nullptr;
    if (rd_kafka_message_headers(&message, &headers) == RD_KAFKA_RESP_ERR_NO_ERROR) {
        const char* name = nullptr;
        const void* value = nullptr;
        std::size_t size = 0;
        for (std::size_t i = 0; rd_kafka_header_get_all(headers, i, &name, &value, &size) ==
                                RD_KAFKA_RESP_ERR_NO_ERROR;
             ++i) {
            record.headers.emplace_back(name, std::string_view(static_cast<const char*>(value),
                                                               value == nullptr ? 0 : size));
        }
    }
    derive_id_and_time(record, has_append_time(message) ? 0 : stamp_of(message));
    return record;
}

std::int64_t stamp_of(const rd_kafka_message_t& message) {
    rd_kafka_timestamp_type_t type = RD_KAFKA_TIMESTAMP_NOT_AVAILABLE;
    const std::int64_t time = rd_kafka_message_timestamp(&message, &type);
    return type == RD_KAFKA_TIMESTAMP_NOT_AVAILABLE
               ? 0
               : std::clamp(time, std::int64_t{0}, year_2200_ms);
}

} // namespace concordat::inbox
