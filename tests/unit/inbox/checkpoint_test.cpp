#include "participant-sdk/src/inbox/checkpoint.hpp"

#include <gtest/gtest.h>

namespace concordat::inbox {
namespace {

constexpr Checkpoint five_to_nine{
    .first_offset = 5, .first_ms = 500, .reached = {.newest_ms = 800, .next_offset = 9}};

// Purpose: only a position that has decreased is a loss, and no lost record lies before the offset.
TEST(InboxCheckpoint, gives_the_offset_to_read_again) {
    EXPECT_EQ(rewind_offset(five_to_nine, Progress{800, 9}), std::nullopt);
    EXPECT_EQ(rewind_offset(five_to_nine, Progress{900, 1}), std::nullopt); // a recreated topic
    EXPECT_EQ(rewind_offset(five_to_nine, Progress{800, 8}), 8);
    EXPECT_EQ(rewind_offset(five_to_nine, Progress{700, 20}), 9);
    EXPECT_EQ(rewind_offset(five_to_nine, Progress{200, 3}), 3);
    EXPECT_EQ(rewind_offset(five_to_nine, Progress{200, 70}), 5); // a deleted topic
    EXPECT_EQ(rewind_offset(five_to_nine, std::nullopt), 5);
}

// Purpose: a tool that moves an offset and keeps its metadata does not cause a rewind.
TEST(InboxCheckpoint, belongs_to_one_offset_and_consumer) {
    const std::string text = "concordat-inbox-1 5 500 800 9 shipping";
    const Checkpoint read = from_metadata({9, text}, "shipping").value_or(Checkpoint{});
    EXPECT_TRUE(read.first_offset == 5 && read.first_ms == 500 &&
                read.reached == five_to_nine.reached);
    EXPECT_FALSE(from_metadata({10, text}, "shipping"));
    EXPECT_FALSE(from_metadata({9, text}, "billing"));
    EXPECT_FALSE(from_metadata({9, ""}, "shipping"));
    EXPECT_FALSE(from_metadata({9, "concordat-inbox-1 -1 500 800 9 shipping"}, "shipping"));
}

} // namespace
} // namespace concordat::inbox
