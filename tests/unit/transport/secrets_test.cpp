#include "participant-sdk/base/transport/secrets.hpp"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

namespace concordat::transport {
namespace {

class SecretFile : public ::testing::Test {
protected:
    ~SecretFile() override { std::filesystem::remove(path); }
    auto read(const std::string& content) {
        std::ofstream(path, std::ios::binary) << content;
        return read_secrets(path);
    }
    const std::string path = ::testing::TempDir() + "secrets." +
                             std::to_string(::testing::UnitTest::GetInstance()->random_seed()) +
                             ::testing::UnitTest::GetInstance()->current_test_info()->name();
};

// As editors on all systems save them.
TEST_F(SecretFile, has_a_secret_in_each_line) {
    const std::vector<std::string> expected{"0123456789abcdef", "the one before it"};
    for (const char* content :
         {"0123456789abcdef\nthe one before it\n", "0123456789abcdef\r\n\r\nthe one before it",
          "\xEF\xBB\xBF 0123456789abcdef \nthe one before it\t\n"}) {
        const auto secrets = read(content);
        ASSERT_TRUE(secrets) << secrets.error();
        EXPECT_EQ(*secrets, expected) << content;
    }
    EXPECT_EQ(read_secret(path).error(), path + " must hold one secret in one line");
    ASSERT_TRUE(read("0123456789abcdef\n"));
    EXPECT_EQ(read_secret(path), "0123456789abcdef");
}

// The message names the cause and never the secret.
TEST_F(SecretFile, says_why_it_does_not_serve) {
    EXPECT_EQ(read("").error(), path + " is empty");
    EXPECT_EQ(read("tooshort\n").error(), path + " holds a secret of less than 16 characters");
    EXPECT_EQ(read(std::string("0\0001\0002\0003\000", 8)).error(),
              path +
                  " is binary (DER or PKCS#12, for instance) or UTF-16: save it as text in UTF-8");
    EXPECT_NE(read_secrets("/nonexistent/secret").error().find("No such file"), std::string::npos);
    EXPECT_NE(read_secrets(::testing::TempDir()).error().find("is a folder"), std::string::npos);
}

// As documented, so that other languages can make it: openssl dgst -sha256 -hmac.
TEST(Secrets, are_made_for_each_participant) {
    EXPECT_EQ(secret_for("orders", "a secret of the group"),
              "0cc8aa67f11ec6b527a572f3a6eefb40670fcef7b56dfffa80470dcc32d10dd9");
    EXPECT_NE(secret_for("stock", "a secret of the group"),
              secret_for("orders", "a secret of the group"));
}

TEST(Secrets, come_as_bearer_tokens) {
    EXPECT_EQ(bearer_of("Bearer abc"), "abc");
    EXPECT_EQ(bearer_of("bearer  abc "), "abc");
    for (const char* other : {"", "Bearer", "Bearer ", "Basic abc"}) {
        EXPECT_EQ(bearer_of(other), "") << other;
    }
}

} // namespace
} // namespace concordat::transport
