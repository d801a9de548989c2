#include "participant-sdk/src/kafka/access_token.hpp"

#include <gtest/gtest.h>

#include <future>
#include <thread>

namespace concordat::kafka {
namespace {

using std::chrono::seconds;

constexpr TokenSource::Clock::time_point start{seconds(1'000'000)};

TEST(TokenAnswer, gives_token_and_life) {
    // The life is only recommended, and some providers write the number as text.
    const auto life = [](const std::string& member) {
        const auto token =
            read_token_answer(200, R"({"access_token":"a.b.c")" + member + "}", start);
        return token && token->value == "a.b.c" ? token->expiry - start : seconds(0);
    };
    EXPECT_EQ(life(R"(,"expires_in":300)"), seconds(300));
    EXPECT_EQ(life(R"(,"expires_in":"300")"), seconds(300));
    EXPECT_EQ(life(""), seconds(60));
    EXPECT_EQ(life(R"(,"expires_in":-5)"), seconds(1));
    EXPECT_EQ(life(R"(,"expires_in":1e300)"), seconds(86'400));
}

TEST(TokenAnswer, refusals_are_told_in_one_short_line) {
    const auto refusal = [](int status, const std::string& body) {
        const auto token = read_token_answer(status, body, start);
        return token ? "" : token.error();
    };
    EXPECT_EQ(refusal(401, R"({"error":"invalid_client","error_description":"no\nsuch"})"),
              "refuses with status 401 invalid_client no such");
    EXPECT_EQ(refusal(502, "<html>"), "refuses with status 502  ");
    EXPECT_LE(refusal(400, R"({"error":")" + std::string(5000, 'x') + "\"}").size(), 300);
    for (const char* body : {"", "[]", "{}", R"({"access_token":7})", R"({"access_token":""})"}) {
        EXPECT_EQ(refusal(200, body), "answers without an access_token") << body;
    }
}

TEST(TokenSource, is_asked_once_by_many_and_outlives_a_provider_that_is_away) {
    int asked = 0;
    bool is_away = false;
    TokenSource source({}, [&](const TokenRequest&) -> TokenResult {
        ++asked;
        if (is_away) {
            return std::unexpected("away");
        }
        return AccessToken{std::to_string(asked), start + seconds(1000 * asked)};
    });
    EXPECT_EQ(source.get(start)->value, "1");
    source.distrust();
    EXPECT_EQ(source.get(start + seconds(59))->value, "1");
    EXPECT_EQ(source.get(start + seconds(60))->value, "2");
    is_away = true;
    EXPECT_EQ(source.get(start + seconds(1998))->value, "2");
    EXPECT_EQ(source.get(start + seconds(2000)).error(), "away");
    is_away = false;
    EXPECT_EQ(source.get(start + seconds(2001))->value, "5");
    EXPECT_EQ(source.get(start)->value, "6") << "the clock was set back";
}

TEST(TokenSource, replaces_a_long_lived_token_only_after_a_refusal) {
    int asked = 0;
    TokenSource source({}, [&](const TokenRequest&) -> TokenResult {
        return AccessToken{std::to_string(++asked), start + std::chrono::hours(24)};
    });
    EXPECT_LE(source.get(start)->expiry, start + seconds(30)) << "librdkafka must ask again soon";
    EXPECT_EQ(source.get(start + seconds(3600))->value, "1") << "providers charge for tokens";
    source.distrust();
    EXPECT_EQ(source.get(start + seconds(3601))->value, "2");
    EXPECT_EQ(source.get(start + seconds(7200))->value, "2");
    EXPECT_EQ(source.get(start + std::chrono::hours(13))->value, "3");
}

// How often the provider is asked when a second caller comes while the first one waits.
int asked_by_two() {
    int asked = 0;
    std::promise<void> comes;
    std::thread second;
    TokenSource source({}, [&](const TokenRequest&) -> TokenResult {
        if (++asked == 1) {
            second = std::thread([&] {
                comes.set_value();
                EXPECT_EQ(source.get(start).error(), "silent");
            });
            comes.get_future().wait();
        }
        return std::unexpected("silent");
    });
    EXPECT_EQ(source.get(start).error(), "silent");
    second.join();
    return asked;
}

TEST(TokenSource, gives_a_failure_to_all_who_waited_for_it) {
    // Each of them would otherwise wait for a silent provider anew, also at the end of the process.
    int attempts = 1000; // the second caller may be too late
    while (asked_by_two() != 1 && attempts > 0) {
        --attempts;
    }
    EXPECT_GT(attempts, 0);
}

} // namespace
} // namespace concordat::kafka
