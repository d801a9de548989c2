#pragma once

// A coordinator of one node, its log and its participants in the hands of the test.

#include "coordinator/core/coordinator.hpp"

#include <gtest/gtest.h>

#include <chrono>
#include <deque>

namespace concordat::core {

using namespace std::chrono_literals;

/// One node whose log commits an entry when told to.
class OneNode : public ::testing::Test {
protected:
    explicit OneNode(CoordinatorOptions options = defaults(), bool draws_group_id = false)
        : core(options) {
        core.advance(now, {});
        core.became_leader({.draws_group_id = draws_group_id});
        turn();
        for (const char* name : {"a", "b"}) {
            core.request(
                next_token(),
                PutParticipantRequest{ParticipantName{name}, {"http://p", "", 10s, 1'000}, "test"});
        }
        turn();
        replies.clear();
    }

    static CoordinatorOptions defaults() {
        CoordinatorOptions options;
        options.node = NodeId{1};
        options.seed = 3;
        return options;
    }

    RequestToken next_token() { return RequestToken{++last_token}; }

    RequestToken begin(std::size_t branches = 2, std::size_t payload_bytes = 2) {
        BeginRequest request;
        for (std::size_t i = 0; i < branches; ++i) {
            request.branches.push_back({ParticipantName{i % 2 == 0 ? "a" : "b"},
                                        std::make_shared<const std::string>(payload_bytes, 'x'),
                                        std::nullopt});
        }
        const RequestToken token = next_token();
        core.request(token, std::move(request));
        return token;
    }

    /// Takes one turn's actions; its entry is committed at once.
    bool step() {
        Actions actions = core.take_actions();
        for (ParticipantCall& call : actions.calls) {
            calls.push_back(std::move(call));
        }
        for (auto& reply : actions.replies) {
            replies.push_back(std::move(reply));
        }
        if (actions.append.empty()) {
            return false;
        }
        entries.push_back(actions.append.size());
        core.apply(LogIndex{++index}, std::move(actions.append));
        return true;
    }
    void turn() {
        while (step()) {
        }
    }
    /// Every open call succeeds.
    void answer_all() {
        std::deque<ParticipantCall> open;
        open.swap(calls);
        for (const ParticipantCall& call : open) {
            if (call.key.operation == Operation::prepare) {
                core.call_result({call.key, CallResult::Voted{Vote::yes, {}}});
            } else if (call.key.operation == Operation::seal) {
                core.call_result({call.key, CallResult::Decided{Outcome::aborted, {}}});
            } else if (call.key.operation == Operation::commit_one_phase) {
                core.call_result({call.key, CallResult::Decided{Outcome::committed, {}}});
            } else {
                core.call_result({call.key, CallResult::Done{}});
            }
        }
    }

    Instant now{std::chrono::seconds{1}};
    Coordinator core;
    std::uint64_t index = 0;
    std::uint64_t last_token = 0;
    std::deque<ParticipantCall> calls;
    std::vector<std::pair<RequestToken, Reply>> replies;
    std::vector<std::size_t> entries;
};

} // namespace concordat::core
