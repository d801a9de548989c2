#include "coordinator/cli/documents.hpp"

#include "coordinator/cli/json_members.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace concordat::cli {
namespace {

bool flag(const Json& object, const char* name) {
    const auto found = object.find(name);
    return found != object.end() && found->is_boolean() && found->get<bool>();
}

/// How the answering node sees this one.
std::string state_of(const Json& node) {
    if (std::string trouble = cell(node, "trouble"); !trouble.empty()) {
        return flag(node, "is_self") ? trouble + " (this node)" : trouble;
    }
    if (flag(node, "is_self")) {
        return "this node";
    }
    if (cell(node, "votes") == "false") {
        return "learns the log";
    }
    return flag(node, "connected") ? "connected" : "";
}

std::string state_of_newcomer(const std::string& id, bool has_leader) {
    const std::string state = "no member, its disk is empty; ";
    return has_leader ? state + "to take it in: concordat member add " + id + " --reason TEXT --yes"
                      : state + "a cluster without a leader adds no member";
}

void print_fact(std::string_view name, const std::string& value) {
    if (!value.empty()) {
        fmt::print("{:<12} {}\n", name, value);
    }
}

/// A joined transaction runs as a saga, but operators see it under its own name.
std::string protocol_of(const Json& transaction) {
    return flag(transaction, "joined") ? "joined" : cell(transaction, "protocol");
}

/// "shop > orders".
std::string callers_of(const Json& request) {
    std::string chain;
    for (const Json& caller : items(request, "callers")) {
        chain +=
            (chain.empty() ? "" : " > ") + (caller.is_string() ? caller.get<std::string>() : "?");
    }
    return chain;
}

/// "flight (flights): connection refused".
std::vector<std::string> waits_for(const Json& transaction) {
    static const std::set<std::string> unfinished{
        "preparing", "running", "precommitting", "committing", "aborting", "undoing", "in_doubt"};
    std::vector<std::string> all;
    if (flag(transaction, "waits_for_locks")) {
        for (const Json& lock : items(transaction, "locks")) {
            all.push_back("lock " + cell(lock, "name"));
        }
        return all;
    }
    for (const Json& branch : items(transaction, "branches")) {
        if (flag(branch, "waits_for_room")) {
            std::string room = "room at " + cell(branch, "participant");
            if (std::ranges::find(all, room) == all.end()) {
                all.push_back(std::move(room));
            }
        } else if (unfinished.contains(cell(branch, "phase"))) {
            const std::string step = branch.contains("joined") ? cell(branch["joined"], "endpoint")
                                                               : cell(branch, "step");
            const std::string participant = cell(branch, "participant");
            const std::string error = cell(branch, "last_error");
            all.push_back((step.empty() ? participant : step + " (" + participant + ")") +
                          (error.empty() ? "" : ": " + error));
        }
    }
    return all;
}

std::string shown_phase(const Json& branch) {
    if (flag(branch, "waits_for_room")) {
        return "waits for room";
    }
    return flag(branch, "open") ? "open" : cell(branch, "phase");
}

std::string shown_attempts(const Json& transaction, const Json& branch) {
    std::string attempts = cell(branch, "attempts");
    if (!flag(transaction, "attempts_incomplete")) {
        return attempts;
    }
    return attempts == "0" ? "unknown" : attempts + "+";
}

void print_branches(const Json& transaction) {
    std::vector<Row> rows{{"BRANCH", "PARTICIPANT", "PHASE", "ATTEMPTS", "LAST ERROR"}};
    const bool is_saga = protocol_of(transaction) == "saga";
    const bool is_joined = flag(transaction, "joined");
    if (is_saga) {
        rows.front().insert(rows.front().begin() + 1, "STEP");
    } else if (is_joined) {
        rows.front().insert(rows.front().begin() + 2, {"ENDPOINT", "CALLED BY"});
        rows.front().emplace_back("STEP");
    }
    const bool has_results =
        is_saga || std::ranges::any_of(items(transaction, "branches"),
                                       [](const Json& one) { return one.contains("result"); });
    if (has_results) {
        rows.front().emplace_back("RESULT");
    }
    for (const Json& branch : items(transaction, "branches")) {
        Row& row = rows.emplace_back(Row{cell(branch, "branch"), cell(branch, "participant"),
                                         shown_phase(branch), shown_attempts(transaction, branch),
                                         cell(branch, "last_error")});
        if (is_saga) {
            row.insert(row.begin() + 1, cell(branch, "step"));
        } else if (is_joined) {
            const Json request = branch.value("joined", Json::object());
            row.insert(row.begin() + 2, {cell(request, "endpoint"), callers_of(request)});
            row.push_back(cell(branch, "step"));
        }
        if (has_results) {
            row.push_back(branch.contains("result") ? branch["result"].dump() : "");
        }
    }
    fmt::print("\n{}", format_table(rows));
    for (const Json& branch : items(transaction, "branches")) {
        if (cell(branch, "phase") == "in_doubt") {
            fmt::print(
                "\nCheck in the data of {0} whether the call has happened, and run one of these:\n"
                "  concordat txn answer {1} --step {2} --done --reason TEXT{3}{4}\n"
                "  concordat txn answer {1} --step {2} --not-done --reason TEXT{3}{4}\n",
                cell(branch, "participant"), cell(transaction, "xid"), cell(branch, "step"),
                flag(branch, "undo") ? " --undo" : "",
                branch.contains("call") ? " --call " + cell(branch, "call") : "");
        }
    }
}

/// Appends a column, unless all cells below its heading are empty.
void add_column_if_used(std::vector<Row>& rows, const std::vector<std::string>& column) {
    if (std::all_of(column.begin() + 1, column.end(),
                    [](const std::string& text) { return text.empty(); })) {
        return;
    }
    for (std::size_t index = 0; index < rows.size(); ++index) {
        rows[index].push_back(column[index]);
    }
}

} // namespace

std::string describe_problem(const ApiAnswer& answer) {
    const auto document = parse(answer.body);
    if (!document || cell(*document, "title").empty()) {
        return fmt::format("HTTP {}", answer.status);
    }
    if (cell(*document, "code").empty()) { // a relay's problems have none
        return cell(*document, "title") + ": " + cell(*document, "detail");
    }
    // The title only repeats the code.
    const std::string detail = cell(*document, "detail");
    std::string text =
        cell(*document, "code") + ": " + (detail.empty() ? cell(*document, "title") : detail);
    if (const std::string xid = cell(*document, "xid"); !xid.empty()) {
        text += fmt::format(" (xid {})", xid);
    }
    if (may_have_had_effect(answer)) {
        text += ". The request may have taken effect";
    } else if (flag(*document, "retryable")) {
        text += ". The request had no effect, and can be retried";
    }
    for (const Json& error : items(*document, "errors")) {
        const std::string where =
            cell(error, "pointer") + cell(error, "parameter") + cell(error, "header");
        // The problem's detail is usually its first error.
        if (const std::string line = where + " " + cell(error, "detail"); line != detail) {
            text += "\n  " + line;
        }
    }
    return text;
}

std::string next_step_after(const ApiAnswer& answer) {
    constexpr const char* list_participants =
        "To see the registered names, run `concordat participant list`.";
    constexpr const char* look_at_nodes =
        "To see the state of each node, run `concordat cluster nodes`.";
    const std::map<std::string, const char*> steps{
        {"unauthenticated",
         "Set --token-file or CONCORDAT_TOKEN_FILE to the file with your token."},
        {"route-not-found", "Check that --server has no extra path, and that the node is not older "
                            "than this program."},
        {"transaction-not-found",
         "The xid is mistyped or has expired. To see the recent ones, run `concordat txn list`."},
        {"participant-not-found", list_participants},
        {"unknown-participant", list_participants},
        {"participant-in-use", "To see them, run `concordat txn list --participant NAME`."},
        {"participant-paused", "To end the pause, run `concordat participant resume NAME`."},
        {"xid-reused", "Repeat the original request unchanged, or choose a new --xid."},
        {"idempotency-key-reused",
         "Repeat the original request unchanged, or choose a new --idempotency-key."},
        {"no-leader", look_at_nodes},
        {"no-quorum", look_at_nodes},
    };
    const auto found = steps.find(cell(parse(answer.body).value_or(Json::object()), "code"));
    return found == steps.end() ? "" : found->second;
}

bool may_have_had_effect(const ApiAnswer& answer) {
    const auto document = parse(answer.body);
    const std::string effect = document ? cell(*document, "effect") : std::string();
    return effect.empty() ? answer.status == 502 || answer.status == 504 : effect != "none";
}

std::string submission_body(const SubmissionArguments& arguments) {
    // The payload is pasted as it is: whether it is JSON is for the coordinator to say.
    std::string out = "{";
    if (!arguments.protocol.empty()) {
        out += "\"protocol\":" + Json(arguments.protocol).dump() + ",";
    }
    if (!arguments.timeout.empty()) {
        out += "\"timeout\":" + Json(arguments.timeout).dump() + ",";
    }
    if (!arguments.metadata.empty()) {
        out += "\"metadata\":" + Json(arguments.metadata).dump() + ",";
    }
    if (arguments.to_completion) {
        out += "\"wait_for\":\"completion\",";
    }
    out += "\"branches\":[";
    for (const BranchArgument& branch : arguments.branches) {
        out += &branch == arguments.branches.data() ? "" : ",";
        out += "{\"participant\":" + Json(branch.participant).dump() +
               ",\"payload\":" + branch.payload + "}";
    }
    return out + "]}";
}

std::string participant_body(const ParticipantArguments& arguments) {
    Json body{{"base_url", arguments.base_url}};
    if (!arguments.tls_name.empty()) {
        body["tls_name"] = arguments.tls_name;
    }
    if (!arguments.database.empty()) {
        body["database"] = arguments.database;
    }
    if (!arguments.call_timeout.empty()) {
        body["call_timeout"] = arguments.call_timeout;
    }
    if (arguments.max_concurrent_calls) {
        body["max_concurrent_calls"] = *arguments.max_concurrent_calls;
    }
    if (!arguments.metadata.empty()) {
        body["metadata"] = arguments.metadata;
    }
    if (arguments.metadata_keys) {
        body["metadata_keys"] = *arguments.metadata_keys;
    }
    std::string text = body.dump();
    if (!arguments.plain.empty()) { // as it is written: no number is rounded
        text.insert(text.size() - 1, ",\"plain\":" + arguments.plain);
    }
    return text;
}

std::string reason_body(const std::string& reason, const std::map<std::string, std::string>& more) {
    std::string out = "{";
    for (const auto& [name, value] : more) {
        out += Json(name).dump() + ":" + value + ",";
    }
    return out + "\"reason\":" + Json(reason).dump() + "}";
}

std::string settlement_body(const std::string& step, const std::string& reason, bool force) {
    return Json{{"step", step}, {"reason", reason}, {"force", force}}.dump();
}

std::string answer_body(const AnswerArguments& arguments) {
    std::string body = reason_body(
        arguments.reason, {{"step", Json(arguments.step).dump()},
                           {"undo", Json(arguments.undo).dump()},
                           {"done", Json(arguments.is_done).dump()},
                           {"result", arguments.result.empty() ? "null" : arguments.result}});
    if (arguments.call != 0) {
        body.insert(1, fmt::format(R"("call":{},)", arguments.call));
    }
    return body;
}

std::optional<TransactionFacts> transaction_facts(const std::string& body) {
    const auto document = parse(body);
    if (!document || cell(*document, "xid").empty()) {
        return std::nullopt;
    }
    return TransactionFacts{cell(*document, "xid"),     cell(*document, "state"),
                            cell(*document, "outcome"), cell(*document, "detail"),
                            cell(*document, "reason"),  protocol_of(*document) == "saga",
                            waits_for(*document)};
}

std::optional<std::string> participant_that_answers(const std::string& transaction,
                                                    const std::string& step,
                                                    const std::string& participants) {
    const auto document = parse(transaction);
    const auto listed = parse(participants);
    if (!document || !listed) {
        return std::nullopt;
    }
    for (const Json& branch : items(*document, "branches")) {
        if (cell(branch, "step") != step || cell(branch, "phase") != "settled") {
            continue;
        }
        for (const Json& item : items(*listed, "participants")) {
            const std::string state = cell(item.value("health", Json::object()), "state");
            if (cell(item, "name") == cell(branch, "participant") &&
                (state == "refusing" || state == "failing")) {
                return cell(item, "name");
            }
        }
    }
    return std::nullopt;
}

std::optional<ClusterFacts> cluster_facts(const std::string& body) {
    const auto document = parse(body);
    if (!document || cell(*document, "role").empty()) {
        return std::nullopt;
    }
    ClusterFacts facts{cell(*document, "role"),
                       !cell(*document, "leader_id").empty(),
                       flag(*document, "draining"),
                       cell(*document, "refuses"),
                       {},
                       {},
                       {},
                       cell(*document, "version")};
    for (const Json& node : items(*document, "nodes")) {
        facts.named.insert(node.value("id", std::uint64_t{0}));
        if (node.value("votes", true)) {
            facts.members.insert(node.value("id", std::uint64_t{0}));
        }
        if (flag(node, "connected") && !flag(node, "is_self")) {
            facts.others.push_back(cell(node, "api_url"));
        }
    }
    return facts;
}

std::string with_leaders_view(const std::string& own, const std::string& leaders) {
    auto view = parse(own);
    const auto leader = parse(leaders);
    if (!view || !leader || cell(*leader, "role") != "leader") {
        return own;
    }
    std::vector<Json> nodes = items(*leader, "nodes");
    for (Json& node : nodes) {
        if (flag(node, "is_self")) {
            node["connected"] = true;
        }
        node["is_self"] = cell(node, "id") == cell(*view, "node_id");
    }
    (*view)["nodes"] = nodes;
    for (const char* name : {"refuses", "newcomers", "strangers", "advice"}) {
        if (leader->contains(name)) {
            (*view)[name] = leader->at(name);
        }
    }
    return view->dump();
}

void print_transaction(const std::string& body, bool json) {
    const auto document = parse(body);
    if (printed_raw(body, json, document)) {
        return;
    }
    print_fact("xid", cell(*document, "xid"));
    print_fact("protocol", protocol_of(*document));
    for (const char* name : {"mode", "caller", "state", "outcome", "reason", "detail"}) {
        print_fact(name, cell(*document, name));
    }
    print_fact("code", cell(*document, "refusal_code"));
    print_fact("details", document->contains("details") ? document->at("details").dump() : "");
    if (flag(*document, "details_expired")) { // its other times only repeat this one
        print_fact("finished_at", cell(*document, "finished_at"));
        return;
    }
    for (const char* name : {"created_at", "decided_at", "finished_at"}) {
        print_fact(name, cell(*document, name));
    }
    print_fact("conflict",
               flag(*document, "conflict") ? "yes: the same work may commit under a new xid" : "");
    print_fact("attention", flag(*document, "needs_attention") ? "needed" : "");
    print_branches(*document);
    std::vector<Row> rows;
    const auto timeline = items(*document, "timeline");
    if (timeline.empty()) {
        return;
    }
    rows = {{"AT", "EVENT", "BRANCH", "DETAIL"}};
    for (const Json& event : timeline) {
        const std::string repeats =
            event.contains("count")
                ? fmt::format("{} times until {}: ", cell(event, "count"), cell(event, "last_at"))
                : "";
        rows.push_back({cell(event, "at"), cell(event, "event"), cell(event, "branch"),
                        repeats + cell(event, "detail")});
    }
    fmt::print("\n{}", format_table(rows));
}

void print_transactions(const std::string& body, bool json) {
    const auto document = parse(body);
    if (printed_raw(body, json, document)) {
        return;
    }
    std::vector<Row> rows{
        {"XID", "PROTOCOL", "STATE", "OUTCOME", "REASON", "BRANCHES", "CREATED", "WAITS FOR"}};
    for (const Json& item : items(*document, "transactions")) {
        std::vector<std::string> awaited = waits_for(item);
        if (awaited.empty() && cell(item, "state") == "active" &&
            cell(item, "mode") == "interactive") {
            awaited.emplace_back("its client");
        }
        rows.push_back({cell(item, "xid"), protocol_of(item), cell(item, "state"),
                        cell(item, "outcome"), cell(item, "reason"),
                        std::to_string(items(item, "branches").size()), cell(item, "created_at"),
                        fmt::format("{}", fmt::join(awaited, "; "))});
    }
    fmt::print("{}", format_table(rows));
    if (const std::string cursor = cell(*document, "next_cursor"); !cursor.empty()) {
        fmt::print(stderr, "more: --cursor {}\n", cursor);
    }
}

void print_participants(const std::string& body, bool json) {
    const auto document = parse(body);
    if (printed_raw(body, json, document)) {
        return;
    }
    std::vector<Json> participants = items(*document, "participants");
    if (document->contains("name")) {
        participants.push_back(*document);
    }
    std::vector<Row> rows{{"NAME", "BASE URL", "CALL TIMEOUT", "CALLS"}};
    const bool with_health =
        std::ranges::any_of(participants, [](const Json& item) { return item.contains("health"); });
    if (with_health) {
        rows.front().insert(rows.front().end(),
                            {"STATE", "SINCE", "NOW", "QUEUED", "WAITING", "LAST ERROR"});
    }
    std::vector<std::string> paused{"PAUSED"};
    std::vector<std::string> awaited{"AWAITED"};
    std::vector<std::string> databases{"DATABASE"};
    std::vector<std::string> lost{"LOST COMMITS"};
    std::vector<std::string> latencies{"LATENCY"};
    for (const Json& item : participants) {
        Row& row =
            rows.emplace_back(Row{cell(item, "name"), cell(item, "base_url"),
                                  cell(item, "call_timeout"), cell(item, "max_concurrent_calls")});
        const Json health = item.value("health", Json::object());
        for (const char* name : {"state", "since", "calls", "queued", "waiting", "last_error"}) {
            if (with_health) {
                row.push_back(cell(health, name));
            }
        }
        paused.push_back(item.value("pause_cause", flag(item, "paused") ? "yes" : ""));
        awaited.emplace_back(flag(item, "awaited") ? "yes" : "");
        databases.push_back(cell(item, "database") + (flag(item, "pinned") ? " (pinned)" : ""));
        lost.push_back(cell(health, "lost"));
        latencies.push_back(health.contains("latency_ms") ? cell(health, "latency_ms") + "ms" : "");
        for (const Json& warning : items(item, "warnings")) {
            fmt::print(stderr, "concordat: warning: {}: {}\n", cell(item, "name"),
                       cell(Json{{"text", warning}}, "text"));
        }
    }
    add_column_if_used(rows, paused);
    add_column_if_used(rows, awaited);
    add_column_if_used(rows, lost);
    add_column_if_used(rows, databases);
    add_column_if_used(rows, latencies);
    fmt::print("{}", format_table(rows));
}

void print_cluster(const std::string& body, bool json,
                   const std::map<std::string, std::string>& versions) {
    const auto document = parse(body);
    if (printed_raw(body, json, document)) {
        return;
    }
    for (const char* name : {"cluster", "group_id", "node_id", "role", "leader_id", "serving",
                             "term", "epoch", "commit_index", "applied_index", "draining",
                             "refuses", "trouble", "advice", "version", "level", "stamp"}) {
        const bool is_normal =
            name == std::string_view("serving") && cell(*document, "role") == "follower";
        print_fact(name,
                   cell(*document, name) + (is_normal ? " (a follower forwards requests)" : ""));
    }
    std::vector<Row> rows{{"NODE", "VERSION", "LEVEL", "LEADER", "API", "PEER ADDRESS",
                           "MATCH INDEX", "LAG", "LAST CONTACT", "STATE"}};
    for (const Json& node : items(*document, "nodes")) {
        const std::string contact = cell(node, "last_contact_ms");
        const auto other = versions.find(cell(node, "api_url"));
        rows.push_back({cell(node, "id"),
                        flag(node, "is_self")     ? cell(*document, "version")
                        : other != versions.end() ? other->second
                                                  : "",
                        cell(node, "level"), flag(node, "is_leader") ? "yes" : "",
                        cell(node, "api_url"), cell(node, "peer_address"),
                        cell(node, "match_index"), cell(node, "lag"),
                        contact.empty() ? "" : contact + " ms ago", state_of(node)});
    }
    for (const Json& newcomer : items(*document, "newcomers")) {
        rows.push_back({newcomer.dump(), "", "", "", "", "", "", "", "",
                        state_of_newcomer(newcomer.dump(), document->contains("leader_id"))});
    }
    for (const Json& stranger : items(*document, "strangers")) {
        rows.push_back({stranger.dump(), "", "", "", "", "", "", "", "",
                        "its data directory belongs to another cluster of this name"});
    }
    fmt::print("\n{}", format_table(rows));
}

} // namespace concordat::cli
