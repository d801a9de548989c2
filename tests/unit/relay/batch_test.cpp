// A row of a batch that goes on alone while the others are let go.

#include "participant-sdk/relay/engine/batch.hpp"

#include <gtest/gtest.h>

#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace concordat::relay {
namespace {

// Two rows: "early" with a key and headers, "late" without.
Batch two_rows() {
    const auto texts = std::make_shared<std::list<std::string>>();
    const auto kept = [&](std::string text) -> std::string_view {
        return texts->emplace_back(std::move(text));
    };
    const RowView early{.event_id = kept(std::string(16, 'a')),
                        .created_at_us = 42,
                        .topic = kept("early"),
                        .key = kept({"k\0y", 3}),
                        .type = "",
                        .headers_json = kept("{}")};
    RowView late;
    late.event_id = kept(std::string(16, 'b'));
    late.topic = kept("late");
    Batch batch({{7, 3, early, kept("now"), 3}, {8, 3, late, kept("later"), 5}}, texts);
    for (std::uint32_t row = 0; row < 2; ++row) {
        batch.rows.push_back({.batch = &batch,
                              .id = row + 7,
                              .created_at_us = 42,
                              .index = row,
                              .bucket = 3,
                              .state = Row::State::waiting});
    }
    batch.next = 1;
    return batch;
}

} // namespace

TEST(RowAlone, has_everything_that_is_sent_and_outlives_its_batch) {
    std::unique_ptr<Batch> alone;
    {
        const Batch batch = two_rows();
        alone = batch.row_alone(batch.rows[0]);
    }
    ASSERT_EQ(alone->rows.size(), 1U);
    const Row& row = alone->rows[0];
    EXPECT_EQ(row.batch, alone.get());
    EXPECT_EQ(row.id, 7);
    EXPECT_EQ(row.bucket, 3);
    EXPECT_EQ(alone->stored.size(), 1U);
    EXPECT_EQ(alone->next, 0U);
    EXPECT_EQ(alone->unfinished, 1U);
    // Topic, key, headers, payload.
    EXPECT_EQ(alone->bytes, 200U + 5 + 3 + 2 + 3);
    const RowView view = alone->view(row);
    EXPECT_EQ(view.topic, "early");
    EXPECT_EQ(view.key, std::string_view("k\0y", 3));
    EXPECT_EQ(view.event_id, std::string(16, 'a'));
    EXPECT_EQ(view.created_at_us, 42);
    EXPECT_EQ(view.headers_json, "{}");
    EXPECT_EQ(alone->payload(row), "now");
}

TEST(RowAlone, keeps_what_is_null) {
    std::unique_ptr<Batch> alone;
    {
        const Batch batch = two_rows();
        alone = batch.row_alone(batch.rows[1]);
    }
    const Row& row = alone->rows[0];
    EXPECT_EQ(alone->payload(row), "later");
    EXPECT_EQ(alone->bytes, 200U + 4 + 5);
    EXPECT_EQ(alone->view(row).key, std::nullopt);
    EXPECT_EQ(alone->view(row).headers_json, std::nullopt);
}

} // namespace concordat::relay
