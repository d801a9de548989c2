// `concordat txn list` and `concordat txn watch`: what the leader knows about transactions.

#include "coordinator/cli/commands.hpp"
#include "coordinator/cli/documents.hpp"
#include "coordinator/cli/json_members.hpp"
#include "coordinator/cli/transaction_filters.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <chrono>
#include <cstdio>
#include <ctime>
#include <map>
#include <memory>
#include <string>
#include <thread>

namespace concordat::cli {
namespace {

constexpr const char* no_leader_answers =
    "no leader answers. This is the node's own state, in which transactions may be missing; see "
    "concordat cluster status";

bool is_stale_list(const std::string& body) {
    const auto page = parse(body);
    return page && cell(*page, "stale") == "true";
}

/// The first server that has the leader's answer, else one that answers from its own state.
std::expected<ApiAnswer, ExitCode> ask_for_list(Session& session, ListParameters parameters) {
    // Cursors of lists in the order of xids begin with "c". Those of several groups have a "~"
    // between.
    const std::string cursor = parameters.contains("cursor") ? parameters["cursor"] : "";
    const bool has_chosen = parameters.contains("order") || ("~" + cursor).contains("~c");
    if (!has_chosen) {
        parameters["order"] = "newest";
    }
    if (session.settings().curl) {
        return session.send(list_request(parameters));
    }
    std::optional<ApiAnswer> stale;
    for (const std::string& server : session.settings().servers) {
        const auto answer = session.ask(server, list_request(parameters));
        if (answer && answer->status == 200) {
            if (!is_stale_list(answer->body) || parameters.contains("consistency")) {
                return *answer;
            }
            stale = *answer;
        }
    }
    if (stale) {
        return *stale;
    }
    return session.send(list_request(parameters)); // which explains the failure
}

ExitCode list_transactions(Session& session, const ListParameters& parameters) {
    const auto answer = ask_for_list(session, parameters);
    if (!answer) {
        return answer.error();
    }
    print_transactions(answer->body, session.settings().json);
    if (!answer->group.empty() && !parameters.contains("search") &&
        session.settings().group.empty()) {
        fmt::print(stderr, "concordat: these are of shard {}. A SEARCH covers all shards\n",
                   answer->group);
    }
    if (!is_stale_list(answer->body) || parameters.contains("consistency")) {
        return ExitCode::ok;
    }
    fmt::print(stderr, "concordat: {}: {}\n", transport::without_user(answer->server),
               no_leader_answers);
    return ExitCode::unhealthy;
}

/// "order-17  committing  committed  waits for inventory: status 500".
std::string progress_line(const TransactionFacts& facts) {
    return fmt::format("{}  {}  {}{}{}", facts.xid, facts.state, facts.outcome,
                       facts.waits_for.empty() ? "" : "  waits for ",
                       fmt::join(facts.waits_for, "; "));
}

void print_at_once(const std::string& line) {
    fmt::print("{}\n", line);
    std::fflush(stdout);
}

/// Polls until the transaction is finished. Errors of calls change without a new log index, so the
/// polls are short.
ExitCode watch_one(Session& session, const std::string& xid) {
    const std::string path = "/v1/transactions/" + transport::percent_encode(xid);
    std::string index;
    std::string printed;
    while (true) {
        const std::string query = index.empty() ? "" : "?wait=2s&wait_index=" + index;
        const auto answer = session.send({.target = path + query});
        if (!answer) {
            return answer.error();
        }
        const auto facts = transaction_facts(answer->body);
        if (!facts) {
            fmt::print(stderr, "concordat: {}: not a transaction\n", answer->server);
            return ExitCode::unhealthy;
        }
        std::string seen = answer->etag;
        std::erase(seen, '"');
        std::string line = progress_line(*facts);
        if (seen != index || line != printed) {
            print_at_once(session.settings().json ? answer->body : line);
        }
        if (facts->finished()) {
            return report_outcome(answer->body, true);
        }
        index = std::move(seen);
        printed = std::move(line);
    }
}

/// Prints what differs between two pages of waiting transactions. `said`: the lines by xid.
void print_changes(Session& session, const Json& page,
                   std::map<std::string, std::string>& printed) {
    const auto print = [&session](const std::string& line, const std::string& document) {
        const std::time_t now = std::time(nullptr);
        std::tm utc{};
        ::gmtime_r(&now, &utc);
        print_at_once(session.settings().json ? document : fmt::format("{:%FT%TZ}  {}", utc, line));
    };
    std::map<std::string, std::string> waiting;
    for (const Json& item : items(page, "transactions")) {
        if (const auto facts = transaction_facts(item.dump())) {
            const std::string& line = waiting[facts->xid] = progress_line(*facts);
            if (printed[facts->xid] != line) {
                print(line, item.dump());
            }
        }
    }
    for (const auto& [xid, line] : printed) {
        if (waiting.contains(xid)) {
            continue;
        }
        const auto answer = ask_any(session, {.target = "/v1/transactions/" + xid});
        const auto facts = answer ? transaction_facts(answer->body) : std::nullopt;
        if (facts && progress_line(*facts) != line) {
            print(progress_line(*facts), answer->body);
        }
    }
    printed = std::move(waiting);
}

/// Runs until it is interrupted, or its reader is gone. Only a failure of the first request ends
/// it.
ExitCode watch_all(Session& session) {
    const ApiRequest request = list_request(
        {{"order", "newest"}, {"waiting", "true"}, {"older_than", "5s"}, {"limit", "200"}});
    const auto first = session.send(request);
    if (!first) {
        return first.error();
    }
    std::map<std::string, std::string> printed;
    std::string last_note;
    for (std::expected<ApiAnswer, std::string> answer = *first; std::ferror(stdout) == 0;
         answer = ask_any(session, request)) {
        const auto page = answer ? parse(answer->body) : std::nullopt;
        std::string note = !answer ? answer.error() : !page ? "not a list of transactions" : "";
        if (page && is_stale_list(answer->body)) {
            note = no_leader_answers;
        } else if (page) {
            print_changes(session, *page, printed);
            note = page->contains("next_cursor") ? "more than 200 wait; these are the newest"
                   : printed.empty()             ? "no transaction has waited for 5 s or longer"
                                                 : "";
        }
        if (note != last_note && !note.empty()) {
            fmt::print(stderr, "concordat: {}\n", note);
        }
        last_note = std::move(note);
        std::this_thread::sleep_for(std::chrono::seconds{1});
    }
    return ExitCode::ok;
}

} // namespace

void add_transaction_list(CommandLine& line, CLI::App& group) {
    const auto parameters = std::make_shared<ListParameters>();
    CLI::App& command = *group.add_subcommand("list", "List transactions, newest first");
    command.footer(
        "Example:\n  concordat txn list --participant inventory --outcome aborted --newer-than 1h");
    add_list_filters(command, parameters);
    command.add_flag_callback(
        "--stale", [parameters] { (*parameters)["consistency"] = "stale"; },
        "Read the node's own state, which may lag behind");
    line.on(command,
            [parameters](Session& session) { return list_transactions(session, *parameters); });
}

void add_transaction_watch(CommandLine& line, CLI::App& group) {
    const auto xid = std::make_shared<std::string>();
    CLI::App& command = *group.add_subcommand(
        "watch", "Follow a transaction until it is finished; without XID, all that wait");
    // Counted, because a script may pass an empty variable.
    const CLI::Option* given = command.add_option("XID", *xid);
    line.on(command, [xid, given](Session& session) {
        return given->count() == 0 ? watch_all(session) : watch_one(session, *xid);
    });
}

} // namespace concordat::cli
