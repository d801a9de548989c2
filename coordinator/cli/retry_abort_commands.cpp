// `concordat txn retry` and `concordat txn abort`, for named transactions or for all that match a
// filter.

#include "coordinator/cli/arguments.hpp"
#include "coordinator/cli/json_members.hpp"
#include "coordinator/cli/transaction_commands.hpp"
#include "coordinator/cli/transaction_filters.hpp"
#include "participant-sdk/include/concordat/vocabulary.hpp"

#include <fmt/format.h>

#include <chrono>
#include <functional>
#include <memory>
#include <vector>

namespace concordat::cli {
namespace {

struct Selection {
    std::vector<std::string> xids;
    std::shared_ptr<ListParameters> filter = std::make_shared<ListParameters>();
    bool dry_run = false;
    Consent consent;
    unsigned wait = usual_wait;
};

void add_selection(CLI::App& command, Selection& selection) {
    command.add_flag("--dry-run", selection.dry_run, "List what matches, and change nothing")
        ->excludes("XID");
    add_selection_filters(command, selection.filter);
}

bool is_valid_selection(const Selection& selection) {
    const bool is_valid = selection.xids.empty() != selection.filter->empty();
    if (!is_valid) {
        fmt::print(stderr,
                   "concordat: give either an XID, or filters such as --participant or --all\n");
    }
    return is_valid;
}

/// Reads all pages before anything changes, because changes would move the pages.
std::expected<Json, ExitCode> matching_transactions(Session& session, ListParameters filter) {
    filter.insert({{"unfinished", "true"}, {"order", "newest"}, {"limit", "200"}});
    Json matches = Json::array();
    do {
        const auto answer = session.send(list_request(filter));
        if (!answer) {
            return std::unexpected(answer.error());
        }
        const auto page = parse(answer->body);
        if (!page || cell(*page, "stale") == "true") {
            fmt::print(stderr, "concordat: no leader has listed the transactions, so nothing has "
                               "changed; see concordat cluster status\n");
            return std::unexpected(ExitCode::unhealthy);
        }
        for (Json& item : items(*page, "transactions")) {
            matches.push_back(std::move(item));
        }
        filter["cursor"] = cell(*page, "next_cursor");
    } while (!filter["cursor"].empty());
    return matches;
}

/// The xids to act on. A dry run prints the transactions, and yields ExitCode::ok.
std::expected<std::vector<std::string>, ExitCode> selected_xids(Session& session,
                                                                const Selection& selection) {
    if (!selection.xids.empty()) {
        return selection.xids;
    }
    const auto matches = matching_transactions(session, *selection.filter);
    if (!matches) {
        return std::unexpected(matches.error());
    }
    report_matches(matches->size(), selection.dry_run);
    if (selection.dry_run) {
        print_transactions(Json{{"transactions", *matches}}.dump(), session.settings().json);
        return std::unexpected(ExitCode::ok);
    }
    std::vector<std::string> xids;
    for (const Json& item : *matches) {
        xids.push_back(cell(item, "xid"));
    }
    return xids;
}

ExitCode retry_one(Session& session, const std::string& xid, const std::string& reason) {
    const auto answer = session.send(
        {.method = "POST", .target = transaction_path(xid, "/retry"), .body = reason_body(reason)});
    if (!answer) {
        return answer.error();
    }
    if (const auto facts = transaction_facts(answer->body); facts && facts->finished()) {
        fmt::print(stderr, "concordat: {} is {} and finished; nothing to retry\n", xid,
                   facts->outcome);
    } else {
        fmt::print(stderr, "concordat: {} is being retried\n", xid);
    }
    return ExitCode::ok;
}

ExitCode retry_selection(Session& session, const Selection& selection) {
    if (!is_valid_selection(selection)) {
        return ExitCode::usage;
    }
    const auto xids = selected_xids(session, selection);
    if (!xids) {
        return xids.error();
    }
    return for_each_xid(*xids, [&](const std::string& xid) {
        return retry_one(session, xid, selection.consent.reason);
    });
}

ApiRequest abort_request(const std::string& xid, const std::string& reason, unsigned wait) {
    return {.method = "POST",
            .target = transaction_path(xid, "/abort"),
            .body = reason_body(reason, {{"by_operator", "true"}}),
            .headers = {prefer_wait(wait)}};
}

ExitCode abort_one(Session& session, const Selection& selection) {
    const std::string& reason = selection.consent.reason;
    const auto answer = session.send(abort_request(selection.xids.front(), reason, selection.wait));
    if (!answer) {
        return answer.error();
    }
    print_transaction(answer->body, session.settings().json);
    const auto facts = transaction_facts(answer->body);
    if (facts && !facts->outcome.empty() &&
        (facts->reason != name_of(vocabulary::DecisionReason::operator_aborted) ||
         facts->detail != reason)) {
        fmt::print(stderr, "concordat: nothing has changed: {} was aborted already\n", facts->xid);
    }
    return facts ? report_undecided(*facts) : ExitCode::ok;
}

/// Waits until the transaction is decided or the deadline passes, and appends it to `results`.
ExitCode await_abort(Session& session, const std::string& xid,
                     std::chrono::steady_clock::time_point deadline, Json& results) {
    for (std::string query;;) {
        auto answer = session.send({.target = transaction_path(xid, query)});
        if (!answer) {
            return answer.error();
        }
        const auto facts = transaction_facts(answer->body).value_or(TransactionFacts{});
        if (facts.outcome.empty() && std::chrono::steady_clock::now() < deadline) {
            std::erase(answer->etag, '"');
            query = "?wait=1s&wait_index=" + answer->etag;
            continue;
        }
        results.push_back(parse(answer->body).value_or(Json::object()));
        if (facts.outcome == name_of(Outcome::committed)) {
            fmt::print(stderr, "concordat: {} committed before the abort took effect\n", xid);
            return ExitCode::conflict;
        }
        return report_undecided(facts);
    }
}

/// Requests all aborts first, so that a transaction that is slow to abort does not delay the
/// others.
ExitCode abort_many(Session& session, const std::vector<std::string>& xids,
                    const Selection& selection) {
    std::vector<std::string> accepted;
    const ExitCode requested = for_each_xid(xids, [&](const std::string& xid) {
        const auto answer = session.send(abort_request(xid, selection.consent.reason, 0));
        if (!answer) {
            fmt::print(stderr, "concordat: the request to abort {} has failed\n", xid);
            return answer.error();
        }
        accepted.push_back(xid);
        return ExitCode::ok;
    });
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds{selection.wait};
    Json results = Json::array();
    const ExitCode decided = for_each_xid(accepted, [&](const std::string& xid) {
        return await_abort(session, xid, deadline, results);
    });
    print_transactions(Json{{"transactions", results}}.dump(), session.settings().json);
    return requested == ExitCode::ok ? decided : requested;
}

ExitCode abort_selection(Session& session, const Selection& selection) {
    if (!is_valid_selection(selection)) {
        return ExitCode::usage;
    }
    const bool by_filter = !selection.filter->empty();
    if (!selection.dry_run) {
        const std::string victims =
            by_filter ? "all undecided transactions that match, which --dry-run lists"
                      : selection.xids.front();
        if (const auto missing = missing_consent(selection.consent, "aborts " + victims)) {
            return *missing;
        }
    }
    if (!by_filter) {
        return abort_one(session, selection);
    }
    selection.filter->emplace("decided", "false");
    const auto xids = selected_xids(session, selection);
    return xids ? abort_many(session, *xids, selection) : xids.error();
}

} // namespace

void report_matches(std::size_t count, bool is_dry_run) {
    fmt::print(stderr, "concordat: {} {}{}\n", count,
               count == 1 ? "transaction matches" : "transactions match",
               is_dry_run ? "; this dry run changes nothing" : "");
}

ExitCode for_each_xid(const std::vector<std::string>& xids,
                      const std::function<ExitCode(const std::string&)>& action) {
    ExitCode first_failure = ExitCode::ok;
    std::size_t remaining = xids.size();
    for (const std::string& xid : xids) {
        const ExitCode code = action(xid);
        first_failure = first_failure == ExitCode::ok ? code : first_failure;
        --remaining;
        if (code == ExitCode::unreachable && remaining > 0) {
            fmt::print(stderr, "concordat: stopped at {}, with {} more to do; repeat the command\n",
                       xid, remaining);
            break;
        }
    }
    return first_failure;
}

void add_transaction_retry(CommandLine& line, CLI::App& group) {
    const auto selection = std::make_shared<Selection>();
    CLI::App& command =
        *group.add_subcommand("retry", "Retry waiting calls now, by xid or by filter");
    command.add_option("XID", selection->xids, "One or more transaction ids");
    command.add_option("--reason", selection->consent.reason, "For the audit trail");
    add_selection(command, *selection);
    line.on(command,
            [selection](Session& session) { return retry_selection(session, *selection); });
}

void add_transaction_abort(CommandLine& line, CLI::App& group) {
    const auto selection = std::make_shared<Selection>();
    CLI::App& command = *group.add_subcommand(
        "abort", "Abort an undecided transaction, or all that match a filter");
    command.add_option_function<std::string>(
        "XID", [selection](const std::string& xid) { selection->xids = {xid}; });
    add_consent(command, selection->consent);
    command.get_option("--reason")->required(false); // a dry run needs none
    command.add_option("--wait", selection->wait, "Seconds to wait for the decisions; default 10")
        ->transform(as_seconds);
    add_selection(command, *selection);
    line.on(command,
            [selection](Session& session) { return abort_selection(session, *selection); });
}

} // namespace concordat::cli
