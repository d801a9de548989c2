#include "coordinator/api/request_headers.hpp"

#include <gtest/gtest.h>

namespace concordat::api {
namespace {

using namespace std::chrono_literals;

transport::Headers with(std::string_view name, std::string_view value) {
    transport::Headers headers;
    headers.add(name, value);
    return headers;
}

// Prefer lists preferences; the ones that are not known are ignored.
TEST(RequestHeaders, reads_preferences) {
    std::vector<Complaint> complaints;
    const auto both =
        parse_prefer(with("prefer", "handling=lenient, wait=10 , respond-async;x=1"), complaints);
    EXPECT_TRUE(both.respond_async);
    EXPECT_EQ(both.wait, 10s);
    EXPECT_TRUE(complaints.empty());
    EXPECT_FALSE(parse_prefer({}, complaints).wait);
    static_cast<void>(parse_prefer(with("Prefer", "wait=soon"), complaints));
    EXPECT_EQ(complaints.size(), 1U);
}

// An idempotency key is one bounded, visible word.
TEST(RequestHeaders, checks_idempotency_keys) {
    std::vector<Complaint> complaints;
    EXPECT_EQ(idempotency_key(with("Idempotency-Key", "\"k-1\""), complaints), "k-1");
    EXPECT_EQ(idempotency_key({}, complaints), "");
    EXPECT_TRUE(complaints.empty());
    for (const std::string& bad : {std::string(), std::string("a b"), std::string(256, 'x')}) {
        complaints.clear();
        EXPECT_EQ(idempotency_key(with("Idempotency-Key", bad), complaints), "");
        EXPECT_EQ(complaints.size(), 1U) << bad;
    }
}

// If-None-Match compares weakly and takes lists.
TEST(RequestHeaders, matches_entity_tags) {
    const core::LogIndex index{42};
    EXPECT_EQ(entity_tag(index), "\"42\"");
    EXPECT_TRUE(matches_entity_tag(with("If-None-Match", "\"41\", W/\"42\""), index));
    EXPECT_TRUE(matches_entity_tag(with("If-None-Match", "*"), index));
    EXPECT_FALSE(matches_entity_tag(with("If-None-Match", "\"421\""), index));
    EXPECT_FALSE(matches_entity_tag({}, index));
    transport::Headers two = with("If-None-Match", "\"1\"");
    two.add("if-none-match", "\"42\"");
    EXPECT_TRUE(matches_entity_tag(two, index));
}

// A change cannot depend on an entity tag, but a PUT on whether there is something to replace.
TEST(RequestHeaders, refuses_conditions_that_it_does_not_evaluate) {
    const auto refuses = [](std::string_view name, std::string_view value, bool may_be_new) {
        std::vector<Complaint> complaints;
        refuse_conditions(with(name, value), may_be_new, complaints);
        return !complaints.empty();
    };
    EXPECT_FALSE(refuses("If-None-Match", " * ", true));
    EXPECT_TRUE(refuses("If-None-Match", "*", false));
    EXPECT_TRUE(refuses("If-None-Match", "\"1\"", true));
    EXPECT_TRUE(refuses("If-Match", "*", true));
    EXPECT_FALSE(refuses("If-Modified-Since", "x", false));
}

} // namespace
} // namespace concordat::api
