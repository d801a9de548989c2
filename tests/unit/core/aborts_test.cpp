// Whose fault an abort was is counted and told.

#include "tests/unit/core/one_node.hpp"

namespace concordat::core {
namespace {

class Aborts : public OneNode {
protected:
    /// Of the turns until now.
    std::vector<Abort> told() {
        std::vector<Abort> aborts;
        for (Actions actions = core.take_actions();; actions = core.take_actions()) {
            std::ranges::move(actions.aborts, std::back_inserter(aborts));
            std::ranges::move(actions.calls, std::back_inserter(calls));
            if (actions.append.empty()) {
                return aborts;
            }
            core.apply(LogIndex{++index}, std::move(actions.append));
        }
    }
};

TEST(RecentWork, forgets_after_one_to_two_minutes) {
    const auto at = [](int second) { return Instant{} + std::chrono::seconds{second}; };
    RecentWork work;
    work.current(at(59)).conflicts = 1;
    work.current(at(60)).conflicts = 10;
    EXPECT_EQ(work.total(at(119)).conflicts, 11U);
    EXPECT_EQ(work.total(at(120)).conflicts, 10U);
    EXPECT_EQ(work.total(at(180)).conflicts, 0U);
}

TEST_F(Aborts, name_who_refused) {
    begin();
    ASSERT_TRUE(told().empty());
    ASSERT_EQ(calls.size(), 2U);
    core.call_result({calls.back().key, CallResult::Voted{Vote::no, "out of stock"}});
    const std::vector<Abort> aborts = told();
    ASSERT_EQ(aborts.size(), 1U);
    EXPECT_EQ(aborts[0].reason, DecisionReason::participant_refused);
    EXPECT_EQ(aborts[0].because_of, (std::vector{ParticipantName{"b"}}));
    EXPECT_EQ(aborts[0].detail, "b: out of stock");
    EXPECT_EQ(core.figures().aborts.at(ParticipantName{"b"}).refused, 1U);
}

TEST_F(Aborts, name_who_did_not_vote_in_time) {
    begin();
    ASSERT_TRUE(told().empty());
    core.call_result({calls.back().key, CallResult::Voted{Vote::yes, {}}});
    now += 1h;
    core.advance(now, {});
    const std::vector<Abort> aborts = told();
    ASSERT_EQ(aborts.size(), 1U);
    EXPECT_EQ(aborts[0].because_of, (std::vector{ParticipantName{"a"}}));
    EXPECT_EQ(core.figures().aborts.at(ParticipantName{"a"}).silent, 1U);
    EXPECT_FALSE(core.figures().aborts.contains(ParticipantName{"b"}));
}

} // namespace
} // namespace concordat::core
