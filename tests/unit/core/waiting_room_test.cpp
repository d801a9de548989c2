// With transactions.prepare_in_order, a transaction waits until all its participants have room.

#include "tests/unit/core/one_node.hpp"

#include <algorithm>
#include <string>

namespace concordat::core {
namespace {

/// The participants a, b and c each have room for one answer.
class RoomOfParticipants : public OneNode {
protected:
    RoomOfParticipants() : OneNode(options()) {
        for (const char* name : {"a", "b", "c"}) {
            limit(name, 1);
        }
    }
    static CoordinatorOptions options() {
        CoordinatorOptions all = defaults();
        all.prepares_in_order = true;
        return all;
    }
    void limit(const char* name, std::uint32_t most) {
        core.request(next_token(), PutParticipantRequest{
                                       ParticipantName{name}, {"http://p", "", 10s, most}, "test"});
        turn();
    }
    /// Each letter is a participant.
    void submit(const char* xid, std::string_view participants, Duration timeout = 1h) {
        BeginRequest request;
        request.xid = Xid{xid};
        request.timeout = timeout;
        for (const char name : participants) {
            request.branches.push_back(
                {ParticipantName{std::string(1, name)}, nullptr, std::nullopt});
        }
        core.request(next_token(), std::move(request));
        turn();
    }
    static std::string label(const ParticipantCall& call) {
        return call.key.xid.value() + call.participant.value();
    }
    /// The unanswered calls, such as "1b 2a ".
    std::string open() const {
        std::string all;
        for (const ParticipantCall& call : calls) {
            all += label(call) + ' ';
        }
        return all;
    }
    using Answer = decltype(CallResult::answer);
    void answer(const std::string& which, const Answer& answer = CallResult::Voted{Vote::yes, {}}) {
        const auto call = std::ranges::find(calls, which, label);
        ASSERT_NE(call, calls.end()) << open();
        core.call_result({call->key, answer});
        calls.erase(call);
        turn();
    }
    void pass(Duration time) {
        core.advance(now += time, {});
        turn();
    }
    /// Transaction 1 is prepared at a, and waits for b. So transaction 2 waits in the coordinator.
    void fill_b(Duration timeout = 1h) {
        submit("1", "ba", timeout + 30s); // That is still the same flow.
        answer("1a");
        submit("2", "ab", timeout);
        ASSERT_EQ(open(), "1b ");
    }
};

// Purpose: a handler at b may submit a transaction, which must not wait behind those that name b.
TEST_F(RoomOfParticipants, a_slow_one_delays_only_those_that_name_it) {
    fill_b();
    submit("3", "ca");
    EXPECT_EQ(open(), "1b 3a ");
    EXPECT_EQ(core.figures().waiting_for_room, 1U);
}

// Purpose: commits that fall behind would otherwise leave ever more branches prepared.
TEST_F(RoomOfParticipants, the_oldest_goes_when_the_decisions_are_acknowledged) {
    fill_b();
    submit("3", "ab");
    answer("1b");
    answer("1a", CallResult::Done{});
    EXPECT_EQ(open(), "1b ");
    answer("1b", CallResult::Done{});
    EXPECT_EQ(open(), "2a ");
}

// Purpose: the flow that fills a participant must not keep others out, nor get in again itself.
TEST_F(RoomOfParticipants, a_small_flow_enters_a_full_one_until_its_reserve_is_used) {
    fill_b();
    submit("3", "bc");
    EXPECT_EQ(core.figures().waiting_for_room, 1U);
    submit("4", "bb");
    EXPECT_EQ(core.figures().waiting_for_room, 2U);
    EXPECT_EQ(open(), "1b ") << "it still has only one call in flight";
}

// Purpose: a dead service has no call in flight most of the time.
TEST_F(RoomOfParticipants, the_abort_names_the_one_that_had_none) {
    fill_b(1s);
    answer("1b", CallResult::Unknown{"connection refused"});
    EXPECT_EQ(open(), "");
    replies.clear();
    pass(2s);
    answer("2a", CallResult::Decided{Outcome::aborted, {}}); // It is no late retry.
    EXPECT_EQ(std::get<TransactionReply>(replies.at(0).second).view.detail,
              "b: it had no room for the transaction before the deadline; its last call failed: "
              "connection refused");
    EXPECT_EQ(open(), "1b ") << "the aborted one has left nothing to roll back";
    EXPECT_EQ(core.figures().waiting_for_room, 0U);
}

// Purpose: only an operator ends such a call, and the service is healthy.
TEST_F(RoomOfParticipants, a_refused_commit_takes_none) {
    fill_b();
    answer("1b");
    answer("1a", CallResult::Done{});
    answer("1b", CallResult::Refused{"the prepared transaction is lost"});
    EXPECT_EQ(open(), "2a ");
}

// Purpose: a confirmation that fails for ever must not close its service for good.
TEST_F(RoomOfParticipants, a_transaction_that_needs_attention_takes_none) {
    fill_b();
    answer("1b");
    answer("1a", CallResult::Done{});
    pass(6min);
    answer("1b", CallResult::Unknown{"500"});
    EXPECT_EQ(open(), "2a ");
}

// Purpose: an operator's remedy takes effect at once.
TEST_F(RoomOfParticipants, a_higher_limit_makes_some) {
    fill_b();
    limit("b", 2);
    EXPECT_EQ(open(), "1b 2a ");
}

// Purpose: a new leader cannot tell which transactions hold rows, but they are usually the oldest.
TEST_F(RoomOfParticipants, the_oldest_resumed_transactions_need_none_and_keep_the_order) {
    fill_b();
    submit("3", "ac");
    submit("4", "aa");
    core.lost_leadership({});
    turn();
    calls.clear();
    core.became_leader({});
    turn();
    EXPECT_EQ(open(), "1a ");
    pass(250ms); // That call may be waiting for the row of another.
    EXPECT_EQ(open(), "1a 3a ");
    pass(499ms);
    EXPECT_EQ(open(), "1a 3a ");
    pass(1ms);
    EXPECT_EQ(open(), "1a 3a 4a ");
    EXPECT_EQ(core.figures().waiting_for_room, 1U);
    submit("5", "ac");
    EXPECT_EQ(core.figures().waiting_for_room, 2U);
}

} // namespace
} // namespace concordat::core
