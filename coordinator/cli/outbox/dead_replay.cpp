#include "coordinator/cli/outbox/dead_replay.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <cstdint>
#include <expected>
#include <vector>

namespace concordat::cli {
namespace {

// A batch must end within the relay's database.timeout.
constexpr std::size_t replay_batch_rows = 500;
constexpr std::int64_t replay_batch_bytes = 8 << 20;

struct DeadRow {
    std::int64_t id;
    std::int64_t row_id;
    std::int64_t bytes;
};

std::int64_t integer_or_zero(const nlohmann::json& object, const char* name) {
    const auto member = object.find(name);
    return member != object.end() && member->is_number_integer() ? member->get<std::int64_t>() : 0;
}

ExitCode unreadable_dead_rows() {
    fmt::print(stderr, "concordat: the answer is no list of dead rows: check --relay\n");
    return ExitCode::refused;
}

std::expected<std::vector<DeadRow>, ExitCode>
list_dead_rows(Session& relays, const std::optional<std::string>& topic) {
    std::vector<DeadRow> rows;
    nlohmann::json other_topic;
    for (std::int64_t after = 0;;) {
        const auto answer = relays.send(
            {.target = fmt::format("/v1/outbox/dead?after={}&limit={}", after, replay_batch_rows)});
        if (!answer) {
            return std::unexpected(answer.error());
        }
        auto page = nlohmann::json::parse(answer->body, nullptr, false);
        if (!page.is_object() || !page["dead"].is_array()) {
            return std::unexpected(unreadable_dead_rows());
        }
        for (auto& row : page["dead"]) {
            const std::int64_t id = integer_or_zero(row, "id");
            if (id <= after) {
                return std::unexpected(unreadable_dead_rows());
            }
            after = id;
            if (!topic || row["topic"] == *topic) {
                rows.push_back(
                    {id, integer_or_zero(row, "row_id"), integer_or_zero(row, "payload_bytes")});
            } else {
                other_topic = row["topic"];
            }
        }
        if (page["dead"].size() < replay_batch_rows) {
            break;
        }
    }
    if (rows.empty() && !other_topic.is_null()) {
        fmt::print(stderr,
                   "concordat: no dead row has this topic; --topic takes the name in the rows, "
                   "such as {}\n",
                   other_topic.dump(-1, ' ', true));
        return std::unexpected(ExitCode::not_found);
    }
    return rows;
}

} // namespace

ExitCode replay_all_dead(Session& relays, const std::optional<std::string>& topic,
                         const std::string& by, const std::string& reason) {
    auto rows = list_dead_rows(relays, topic);
    if (!rows) {
        return rows.error();
    }
    std::ranges::sort(*rows, {}, [](const DeadRow& row) { return std::pair(row.row_id, row.id); });
    std::int64_t replayed = 0;
    for (auto next = rows->begin(); next != rows->end();) {
        std::vector<std::int64_t> ids;
        for (std::int64_t bytes = 0;
             next != rows->end() && ids.size() < replay_batch_rows && bytes < replay_batch_bytes;
             ++next) {
            ids.push_back(next->id);
            bytes += next->bytes;
        }
        const nlohmann::json body{{"ids", ids}, {"by", by}, {"reason", reason}};
        const auto answer = relays.send(
            {.method = "POST",
             .target = "/v1/outbox/dead/replay",
             .body = body.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace),
             .repeatable = false});
        if (!answer) {
            fmt::print(stderr,
                       "concordat: stopped after {} of {} rows; the same command continues\n",
                       replayed, rows->size());
            return answer.error();
        }
        replayed += integer_or_zero(nlohmann::json::parse(answer->body, nullptr, false), "rows");
    }
    fmt::print(stderr, "concordat: dead rows that are in the outbox again: {}\n", replayed);
    return ExitCode::ok;
}

} // namespace concordat::cli
