#include <concordat/typed_rows.hpp>

#include <gtest/gtest.h>

#include <bit>
#include <limits>
#include <random>

namespace concordat {
namespace {

using namespace std::chrono;

std::string sent(const auto& value) {
    return sql("", value).values.at(0).value_or("NULL");
}

template <class Value>
std::optional<Value> received(const std::string& text) {
    try {
        return row_as<Value>({.rows = {{text}}});
    } catch (const pqxx::conversion_error&) {
        return std::nullopt;
    }
}

// Purpose: a numeric column gets the digits that were meant, and an integer column no exponent.
TEST(TypedValues, numbers_have_their_shortest_exact_form) {
    const std::vector<std::string> texts{"19.99",  "100000", "10000000000000000", "0.0001", "0",
                                         "-1e-07", "1e+300", "-infinity",         "nan"};
    for (const std::string& text : texts) {
        EXPECT_EQ(sent(std::stod(text)), text);
    }
    EXPECT_EQ(sent(19.99F), "19.99");
    EXPECT_EQ(sent(19.99L), "19.99");
    std::mt19937_64 random(1); // NOLINT(bugprone-random-generator-seed): repeatable
    for (int round = 0; round < 10'000; ++round) {
        const auto number = std::bit_cast<double>(random());
        ASSERT_TRUE(std::isnan(number) || received<double>(sent(number)) == number) << number;
    }
}

// Purpose: these forms of the server's text do not come back in the differential test.
TEST(TypedValues, times_are_read_with_their_zones_and_days) {
    const sys_seconds noon = sys_days(2026y / January / 5) + 12h;
    EXPECT_EQ(received<sys_seconds>("2026-01-05 08:30:00-03:30"), noon);
    EXPECT_EQ(received<sys_seconds>("2026-01-05 12:53:28+00:53:28"), noon);
    EXPECT_EQ(received<system_clock::time_point>("2026-01-05 12:00:00.5"), noon + 500ms);
    EXPECT_EQ(received<minutes>("-1 days +02:03:00"), -24h + 2h + 3min);
    EXPECT_EQ(received<hours>("2 days"), 48h);
    EXPECT_EQ(received<duration<double>>("-00:00:01.5"), duration<double>(-1.5));
    EXPECT_EQ(sent(floor<days>(noon)), "2026-01-05 00:00:00.000000+00"); // in any server's zone
    EXPECT_EQ(sent(-1500ms), "-00:00:01.500000");
}

// Purpose: a month is one of the calendar, and an open end stays open.
TEST(TypedValues, months_and_infinite_times_keep_their_values) {
    EXPECT_EQ(sent(months(1)), "1 mons");
    EXPECT_EQ(sent(years(-2)), "-24 mons");
    EXPECT_EQ(received<months>("-1 years -2 mons"), months(-14));
    EXPECT_EQ(received<years>("00:00:00"), years(0));
    EXPECT_EQ(sent(system_clock::time_point::max()), "infinity");
    EXPECT_EQ(received<sys_seconds>("-infinity"), sys_seconds::min());
    EXPECT_EQ(sent(received<year_month_day>("infinity")), "infinity");
    EXPECT_EQ(received<months>("730:29:06"), months(1)); // as 0.9.0 has written it
}

// Purpose: no value is rounded, wrapped or guessed.
TEST(TypedValues, what_does_not_fit_is_an_error) {
    for (const char* text : {"2026-01-05 12:00:00.5", "05.01.2026", "01-05-2026", "0044-03-15 BC",
                             "0044-03-15 12:00:00+00 BC", "2026-02-30", ""}) {
        EXPECT_EQ(received<sys_seconds>(text), std::nullopt) << text;
    }
    EXPECT_THROW(sent(sys_days::max() - days(1)), std::invalid_argument);
    EXPECT_THROW(sent(sys_seconds::min() + 1s), std::invalid_argument);
    EXPECT_THROW(sent(hours::max()), std::invalid_argument);
    EXPECT_EQ(received<years>("1 year 1 mon"), std::nullopt);
    EXPECT_EQ(received<months>("1 mon 2 days"), std::nullopt);
    EXPECT_EQ(received<sys_time<nanoseconds>>("9999-01-01"), std::nullopt);
    EXPECT_EQ(received<year_month_day>("2026-01-05 12:00:00"), std::nullopt);
    for (const char* text : {"1 mon", "1 mon 2 days", "P1D", "5", "1 2:00:00", "@ 1 day"}) {
        EXPECT_EQ(received<seconds>(text), std::nullopt) << text;
    }
    for (const char* text : {"{1,NULL}", "{{1},{2}}", "{1.5}", "{1", "{1}2", "[0:1]={1,2}"}) {
        EXPECT_EQ(received<std::vector<int>>(text), std::nullopt) << text;
    }
    for (const char* text : {"abc", "\\x0", "\\x0g", "\\001"}) {
        EXPECT_EQ(received<std::vector<std::byte>>(text), std::nullopt) << text;
    }
}

// Purpose: released programs read vectors from columns of JSON.
TEST(TypedValues, a_vector_still_comes_from_json) {
    EXPECT_EQ(received<std::vector<int>>("[1, 2]"), (std::vector{1, 2}));
    EXPECT_TRUE(received<std::vector<nlohmann::json>>(R"([{"a": 1}])").has_value());
    EXPECT_EQ(received<std::vector<unsigned char>>("[7]"), std::vector<unsigned char>{7});
    EXPECT_EQ(received<std::vector<std::vector<int>>>("[[1], []]"),
              (std::vector<std::vector<int>>{{1}, {}}));
}

} // namespace
} // namespace concordat
