#include "coordinator/cli/groups/registrations.hpp"

#include "coordinator/cli/documents.hpp"
#include "participant-sdk/base/transport/uri.hpp"
#include "participant-sdk/base/wire/json_reader.hpp"
#include "participant-sdk/base/wire/participant_contract.hpp"

#include <algorithm>
#include <array>

namespace concordat::cli {
namespace {

/// Keeps the text of each member, because the templates of a plain service may contain numbers
/// that a JSON tree would round.
Json with_raw_members(wire::JsonReader& reader) {
    Json members = Json::object();
    reader.lenient_object(
        [&](std::string_view name) { members[std::string(name)] = reader.raw().value_or("null"); });
    return members;
}

} // namespace

std::string text_in(const Json& participant, const char* name) {
    const Json value = Json::parse(participant.value(name, "null"), nullptr, false);
    return value.is_string() ? value.get<std::string>() : std::string();
}

std::expected<Registrations, ExitCode> read_registrations(Session& group) {
    const auto answer = group.send({.target = "/v1/participants?health=true"}); // of the leader
    if (!answer) {
        return std::unexpected(answer.error());
    }
    Registrations all;
    wire::JsonReader reader(answer->body);
    reader.lenient_object([&](std::string_view name) {
        if (name != "participants") {
            reader.raw();
            return;
        }
        reader.array([&](std::size_t) {
            Json participant = with_raw_members(reader);
            participant.erase("health");
            all[text_in(participant, "name")] = participant;
        });
    });
    return all;
}

bool is_same_service(const Json& left, const Json& right) {
    const auto agree = [&](const char* name) { return cell(left, name) == cell(right, name); };
    return left.contains("database") && right.contains("database")
               ? agree("database")
               : agree("base_url") && agree("plain");
}

std::expected<void, ExitCode> copy_registration(Session& group, const Json& participant) {
    constexpr std::array members{
        "base_url", "tls_name",      "call_timeout", "max_concurrent_calls",
        "metadata", "metadata_keys", "plain",        "database"};
    const bool is_pinned = cell(participant, "pinned") == "true";
    ApiRequest put{.method = "PUT",
                   .target = "/v1/participants/" +
                             transport::percent_encode(text_in(participant, "name"))};
    for (const char* name : members) {
        if (participant.contains(name) && (is_pinned || name != std::string_view("database"))) {
            put.body +=
                (put.body.empty() ? "{" : ",") + Json(name).dump() + ":" + cell(participant, name);
        }
    }
    put.body += '}';
    put.headers.emplace_back("Concordat-Copy", "true");
    if (!is_pinned && participant.contains("database")) {
        put.headers.emplace_back(wire::database_header, text_in(participant, "database"));
    }
    auto answer = group.send(put);
    if (answer && participant.contains("paused") !=
                      parse(answer->body).value_or(Json::object()).contains("paused")) {
        answer = group.send(
            {.method = "POST",
             .target = put.target + (participant.contains("paused") ? "/pause" : "/resume"),
             .body = reason_body("as in the other groups")});
    }
    if (!answer) {
        return std::unexpected(answer.error());
    }
    return {};
}

} // namespace concordat::cli
