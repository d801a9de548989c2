// All branches are prepared at once, until a lock was in the way; then one after another.

#include "tests/unit/core/one_node.hpp"

#include <string>
#include <vector>

namespace concordat::core {
namespace {

using namespace std::chrono_literals;

constexpr const char* conflict =
    "retryable: SQLSTATE 55P03: canceling statement due to lock timeout";

class VotingOrder : public OneNode {
protected:
    void submit(const std::vector<std::string>& participants) {
        BeginRequest request;
        for (const std::string& name : participants) {
            request.branches.push_back({ParticipantName{name}, nullptr, std::nullopt});
        }
        core.request(next_token(), std::move(request));
        turn();
    }
    /// Who is called now; the calls are answered by `answer`.
    std::vector<std::string> answered(const CallResult& answer) {
        std::deque<ParticipantCall> open;
        open.swap(calls);
        std::vector<std::string> names;
        for (const ParticipantCall& call : open) {
            names.push_back(call.participant.value());
            core.call_result({call.key, answer.answer});
        }
        turn();
        return names;
    }
    std::vector<std::string> votes_yes() {
        return answered({{}, CallResult::Voted{Vote::yes, {}}});
    }
    std::vector<std::string> votes_no(const std::string& reason) {
        return answered(
            {{}, CallResult::Voted{Vote::no, reason, vocabulary::kind_of_reason(reason)}});
    }
    std::vector<std::string> acknowledges() { return answered({{}, CallResult::Done{}}); }
    void meet_a_lock() {
        submit({"b", "a"});
        const ParticipantCall other = calls.back();
        calls.pop_back();
        ASSERT_EQ(votes_no(conflict), std::vector<std::string>{"b"});
        core.call_result({other.key, CallResult::Voted{Vote::yes, {}}});
        turn();
        acknowledges();
    }
};

using Names = std::vector<std::string>;

TEST_F(VotingOrder, is_none_while_nobody_has_met_a_lock) {
    submit({"b", "a"});
    EXPECT_EQ(votes_no("out of stock"), (Names{"b", "a"}));
    submit({"b", "a"});
    EXPECT_EQ(votes_yes(), (Names{"b", "a"}));
    EXPECT_EQ(core.figures().prepared_in_order, 0U);
}

// However clients list them, all transactions ask the participants in the same order.
TEST_F(VotingOrder, is_that_of_the_names_after_a_lock_was_met) {
    meet_a_lock();
    for (const Names& listed : {Names{"b", "a", "b"}, Names{"a", "b", "b"}}) {
        submit(listed);
        EXPECT_EQ(votes_yes(), Names{"a"});
        EXPECT_EQ(votes_yes(), Names{"b"});
        EXPECT_EQ(votes_yes(), Names{"b"});
        EXPECT_EQ(acknowledges(), listed) << "decisions are told to all at once";
    }
    EXPECT_EQ(core.figures().prepared_in_order, 2U);
}

TEST_F(VotingOrder, ends_with_the_first_no) {
    meet_a_lock();
    replies.clear();
    submit({"a", "b"});
    EXPECT_EQ(votes_no("out of stock"), Names{"a"});
    EXPECT_TRUE(calls.empty()) << "who was never asked needs no abort";
    EXPECT_EQ(core.figures().undecided, 0U);
}

TEST_F(VotingOrder, blames_nobody_who_was_not_asked) {
    meet_a_lock();
    submit({"a", "b"});
    replies.clear();
    now += 1h;
    core.advance(now, {});
    turn();
    const auto& status = std::get<TransactionReply>(replies.at(0).second);
    EXPECT_EQ(status.view.detail, "no answer from a");
}

TEST_F(VotingOrder, is_forgotten_after_an_hour) {
    meet_a_lock();
    now += 1h;
    core.advance(now, {});
    submit({"b", "a"});
    EXPECT_EQ(votes_yes(), (Names{"b", "a"}));
}

} // namespace
} // namespace concordat::core
