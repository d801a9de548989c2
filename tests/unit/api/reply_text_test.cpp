#include "coordinator/api/reply_text.hpp"

#include <gtest/gtest.h>

namespace concordat::api {
namespace {

using namespace std::chrono_literals;

// Times are RFC 3339 in UTC with milliseconds.
TEST(ReplyText, writes_times) {
    std::string out;
    append_time(out, core::WallTime{1769846400007ms});
    EXPECT_EQ(out, "\"2026-01-31T08:00:00.007Z\"");
}

} // namespace
} // namespace concordat::api
