#include "participant-sdk/relay/engine/row_table.hpp"

#include <gtest/gtest.h>

#include <csignal>

namespace concordat::relay {
namespace {

TEST(RowTableDeathTest, stops_at_a_row_in_an_impossible_state) {
    auto batch = std::make_unique<Batch>(std::vector<StoredRow>(2), nullptr);
    for (const std::uint32_t index : {0U, 1U}) {
        batch->stored[index].view.event_id = "0198c0de-0000-7000-8000-000000000001";
        batch->rows.push_back({batch.get(), index + 1, 0, index, 0, Row::State::waiting});
    }
    Row& first = batch->rows[0];
    Row& second = batch->rows[1];
    Topic topic;
    RowTable table;
    table.add(std::move(batch));
    const ::testing::KilledBySignal aborts(SIGABRT);

    EXPECT_EXIT(table.acknowledge(first), aborts, "");
    EXPECT_EXIT(table.mark_sent(second, topic), aborts, "");
    table.mark_sent(first, topic);
    EXPECT_EXIT(table.drop(first), aborts, "");
    table.acknowledge(first);
    EXPECT_EXIT(table.give_up(first), aborts, "");
    EXPECT_EQ(table.acknowledged(), 1U);
}

} // namespace
} // namespace concordat::relay
