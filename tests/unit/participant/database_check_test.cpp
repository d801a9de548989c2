#include "participant-sdk/src/participant/database_check.hpp"
#include "tests/unit/participant/memory_resource.hpp"

#include <gtest/gtest.h>

namespace concordat::participant {
namespace {

using Ids = std::vector<std::string>;
constexpr const char* own = "00000000000000bb";
constexpr const char* other = "00000000000000aa";

class DatabaseCheckTest : public ::testing::Test {
protected:
    int status_of(std::string_view wanted) {
        const auto refusal = check.refusal_of(wanted);
        return refusal ? refusal->answer.status : 200;
    }

    testing::MemoryResource store;
    std::chrono::steady_clock::time_point now;
    DatabaseCheck check{store, [this] { return now; }};
};

TEST_F(DatabaseCheckTest, a_miss_reads_again_once_a_second_and_never_for_a_probe) {
    store.ids = Ids{own};
    EXPECT_EQ(status_of(own), 200);
    store.ids = Ids{other, own};
    EXPECT_EQ(status_of(other), 421);
    now += std::chrono::seconds(1);
    const auto probed = check.refusal_of(wire::probing_database_id);
    EXPECT_TRUE(probed && probed->own_ids == own);
    const auto malformed = check.refusal_of("<b>");
    EXPECT_TRUE(malformed && !malformed->answer.reason.contains("<b>"));
    EXPECT_EQ(status_of(other), 200);
    EXPECT_EQ(store.reads_of_ids, (Ids{"", own}));
}

TEST_F(DatabaseCheckTest, a_database_that_is_away_leaves_the_cached_ids) {
    store.ids = std::unexpected(NotDone{});
    EXPECT_FALSE(check.read());
    EXPECT_EQ(status_of(own), 503);
    EXPECT_EQ(status_of(""), 200);
    store.ids = Ids{own};
    EXPECT_EQ(check.read(), Ids{own});
    store.ids = std::unexpected(NotDone{});
    EXPECT_EQ(check.read(), Ids{own});
    EXPECT_EQ(status_of(other), 421);
}

TEST_F(DatabaseCheckTest, a_refused_database_gets_no_call_until_a_read_succeeds) {
    store.ids = Ids{own};
    EXPECT_TRUE(check.read());
    store.ids = std::unexpected(NotDone{.kind = NotDone::Kind::refused, .reason = "too old"});
    EXPECT_EQ(check.read(), std::unexpected("too old"));
    const auto refusal = check.refusal_of("");
    EXPECT_TRUE(refusal && refusal->answer.status == 503 && refusal->answer.reason == "too old");
    EXPECT_EQ(status_of(own), 503);
    store.ids = Ids{own};
    EXPECT_TRUE(check.read());
    EXPECT_EQ(status_of(""), 200);
}

TEST_F(DatabaseCheckTest, only_a_store_that_cannot_have_ids_ignores_the_header) {
    EXPECT_EQ(status_of(other), 200);
    store.ids = Ids{};
    EXPECT_EQ(check.read(), Ids{});
    EXPECT_EQ(status_of(other), 421);
}

} // namespace
} // namespace concordat::participant
