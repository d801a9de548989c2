#include "participant-sdk/src/inbox/functions.hpp"

#include "participant-sdk/base/wire/hex.hpp"

#include <nlohmann/json.hpp>

#include <stdexcept>

namespace concordat::inbox {
namespace {

using Json = nlohmann::json;

constexpr std::size_t longest_reason = 2000;

Argument or_null(std::optional<std::int64_t> number) {
    return number && *number >= 0 ? Argument(*number) : Argument();
}

Argument or_null(std::optional<std::string_view> bytes) {
    return bytes ? Argument(Bytes{*bytes}) : Argument();
}

// MariaDB writes a Boolean as a number.
bool is_true(const Json& value) {
    return value == true || value == 1;
}

std::string headers_as_json(const Record& record) {
    Json headers = Json::array();
    for (const auto& [name, value] : record.headers) {
        headers.push_back(Json::array(
            {wire::to_hex(name), value.data() == nullptr ? Json() : Json(wire::to_hex(value))}));
    }
    return headers.dump();
}

} // namespace

std::string Functions::call(const char* function, const Partition& partition,
                            const std::vector<Argument>& more) {
    std::vector<Argument> arguments{options_.consumer, partition.first, partition.second};
    arguments.insert(arguments.end(), more.begin(), more.end());
    return store_.call(function, arguments);
}

Location Functions::locate(const Partition& partition, const KafkaView& view) {
    const Range range = view.range.value_or(Range{});
    const Json answer =
        Json::parse(call("concordat_inbox_locate", partition,
                         {or_null(view.from.offset), view.from.metadata, or_null(range.first),
                          or_null(range.end), or_null(view.latest_partitions)}));
    const Json& message = answer.at("message");
    return {.next = {.offset = answer.at("offset").get<std::int64_t>(),
                     .metadata = answer.at("checkpoint").get<std::string>()},
            .message = message.is_null() ? "" : message.get<std::string>(),
            .has_lost_commits = answer.at("reason") == "lost",
            .has_retries = is_true(answer.at("has_retries"))};
}

void Functions::fail(const Partition& partition, const Failure& failure) {
    call("concordat_inbox_fail", partition,
         {or_null(failure.offset), or_null(failure.time_ms),
          Bytes{std::string_view(failure.reason).substr(0, longest_reason)}});
}

Health Functions::health() {
    const Json answer = Json::parse(store_.call("concordat_inbox_health", {options_.consumer}));
    Health health{.parked = answer.at("parked").get<double>(),
                  .blocked_seconds = answer.at("blocked_seconds").get<double>(),
                  .lost_offsets = answer.at("lost_offsets").get<double>()};
    if (const Json& days = answer.at("retention_days"); !days.is_null()) {
        health.retention.emplace(days.get<int>());
    }
    return health;
}

bool Functions::trim() {
    return std::stoll(store_.call("concordat_inbox_trim", {})) > 0;
}

void Functions::park(const rd_kafka_message_t& message, std::string_view reason) {
    Record record = to_record(message);
    const Arrival arrival = identify(record, stamp_of(message), options_);
    const std::string headers = headers_as_json(record);
    reason = reason.substr(0, longest_reason);
    const std::size_t size = arrival.id.size() + message.key_len + message.len + reason.size();
    if (size > store_.largest_call()) {
        record.key = record.payload = std::nullopt;
    }
    std::vector<Argument> arguments{arrival.offset,
                                    arrival.time_ms,
                                    arrival.id.empty() ? Argument() : Bytes{arrival.id},
                                    or_null(record.key),
                                    or_null(record.payload),
                                    Bytes{reason}};
    // If the row has no headers, a retry reads the record from Kafka again.
    const bool is_whole =
        size + headers.size() <= store_.largest_call() && has_readable_headers(message);
    arguments.emplace_back(has_append_time(message) ? 1 : 0);
    arguments.push_back(is_whole ? Argument(headers) : Argument());
    call("concordat_inbox_park_record", arrival.partition, arguments);
}

std::unique_ptr<ParkedRecord> Functions::next_retry(const Partition& partition) {
    const std::string answer = call("concordat_inbox_next_retry", partition, {});
    if (answer.empty()) {
        return nullptr;
    }
    const Json row = Json::parse(answer);
    auto parked = std::make_unique<ParkedRecord>();
    const auto decode = [&](const Json& hex) -> std::optional<std::string_view> {
        if (hex.is_null()) {
            return std::nullopt;
        }
        auto bytes = wire::from_hex(hex.get_ref<const std::string&>());
        if (!bytes) {
            throw std::runtime_error("a part of a parked record is not hexadecimal");
        }
        return parked->bytes.emplace_back(std::move(*bytes));
    };
    Record& record = parked->record;
    record.topic = parked->bytes.emplace_back(partition.first);
    record.partition = partition.second;
    record.offset = row.at("offset").get<std::int64_t>();
    record.key = decode(row.at("key"));
    record.payload = decode(row.at("payload"));
    for (const Json& header : row.at("headers")) {
        record.headers.emplace_back(decode(header.at(0)).value_or(""),
                                    decode(header.at(1)).value_or(std::string_view()));
    }
    parked->time_ms = row.at("time_ms").get<std::int64_t>();
    derive_id_and_time(record, is_true(row.at("is_append_time")) ? 0 : parked->time_ms);
    return parked;
}

} // namespace concordat::inbox
