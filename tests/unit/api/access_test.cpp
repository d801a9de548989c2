#include "coordinator/api/routes.hpp"

#include <gtest/gtest.h>

namespace concordat::api {
namespace {

// SHA-256 of "secret".
constexpr const char* secret_digest =
    "2bb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a25b";

transport::Request with_token(std::string_view header) {
    transport::Request request;
    request.headers.add("Authorization", header);
    return request;
}

// A table without entries lets everybody in, under the certificate's name if there is one.
TEST(Access, is_open_without_entries) {
    const AccessTable table;
    EXPECT_TRUE(table.is_open());
    EXPECT_EQ(table.identify({})->name, "anonymous");
    EXPECT_EQ(table.identify({})->roles, operators);
}

// Tokens are recognised by their digest, certificates by their name, all else is nobody.
TEST(Access, recognises_callers) {
    const auto table =
        AccessTable::parse(std::string("# callers\n\ntoken client shop ") + secret_digest +
                           "\ncertificate operator ops.example # me\n");
    ASSERT_EQ(table.error(), "");
    const auto shop = table.identify(with_token("bearer secret"));
    ASSERT_TRUE(shop);
    EXPECT_EQ(shop->name, "shop");
    EXPECT_EQ(shop->roles, set_of(Role::client));
    for (const char* bad :
         {"Bearer wrong", "Bearer ", "secret", "Basic secret", "Bearer secret "}) {
        EXPECT_FALSE(table.identify(with_token(bad))) << bad;
    }
    EXPECT_FALSE(table.identify({}));
    transport::Request certified;
    certified.peer_identity = "ops.example";
    EXPECT_EQ(table.identify(certified)->roles, operators);
    certified.peer_identity = "evil.example";
    EXPECT_FALSE(table.identify(certified));
}

// A service begins transactions and takes part in them with one token.
TEST(Access, gives_a_caller_several_roles) {
    const auto table =
        AccessTable::parse(std::string("token client,participant order ") + secret_digest);
    ASSERT_EQ(table.error(), "");
    EXPECT_EQ(table.identify(with_token("Bearer secret"))->roles, Role::client | Role::participant);
    EXPECT_FALSE(
        AccessTable::parse(std::string("token client, order ") + secret_digest).has_callers());
}

// A prefix of a lock's name, and no pattern: one that is misread would open all locks.
TEST(Access, limits_a_caller_to_some_locks) {
    const auto table = AccessTable::parse(std::string("token client shop ") + secret_digest +
                                          " locks=billing/,prices\ncertificate client a locks=b\n");
    ASSERT_EQ(table.error(), "");
    EXPECT_EQ(table.identify(with_token("Bearer secret"))->lock_prefixes,
              (std::vector<std::string>{"billing/", "prices"}));
    for (const char* bad : {"locks=", "locks=a,,b", "locks=a*", "lock=a", "locks=a b"}) {
        EXPECT_FALSE(AccessTable::parse(std::string("certificate client a ") + bad).has_callers())
            << bad;
    }
}

// Of two lines for one caller one counts, and somebody must hear which.
TEST(Access, tells_of_callers_that_stand_there_twice) {
    const std::string token = std::string(" shop ") + secret_digest + "\n";
    const auto table = AccessTable::parse("token client" + token + "token viewer" + token +
                                          "certificate client a\ncertificate viewer a\n");
    ASSERT_EQ(table.error(), "");
    EXPECT_TRUE(holds(table.identify(with_token("Bearer secret"))->roles, Role::viewer));
    transport::Request certified;
    certified.peer_identity = "a";
    EXPECT_TRUE(holds(table.identify(certified)->roles, Role::client));
    EXPECT_EQ(
        table.warnings(),
        (std::vector<std::string>{"lines 1 and 2 are for the same token: the last one counts",
                                  "lines 3 and 4 are for the same certificate: the first counts"}));
}

// A wrong certificate-less second Authorization header is not picked from: two are refused.
TEST(Access, refuses_two_tokens) {
    const auto table = AccessTable::parse(std::string("token client shop ") + secret_digest);
    ASSERT_EQ(table.error(), "");
    auto request = with_token("Bearer secret");
    request.headers.add("Authorization", "Bearer other");
    EXPECT_FALSE(table.identify(request));
}

// A mistake in the file names its line, never its content.
TEST(Access, names_the_wrong_line) {
    for (const char* bad : {"password x y", "token", "token king shop 00", "token client shop abcd",
                            "certificate client a b"}) {
        const auto table = AccessTable::parse(std::string("# one\n") + bad);
        EXPECT_FALSE(table.identify({})) << bad;
        EXPECT_EQ(table.error().find("line 2: "), 0U) << table.error();
        EXPECT_EQ(table.error().find("abcd"), std::string::npos);
    }
}

} // namespace
} // namespace concordat::api
