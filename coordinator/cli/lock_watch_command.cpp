// `concordat lock watch`: a line whenever a lock has another holder, or a holder says something
// new.

#include "coordinator/cli/commands.hpp"
#include "coordinator/cli/json_members.hpp"
#include "participant-sdk/base/transport/uri.hpp"
#include "participant-sdk/base/wire/characters.hpp"

#include <fmt/format.h>

#include <chrono>
#include <cstdio>
#include <memory>
#include <thread>

namespace concordat::cli {
namespace {

constexpr std::chrono::seconds between_questions{1}; ///< while no coordinator answers

/// "billing-2 (url=http://a), billing-3"
std::string text_of_holders(const Json& lock) {
    std::string text;
    for (const Json& holder : items(lock, "holders")) {
        text += (text.empty() ? "" : ", ") + holder.value("owner", std::string());
        std::string says;
        const Json metadata = holder.value("metadata", Json::object());
        for (const auto& [key, value] : metadata.items()) {
            says += (says.empty() ? "" : " ") + key + '=' +
                    (value.is_string() ? value.get<std::string>() : value.dump());
        }
        text += says.empty() ? "" : " (" + says + ")";
    }
    return text.empty() ? "(free)" : wire::plain_text(text, std::string::npos);
}

ExitCode watch_lock(Session& session, const std::string& lock) {
    const std::string path = "/v1/locks/" + transport::percent_encode(lock);
    std::string seen;
    const auto first = session.send({.target = path});
    if (!first || session.settings().curl) {
        return first ? ExitCode::ok : first.error();
    }
    std::expected<ApiAnswer, std::string> answer = *first;
    for (std::string query;;) {
        const auto document = answer ? parse(answer->body) : std::nullopt;
        if (document) {
            query = "?unless_version=" + cell(*document, "version");
        }
        if (document && query != seen) {
            seen = query;
            fmt::print("{}\n", session.settings().json
                                   ? answer->body
                                   : fmt::format("{}  {}  {}", lock, cell(*document, "token"),
                                                 text_of_holders(*document)));
            std::fflush(stdout);
        } else if (!document) {
            fmt::print(stderr, "concordat: waiting: {}\n", answer ? answer->body : answer.error());
            std::this_thread::sleep_for(between_questions);
        }
        answer = ask_any(session, {.target = path + query,
                                   .headers = {{"Prefer", query.empty() ? "wait=0" : "wait=30"}}});
    }
}

} // namespace

void add_lock_watch(CommandLine& line, CLI::App& group) {
    const auto lock = std::make_shared<std::string>();
    CLI::App& command = *group.add_subcommand(
        "watch", "Print the holders of a lock, and again whenever they or their values change");
    command.add_option("LOCK", *lock)->required();
    line.on(command, [lock](Session& session) { return watch_lock(session, *lock); });
}

} // namespace concordat::cli
