// Three ways to test a participant's function, with GoogleTest.

#include <concordat/testing.hpp>

#include <gtest/gtest.h>

concordat::VoteCast take_goods(concordat::PostgresBranch& branch); // the function to be tested
constexpr const char* tables = "CREATE TABLE stock (sku text PRIMARY KEY, quantity bigint)";

TEST(Inventory, has_two_lamps_and_no_third) {
    concordat::testing::TemporaryDatabase database({.url = "dbname=postgres"}, tables);
    database.query({"INSERT INTO stock VALUES ('lamp', 2)"});
    EXPECT_EQ(database.vote(take_goods, R"({"sku": "lamp", "quantity": 2})").vote,
              concordat::Vote::yes);
    EXPECT_EQ(database.vote(take_goods, R"({"sku": "lamp", "quantity": 1})").reason,
              "out of stock");
}

TEST(Inventory, needs_no_database) {
    const auto no_row_changes = [](const concordat::Statement&) {
        return concordat::StatementResult{};
    };
    EXPECT_EQ(
        concordat::testing::vote(take_goods, R"({"sku": "lamp", "quantity": 1})", no_row_changes)
            .reason,
        "out of stock");
}

TEST(Inventory, takes_goods_once) {
    concordat::testing::TemporaryDatabase database({.url = "dbname=postgres"}, tables);
    database.query({"INSERT INTO stock VALUES ('desk', 25)"});
    const auto open = [&] {
        return concordat::PostgresResource::open({.url = database.url()}, take_goods).value();
    };
    const auto taken = [&] {
        return std::stol(
            database.query({"SELECT 25 - quantity FROM stock"}).rows[0][0].value_or(""));
    };
    EXPECT_EQ(concordat::testing::torment(
                  {.open = open, .payload = R"({"sku": "desk", "quantity": 1})", .effects = taken}),
              std::vector<std::string>{});
}
