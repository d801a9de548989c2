#include "coordinator/core/transactions/records/finished_names.hpp"

#include <gtest/gtest.h>

#include <string>

namespace concordat::core {
namespace {

using Kind = FinishedNames::Kind;

constexpr WallTime start{std::chrono::hours{24 * 365 * 56}};
const Ending committed{Protocol::three_phase, Mode::interactive, Outcome::committed,
                       DecisionReason::participants_terminated, start};

std::string name(std::size_t number) {
    return "order-" + std::to_string(number);
}

void remember_many(FinishedNames& names, std::size_t first, std::size_t end) {
    for (std::size_t i = first; i < end; ++i) {
        names.remember(Kind::xid, name(i), name(i).c_str(), committed);
    }
}

/// False when the name is not known at all, too.
bool is_same_request(const FinishedNames& names, const std::string& xid, const Digest& digest) {
    const auto found = names.find(Kind::xid, xid, digest);
    return found && found->same_request;
}

bool knows_all(const FinishedNames& names, std::size_t first, std::size_t end) {
    for (std::size_t i = first; i < end; ++i) {
        if (!is_same_request(names, name(i), name(i).c_str())) {
            return false;
        }
    }
    return true;
}

TEST(FinishedNames, tell_how_it_ended_and_whether_the_request_is_the_same) {
    FinishedNames names{10};
    const Digest digest{"text", "value"};
    names.remember(Kind::xid, "t", digest, committed);
    const auto found = names.find(Kind::xid, "t", digest);
    EXPECT_EQ(found ? found->ending : Ending{}, committed);
    EXPECT_TRUE(is_same_request(names, "t", digest));
    EXPECT_TRUE(is_same_request(names, "t", Digest{"written otherwise", "value"}));
    EXPECT_FALSE(is_same_request(names, "t", Digest{"other", "another value"}));
    EXPECT_FALSE(names.find(Kind::idempotency_key, "t", digest));
    EXPECT_FALSE(names.find(Kind::xid, "u", digest));
}

// A saga has no room for a bit of its own, but for a reason that no other protocol has.
TEST(FinishedNames, tell_how_sagas_ended) {
    FinishedNames names{10};
    for (const DecisionReason reason :
         {DecisionReason::participant_refused, DecisionReason::deadline_passed,
          DecisionReason::client_aborted, DecisionReason::operator_aborted,
          DecisionReason::all_steps_done}) {
        const Outcome outcome =
            reason == DecisionReason::all_steps_done ? Outcome::committed : Outcome::aborted;
        const Ending ending{Protocol::saga, Mode::submit, outcome, reason, start};
        names.remember(Kind::xid, "t", {}, ending);
        const auto found = names.find(Kind::xid, "t");
        EXPECT_EQ(found ? found->ending : Ending{}, ending);
    }
}

// A tombstone stands for whatever was meant by its xid.
TEST(FinishedNames, without_a_digest_belong_to_any_request) {
    FinishedNames names{10};
    names.remember(Kind::xid, "t", {}, {});
    EXPECT_TRUE(is_same_request(names, "t", "any"));
}

TEST(FinishedNames, keep_the_newest_and_drop_the_oldest) {
    constexpr std::size_t most = 1'000;
    FinishedNames names{most};
    remember_many(names, 0, 10 * most);
    EXPECT_TRUE(knows_all(names, 9 * most, 10 * most));
    EXPECT_FALSE(names.find(Kind::xid, name(0)));
    EXPECT_LE(names.size(), most + most / 16);
}

TEST(FinishedNames, survive_a_snapshot) {
    FinishedNames names{1'000};
    remember_many(names, 0, 500);
    const FinishedNames::Pages pages = names.capture();
    remember_many(names, 500, 600); // changes nothing in the captured pages
    FinishedNames copy{1'000};
    copy.restore(pages);
    EXPECT_EQ(copy.size(), 500U);
    EXPECT_TRUE(knows_all(copy, 0, 500));
    // Both go on alike.
    remember_many(copy, 500, 5'000);
    remember_many(names, 600, 5'000);
    EXPECT_EQ(copy.size(), names.size());
    for (std::size_t i = 0; i < 5'000; ++i) {
        EXPECT_EQ(copy.find(Kind::xid, name(i)).has_value(),
                  names.find(Kind::xid, name(i)).has_value());
    }
}

// The setting was lowered between two starts.
TEST(FinishedNames, fit_more_than_the_limit_when_restored) {
    FinishedNames many{16'000};
    remember_many(many, 0, 1'000);
    FinishedNames few{16};
    few.restore(many.capture());
    EXPECT_TRUE(knows_all(few, 0, 1'000));
    remember_many(few, 1'000, 1'016);
    EXPECT_LE(few.size(), 17U);
}

TEST(FinishedNames, can_be_switched_off) {
    FinishedNames names{0};
    remember_many(names, 0, 10);
    EXPECT_EQ(names.size(), 0U);
    EXPECT_FALSE(names.find(Kind::xid, name(9)));
}

} // namespace
} // namespace concordat::core
