// What the core does when the log refuses an entry for its size. The log decides what is too
// large; the core must neither offer the same entry for ever nor lose a command.

#include "tests/unit/core/one_node.hpp"

namespace concordat::core {
namespace {

/// A log that takes entries of so many commands at most.
class SmallEntries : public OneNode {
protected:
    /// Every command that the core wants to append is appended, or this fails.
    void turn_with(std::size_t most_commands) {
        for (int attempts = 0; attempts < 100; ++attempts) {
            Actions actions = core.take_actions();
            std::ranges::move(actions.calls, std::back_inserter(calls));
            std::ranges::move(actions.replies, std::back_inserter(replies));
            if (actions.append.empty()) {
                return;
            }
            if (actions.append.size() > most_commands) {
                core.append_failed(AppendRefusal::too_large, std::move(actions.append));
                continue;
            }
            entries.push_back(actions.append.size());
            core.apply(LogIndex{++index}, std::move(actions.append));
        }
        FAIL() << "the core offers the same entry again and again";
    }
};

TEST_F(SmallEntries, are_filled_with_parts_of_one_that_is_too_large) {
    constexpr std::size_t asked = 20;
    for (std::size_t i = 0; i < asked; ++i) {
        begin(2, 10'000);
    }
    entries.clear();
    turn_with(3);
    EXPECT_GE(entries.size(), 7U);
    answer_all();
    turn_with(3);
    EXPECT_EQ(replies.size(), asked);
    for (const auto& [token, reply] : replies) {
        EXPECT_EQ(std::get<TransactionReply>(reply).view.outcome, Outcome::committed);
    }
}

// It cannot happen as long as requests are refused that need more than an entry has. If it does,
// one request fails and not the group.
TEST_F(SmallEntries, without_room_for_one_command_cost_that_request_alone) {
    begin(2, 10'000);
    Actions actions = core.take_actions();
    ASSERT_EQ(actions.append.size(), 1U);
    core.append_failed(AppendRefusal::too_large, std::move(actions.append));
    turn();
    ASSERT_EQ(replies.size(), 1U);
    EXPECT_TRUE(std::holds_alternative<Rejected>(replies.front().second));
    replies.clear();
    calls.clear();
    begin();
    turn();
    answer_all();
    turn();
    ASSERT_EQ(replies.size(), 1U);
    EXPECT_EQ(std::get<TransactionReply>(replies.front().second).view.outcome, Outcome::committed);
}

TEST_F(OneNode, refuses_a_transaction_that_no_entry_has_room_for) {
    begin(8, defaults().max_append_bytes / 8); // each payload fits into a call
    turn();
    ASSERT_EQ(replies.size(), 1U);
    const Rejected& refusal = std::get<Rejected>(replies.front().second);
    EXPECT_EQ(refusal.code, RejectCode::invalid_request);
    EXPECT_NE(refusal.detail.find("log.max_entry_size"), std::string::npos) << refusal.detail;
}

} // namespace
} // namespace concordat::core
