// What each protocol wants next, from what is known of a transaction and nothing else.

#include "coordinator/core/transactions/quorum/plan.hpp"

#include <gtest/gtest.h>

#include <initializer_list>

namespace concordat::core {
namespace {

using Want = NextStep::Kind;

VolatileTransaction transaction(Protocol protocol, Stage stage,
                                std::initializer_list<VoteState> votes) {
    VolatileTransaction made;
    made.begin.protocol = protocol;
    made.stage = stage;
    made.begun = true;
    for (const VoteState vote : votes) {
        VolatileBranch& branch = made.branches.emplace_back();
        branch.branch = BranchNumber{static_cast<std::uint16_t>(made.branches.size() - 1)};
        branch.vote = vote;
        branch.may_be_prepared = true;
        // In reverse order: the last branch has the first name.
        branch.spec.participant =
            ParticipantName{std::string(1, static_cast<char>('z' - made.branches.size()))};
    }
    return made;
}

NextStep next(const VolatileTransaction& transaction) {
    NextStep step;
    step.branches = {BranchNumber{9}}; // left by an earlier one
    if (transaction.begin.protocol == Protocol::three_phase) {
        plan_by_quorum(transaction, step);
    } else {
        plan(transaction, step);
    }
    return step;
}

std::vector<BranchNumber> numbers(std::initializer_list<std::uint16_t> values) {
    std::vector<BranchNumber> result;
    for (const std::uint16_t value : values) {
        result.emplace_back(value);
    }
    return result;
}

// A commit needs every vote, one refusal is enough for an abort.
TEST(Plan, decides_by_the_votes) {
    using enum VoteState;
    const auto voting = [](std::initializer_list<VoteState> votes) {
        return next(transaction(Protocol::two_phase, Stage::preparing, votes)).kind;
    };
    EXPECT_EQ(voting({yes, yes}), Want::commit);
    EXPECT_EQ(voting({yes, read_only}), Want::commit);
    EXPECT_EQ(voting({yes, asked}), Want::wait);
    EXPECT_EQ(voting({asked, no}), Want::abort);
    EXPECT_EQ(voting({yes, no, yes}), Want::abort);
    EXPECT_EQ(voting({}), Want::commit) << "nobody has anything against it";
}

// All at once; in order only the first name, and nobody while another one is asked.
TEST(Plan, asks_for_votes_at_once_or_in_the_order_of_names) {
    using enum VoteState;
    VolatileTransaction all =
        transaction(Protocol::two_phase, Stage::preparing, {enlisted, enlisted, enlisted});
    EXPECT_EQ(next(all).kind, Want::call);
    EXPECT_EQ(next(all).branches, numbers({0, 1, 2}));
    all.in_order = true;
    EXPECT_EQ(next(all).branches, numbers({2}));
    all.branches[2].vote = asked;
    EXPECT_EQ(next(all).kind, Want::wait);
    all.branches[2].vote = yes;
    EXPECT_EQ(next(all).kind, Want::call);
    EXPECT_EQ(next(all).branches, numbers({1}));
}

// Quorum 3PC logs the votes first, and then needs a majority of the acceptors.
TEST(Plan, commits_in_three_phases_by_a_majority) {
    using enum VoteState;
    EXPECT_EQ(next(transaction(Protocol::three_phase, Stage::preparing, {yes, yes})).kind,
              Want::precommit);
    const auto third = [](std::initializer_list<VoteState> votes) {
        return next(transaction(Protocol::three_phase, Stage::precommitting, votes));
    };
    EXPECT_EQ(third({yes, yes}).operation, Operation::pre_commit);
    EXPECT_EQ(third({yes, yes}).branches, numbers({0, 1}));
    EXPECT_EQ(third({accepting, accepting}).kind, Want::wait);
    EXPECT_EQ(third({accepted, accepting}).kind, Want::commit) << "the group is the third acceptor";
    EXPECT_EQ(third({accepted, accepting, accepting}).kind, Want::wait);
    EXPECT_EQ(third({accepted, accepting, accepted}).kind, Want::commit);
}

// A participant that decides by itself is asked once BEGIN is durable.
TEST(Plan, lets_a_single_participant_decide) {
    using enum VoteState;
    VolatileTransaction single = transaction(Protocol::two_phase, Stage::one_phase, {asked});
    single.begun = false;
    EXPECT_EQ(next(single).kind, Want::wait);
    single.begun = true;
    EXPECT_EQ(next(single).operation, Operation::commit_one_phase);
    single.branches[0].operation = Operation::commit_one_phase;
    EXPECT_EQ(next(single).kind, Want::wait);
    single.branches[0].vote = no;
    EXPECT_EQ(next(single).kind, Want::abort);
    single.branches[0].vote = committed;
    EXPECT_EQ(next(single).kind, Want::commit);
}

// The decision goes to all who may be prepared, and END needs every acknowledgement.
TEST(Plan, delivers_to_all_who_may_be_prepared) {
    using enum VoteState;
    VolatileTransaction decided =
        transaction(Protocol::two_phase, Stage::delivering, {yes, read_only, yes});
    decided.decision = Outcome::committed;
    EXPECT_EQ(next(decided).operation, Operation::commit);
    EXPECT_EQ(next(decided).branches, numbers({0, 2}));
    decided.branches[0].vote = committed;
    decided.branches[2].vote = committing;
    EXPECT_EQ(next(decided).kind, Want::wait);
    decided.branches[2].vote = committed;
    EXPECT_EQ(next(decided).kind, Want::end);

    VolatileTransaction refusal =
        transaction(Protocol::two_phase, Stage::delivering, {no, asked, asked});
    refusal.decision = Outcome::aborted;
    refusal.branches[2].may_be_prepared = false;
    EXPECT_EQ(next(refusal).operation, Operation::abort);
    EXPECT_EQ(next(refusal).branches, numbers({1}));
}

} // namespace
} // namespace concordat::core
