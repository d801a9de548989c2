// A cluster that has forgotten xids asks the later participants before it aborts at a deadline.

#include "tests/unit/core/one_node.hpp"

#include <algorithm>

namespace concordat::core {
namespace {

class LateRetries : public OneNode {
protected:
    LateRetries() : OneNode(options(), true) {}
    static CoordinatorOptions options() {
        CoordinatorOptions all = defaults();
        all.prepares_in_order = true;
        all.retention.finished_transactions = 1;
        all.retention.remembered_names = 1;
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
    void forget_xids() {
        for (const char* xid : {"1", "2", "3", "4"}) {
            for (submit(Xid{xid}); !calls.empty(); turn()) {
                answer_all();
            }
            pass(1s);
        }
        ASSERT_TRUE(core.state().transactions().names().is_full());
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
    forget_xids();
    submit_and_reach_deadline();
    show_earlier_work(CallResult::Decided{Outcome::committed, {}}, true);
    EXPECT_EQ(state(), TransactionState::committing);
}

// Purpose: the silent participant may have committed its branch.
TEST_F(LateRetries, wait_for_a_proof_if_a_later_participant_is_prepared) {
    forget_xids();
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
    forget_xids();
    submit_and_reach_deadline();
    EXPECT_EQ(calls.size(), 1U);
    answer_all();
    turn();
    EXPECT_EQ(state(), TransactionState::aborting);
}

// Purpose: an ordinary abort must not depend on any participant.
TEST_F(LateRetries, delay_an_abort_by_one_second_at_most) {
    forget_xids();
    submit_and_reach_deadline();
    pass(999ms);
    EXPECT_EQ(state(), TransactionState::active);
    pass(1ms);
    EXPECT_EQ(state(), TransactionState::aborting);
    EXPECT_FALSE(core.figures().aborts.contains(ParticipantName{"b"})) << "it is not to blame";
}

TEST_F(LateRetries, cost_nothing_while_the_cluster_remembers_all_xids) {
    submit_and_reach_deadline();
    EXPECT_EQ(state(), TransactionState::aborting);
}

} // namespace
} // namespace concordat::core
