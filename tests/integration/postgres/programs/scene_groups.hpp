#pragma once

// The routes /groups and /node of the scene service (tests/scenes/README.md).

#include "tests/integration/postgres/programs/scene_clients.hpp"

#include <concordat/dev_node.hpp>
#include <concordat/groups.hpp>
#include <concordat/joining.hpp>

namespace concordat::scenes {

inline std::vector<Group> groups_in(const Json& call) {
    std::vector<Group> groups;
    for (const Json& one : call.value("groups", Json())) {
        groups.push_back({one.at("name"), one.at("coordinators")});
    }
    return groups;
}

/// A service with groups has no coordinators.
inline std::vector<std::string> coordinators_in(const Json& settings) {
    return settings.contains("groups") ? Json::array() : settings.at("coordinators");
}

inline Json told_of(const ClientResult<TransactionStatus>& done) {
    if (done) {
        const std::optional<Outcome> outcome = done->outcome;
        return {{"result", outcome ? name_of(*outcome) : "undecided"}, {"xid", done->xid}};
    }
    const ClientError& error = done.error();
    const char* const kind = error.effect == Effect::none ? "not_begun" : "unknown";
    return {{"result", error.code == "transaction-not-found" ? "not_found" : kind},
            {"xid", error.xid},
            {"error", error.detail}};
}

inline Json call_groups(const Json& call) {
    const ClientOptions options{.deadline = time_in(call, "deadline_ms")};
    const auto opened = Groups::open(groups_in(call), options);
    if (!opened) {
        return {{"result", "invalid"}, {"error", opened.error()}};
    }
    Groups& groups = **opened;
    const std::string method = call.at("method");
    const std::string key = call.value("key", "");
    Submission submission{.xid = Xid::parse(call.value("xid", "")),
                          .wait_for = WaitFor::completion};
    Json answer;
    if (method == "owners") {
        for (const Json& one : call.at("keys")) {
            answer["owners"].push_back(groups.owner(one.get<std::string>()));
        }
    } else if (method == "transaction") {
        const auto joining =
            Joining::open("scene", options, {}, {.groups = groups_in(call)}).value();
        const auto xid =
            joining->transaction("scene", [] { return TransactionContext::current().xid(); })
                .value();
        answer = {{"result", "committed"}, {"xid", xid ? xid->value() : ""}};
    } else if (method == "submit") {
        for (const Json& one : call.at("branches")) {
            submission.branches.push_back(branch(one.at("participant"), one.at("payload")));
        }
        for (const Json& one : call.value("locks", Json())) {
            submission.locks.push_back({.name = one.at("name")});
        }
        answer = told_of(groups.submit(submission, key));
    } else if (submission.xid) {
        const auto route = method == "route" ? groups.route(*submission.xid, key)
                                             : groups.find(*submission.xid, key);
        if (!route) {
            return told_of(std::unexpected(route.error()));
        }
        answer = method == "route" ? Json{{"result", "routed"}, {"xid", route->xid.value()}}
                                   : told_of(route->client->get(route->xid));
    }
    return answer;
}

/// A node that is kept goes into `kept`.
inline Json run_node(const Json& call, std::unique_ptr<testing::DevNode>& kept) {
    const Json& program = call.at("program");
    auto node =
        testing::DevNode::start({.program = program.is_null() ? "" : program.get<std::string>(),
                                 .settings = call.at("settings")});
    if (!node) {
        return {{"error", node.error()}};
    }
    const auto found = (*node)->client().get(Xid::random());
    Json answer{{"url", (*node)->url()},
                {"answers", !found && found.error().code == "transaction-not-found"},
                {"log", (*node)->log()}};
    if (call.at("keep")) {
        kept = std::move(*node);
    }
    return answer;
}

} // namespace concordat::scenes
