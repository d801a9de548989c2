// The tests of the points service. SERVICE_DATABASE names an empty database.

#include "points.hpp"

#include <concordat/testing.hpp>

#include <gtest/gtest.h>

#include <cstdlib>

namespace {

std::string test_database() {
    const char* const url = std::getenv("SERVICE_DATABASE");
    return url == nullptr ? "dbname=points_test" : url;
}

pqxx::result commit(const std::string& sql) {
    pqxx::connection connection(test_database());
    return pqxx::nontransaction(connection).exec(sql);
}

// Purpose: points are reserved once, and a wrong payload is refused by name.
TEST(Points, reserves_what_is_available) {
    concordat::testing::Database database(test_database());
    database.transaction().exec(points::tables);
    database.transaction().exec("INSERT INTO account VALUES ('eve', 10)");
    const auto reserve = points::work().reserve;
    EXPECT_EQ(database.vote(reserve, R"({"account": "eve", "points": 7})").vote,
              concordat::Vote::yes);
    EXPECT_EQ(database.vote(reserve, R"({"account": "eve", "points": 7})").reason,
              "not enough points");
    EXPECT_EQ(database.vote(reserve, R"({"account": "eve"})").reason,
              "the payload has no member points");
}

// Purpose: no order of calls takes points twice, leaves them reserved, or loses an event.
TEST(Points, survives_every_order_of_calls) {
    ASSERT_TRUE(concordat::apply_participant_schema(test_database()));
    commit(points::tables);
    commit("INSERT INTO account VALUES ('ada', 1000)");
    const auto open = [] {
        return concordat::ReservationResource::open({.url = test_database()}, points::work())
            .value();
    };
    for (const char* effects :
         {"SELECT 1000 - available FROM account", "SELECT count(*) FROM spending",
          "SELECT count(*) + (SELECT reserved FROM account) FROM concordat_outbox"}) {
        EXPECT_EQ(concordat::testing::torment(
                      {.open = open,
                       .payload = R"({"account": "ada", "points": 1})",
                       .effects = [effects] { return commit(effects)[0][0].as<long>(); }}),
                  std::vector<std::string>{})
            << effects;
    }
}

} // namespace
