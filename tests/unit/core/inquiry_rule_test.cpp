// The rule for inquiries keeps its promises for every combination of facts.

#include "coordinator/core/transactions/inquiry_rule.hpp"

#include <gtest/gtest.h>

#include <array>
#include <vector>

namespace concordat::core {
namespace {

std::vector<InquiryFacts> all_inquiries(InquiryFacts::Record record) {
    using F = InquiryFacts;
    constexpr std::array flags{
        &F::is_of_other_group,    &F::is_service_awaited,  &F::has_wrong_name,
        &F::peers_are_deciding,   &F::is_overdue,          &F::record_covers_branch,
        &F::has_current_stamp,    &F::was_restored_lately, &F::may_be_of_other_group,
        &F::is_older_than_memory, &F::peers_are_undecided, &F::lost_calls_may_arrive,
        &F::is_xid_closed};
    static_assert(sizeof(F) == 1 + flags.size(), "a fact is missing");
    std::vector<F> all(std::size_t{1} << flags.size(), F{.record = record});
    for (std::size_t bits = 0; bits < all.size(); ++bits) {
        for (std::size_t i = 0; i < flags.size(); ++i) {
            all[bits].*flags[i] = (bits >> i & 1U) != 0;
        }
    }
    return all;
}

bool rolls_back(const InquiryFacts& facts) {
    return judge(facts) == InquiryVerdict::aborted || judge(facts) == InquiryVerdict::presume_abort;
}

TEST(InquiryRule, never_contradicts_or_anticipates_the_log) {
    using enum InquiryFacts::Record;
    for (const auto record : {none, running, open_step, committed, aborted}) {
        for (const InquiryFacts& facts : all_inquiries(record)) {
            ASSERT_TRUE(judge(facts) != InquiryVerdict::committed || record == committed);
            ASSERT_TRUE(!rolls_back(facts) || record == aborted || record == none);
        }
    }
}

TEST(InquiryRule, aborts_without_the_record_of_the_branch_only_if_no_commit_can_be_lost) {
    using enum InquiryFacts::Record;
    for (const auto record : {none, aborted}) {
        for (const InquiryFacts& facts : all_inquiries(record)) {
            if (!rolls_back(facts)) {
                continue;
            }
            ASSERT_FALSE(facts.is_of_other_group || facts.is_service_awaited ||
                         facts.has_wrong_name);
            if (record == aborted && facts.record_covers_branch) {
                continue;
            }
            ASSERT_FALSE(facts.may_be_of_other_group);
            if (!facts.has_current_stamp || facts.was_restored_lately) {
                ASSERT_TRUE(facts.peers_are_undecided && !facts.lost_calls_may_arrive);
            }
        }
    }
}

TEST(InquiryRule, needs_no_peer_after_a_restart_of_all_nodes) {
    InquiryFacts facts{.record = InquiryFacts::Record::aborted,
                       .record_covers_branch = true,
                       .lost_calls_may_arrive = true};
    EXPECT_EQ(judge(facts), InquiryVerdict::aborted);
    facts.record = InquiryFacts::Record::committed;
    EXPECT_EQ(judge(facts), InquiryVerdict::committed);
}

} // namespace
} // namespace concordat::core
