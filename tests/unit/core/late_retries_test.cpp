// A cluster may have lost or forgotten an xid, so it asks the later participants before it aborts
// at a deadline.

#include "tests/unit/core/one_node.hpp"

namespace concordat::core {
namespace {

class LateRetries : public OneNode {
protected:
    LateRetries() : OneNode(options(), true) {}
    static CoordinatorOptions options() {
        CoordinatorOptions all = defaults();
        all.prepares_in_order = true;
        return all;
    }
    void submit(const Xid& xid) {
        BeginRequest request;
        request.xid = xid;
        request.digest = "body";
        for (const char* name : {"a", "b"}) {
            request.branches.push_back({ParticipantName{name}, nullptr, std::nullopt});
        }
        core.request(next_token(), std::move(request));
        turn();
    }
    /// The first participant never answers.
    void submit_and_reach_deadline() {
        submit(retry);
        calls.clear();
        pass(30s);
    }
    void pass(Duration time) {
        core.advance(now += time, {});
        turn();
    }
    /// The other participant answers its seal with the work of an earlier use.
    void show_earlier_work(CallResult::Answer answer, bool is_committed) {
        ASSERT_EQ(calls.size(), 1U);
        const ParticipantCall seal = calls.front();
        calls.clear();
        ASSERT_EQ(seal.key.operation, Operation::seal);
        ASSERT_EQ(seal.participant.value(), "b");
        Use earlier = seal.use;
        earlier.nonce ^= 1ULL << 63U;
        core.call_result({.key = seal.key,
                          .answer = std::move(answer),
                          .first_use = FirstUse{earlier, is_committed}});
        turn();
    }
    [[nodiscard]] TransactionState state() const { return core.state().find(retry)->state; }

    const Xid retry{"order"};
};

TEST_F(LateRetries, commit_if_a_later_participant_has_committed) {
    submit_and_reach_deadline();
    show_earlier_work(CallResult::Decided{Outcome::committed, {}}, true);
    EXPECT_EQ(state(), TransactionState::committing);
}

// Purpose: the silent participant may have committed its branch.
TEST_F(LateRetries, wait_for_a_proof_if_a_later_participant_is_prepared) {
    submit_and_reach_deadline();
    show_earlier_work(CallResult::Refused{"prepared"}, false);
    pass(1s);
    pass(1min);
    EXPECT_EQ(state(), TransactionState::active);
    answer_all();
    turn();
    EXPECT_EQ(state(), TransactionState::aborting);
}

TEST_F(LateRetries, cost_a_new_transaction_one_call) {
    submit_and_reach_deadline();
    EXPECT_EQ(calls.size(), 1U);
    answer_all();
    turn();
    EXPECT_EQ(state(), TransactionState::aborting);
}

// Purpose: an ordinary abort must not depend on any participant.
TEST_F(LateRetries, delay_an_abort_by_one_second_at_most) {
    submit_and_reach_deadline();
    pass(999ms);
    EXPECT_EQ(state(), TransactionState::active);
    pass(1ms);
    EXPECT_EQ(state(), TransactionState::aborting);
    EXPECT_FALSE(core.figures().aborts.contains(ParticipantName{"b"})) << "it is not to blame";
}

TEST_F(LateRetries, cost_nothing_if_the_cluster_has_made_the_xid) {
    begin();
    turn();
    const Xid xid = calls.front().key.xid;
    pass(30s);
    EXPECT_EQ(core.state().find(xid)->state, TransactionState::aborting);
}

} // namespace
} // namespace concordat::core
