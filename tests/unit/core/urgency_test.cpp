// Which entries may wait for the sync of a later one.

#include "tests/unit/core/one_node.hpp"

#include <functional>

namespace concordat::core {
namespace {

class UrgencyOfEntries : public OneNode {
protected:
    void submit(const std::function<void(BeginRequest&)>& change = {}) {
        BeginRequest request;
        for (const char* name : {"a", "b"}) {
            request.branches.push_back(
                {ParticipantName{name}, std::make_shared<const std::string>("1"), std::nullopt});
        }
        if (change) {
            change(request);
        }
        core.request(next_token(), std::move(request));
    }
    /// Leaves a transaction whose END is part of the next entry.
    void make_an_end_due() {
        submit();
        turn();
        answer_all();
        turn();
        answer_all();
        core.advance(now += 1s, {});
    }
    /// Of this turn's entry, which is then committed.
    Urgency urgency() {
        Actions actions = core.take_actions();
        EXPECT_FALSE(actions.append.empty());
        calls.insert(calls.end(), actions.calls.begin(), actions.calls.end());
        core.apply(LogIndex{++index}, std::move(actions.append));
        return actions.urgency;
    }
};

TEST_F(UrgencyOfEntries, hurries_a_begin_because_the_votes_wait_for_it) {
    for (const Protocol protocol : {Protocol::two_phase, Protocol::three_phase}) {
        submit([&](BeginRequest& request) { request.protocol = protocol; });
        EXPECT_EQ(urgency(), Urgency::awaited);
    }
    turn();
    answer_all();
    EXPECT_EQ(urgency(), Urgency::awaited) << "DECIDE and PRECOMMIT";
}

TEST_F(UrgencyOfEntries, sends_a_late_end_with_the_next_begin) {
    submit();
    turn();
    answer_all();
    turn();
    answer_all();
    submit();
    const Actions actions = core.take_actions();
    EXPECT_EQ(actions.append.size(), 2U);
    EXPECT_EQ(actions.urgency, Urgency::awaited);
}

TEST_F(UrgencyOfEntries, lets_a_late_end_wait_if_it_is_alone) {
    make_an_end_due();
    EXPECT_EQ(urgency(), Urgency::may_wait);
}

TEST_F(UrgencyOfEntries, hurries_an_end_that_a_client_waits_for) {
    submit([](BeginRequest& request) { request.wait_for = WaitFor::completion; });
    turn();
    answer_all();
    turn();
    answer_all();
    EXPECT_EQ(urgency(), Urgency::awaited);
}

TEST_F(UrgencyOfEntries, hurries_a_begin_that_a_client_or_a_call_waits_for) {
    const std::vector<std::function<void(BeginRequest&)>> changes{
        [](BeginRequest& request) { request.wait_for = WaitFor::begun; },
        [](BeginRequest& request) { request.mode = Mode::interactive; },
        [](BeginRequest& request) { request.branches.pop_back(); }, // one phase
        [](BeginRequest& request) { request.locks = {{"account"}}; },
        [](BeginRequest& request) {
            request.protocol = Protocol::saga;
            for (BranchSpec& branch : request.branches) {
                branch.step =
                    std::make_shared<const Step>(Step{.name = branch.participant.value()});
            }
        }};
    for (std::size_t i = 0; i < changes.size(); ++i) {
        make_an_end_due(); // may wait, but not in this company
        submit(changes[i]);
        EXPECT_EQ(urgency(), Urgency::awaited) << "change " << i;
    }
}

TEST_F(UrgencyOfEntries, hurries_the_entry_that_a_read_waits_for) {
    make_an_end_due();
    GetRequest read;
    read.xid = Xid{"other"};
    core.request(next_token(), std::move(read));
    EXPECT_EQ(urgency(), Urgency::awaited);
}

TEST_F(UrgencyOfEntries, hurries_what_the_log_has_refused) {
    make_an_end_due();
    core.append_failed(AppendRefusal::overloaded, core.take_actions().append);
    now += 1s;
    core.advance(now, {});
    EXPECT_EQ(urgency(), Urgency::awaited);
}

} // namespace
} // namespace concordat::core
