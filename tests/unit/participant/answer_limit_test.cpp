// A server that works within its own limits is never taken for one that hangs.

#include "participant-sdk/src/postgres/libpq/answer_limit.hpp"

#include <gtest/gtest.h>

#include <chrono>
#include <string>

namespace concordat::postgres {
namespace {

using std::chrono::milliseconds;

TEST(AnswerLimit, LetsEachStatementOfAMessageTakeAsLongAsTheServerDoes) {
    const milliseconds timeout{7000};
    for (const int count : {1, 2, 30}) {
        std::string message;
        for (int made = 0; made < count; ++made) {
            message += "CREATE INDEX ON big (a); ";
        }
        EXPECT_GT(answer_limit(message, timeout), count * timeout) << message;
    }
}

TEST(AnswerLimit, IsNoneWhereTheServerHasNone) {
    EXPECT_EQ(answer_limit("VACUUM", milliseconds{0}), std::nullopt);
}

TEST(AnswerLimit, CanBeAddedToAnyMomentOfTheClock) {
    const auto limit = answer_limit(std::string(1UL << 20U, ';'), milliseconds{2'147'483'647});
    const auto now = std::chrono::steady_clock::now();
    ASSERT_TRUE(limit);
    EXPECT_GT(now + *limit, now);
}

} // namespace
} // namespace concordat::postgres
