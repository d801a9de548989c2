// What services read from flags and from the environment.

#include "participant-sdk/src/service/settings.hpp"

#include <concordat/log.hpp>

#include <gtest/gtest.h>

#include <cstdlib>
#include <string>
#include <vector>

namespace concordat::service {
namespace {

class ServiceSettings : public ::testing::Test {
protected:
    ServiceSettings() {
        settings_.add("database", database_, "URL");
        settings_.add("workers", number([this](long count) { workers_ = count; }, 1, 128),
                      "threads");
        settings_.add_switch("no-register", [this] { registers_ = false; }, "quiet");
    }
    ~ServiceSettings() override { ::unsetenv("SERVICE_DATABASE"); }

    std::string read(std::vector<const char*> words) {
        words.insert(words.begin(), "wallet");
        return settings_.read(static_cast<int>(words.size()), words.data());
    }

    Settings settings_;
    std::string database_;
    long workers_ = 8;
    bool registers_ = true;
};

TEST_F(ServiceSettings, come_from_flags_before_the_environment) {
    ::setenv("SERVICE_DATABASE", "postgresql://a", 1);
    EXPECT_EQ(read({}), "");
    EXPECT_EQ(database_, "postgresql://a");
    EXPECT_EQ(read({"--database", "postgresql://b", "--workers=3", "--no-register"}), "");
    EXPECT_EQ(database_, "postgresql://b");
    EXPECT_EQ(workers_, 3);
    EXPECT_FALSE(registers_);
}

// Services print it, so a password in it would be in their logs.
TEST_F(ServiceSettings, say_what_is_wrong_and_hide_passwords) {
    EXPECT_EQ(read({"--worker", "3"}), "there is no setting --worker; --help lists them");
    EXPECT_EQ(read({"--database"}), "--database needs a value");
    EXPECT_EQ(read({"--workers", "many"}), "--workers must be a number from 1 to 128: many");
    EXPECT_EQ(read({"--workers", "postgresql://u:secret@h/d"}),
              "--workers must be a number from 1 to 128: postgresql://u:***@h/d");
    EXPECT_EQ(read({"--help"}), "");
    EXPECT_TRUE(settings_.wants_help());
    EXPECT_NE(settings_.help().find("SERVICE_WORKERS"), std::string::npos);
}

// Purpose: a misspelled variable must not leave a service without its secret and without a word.
TEST_F(ServiceSettings, warn_of_a_variable_that_is_nearly_right) {
    std::string secret;
    settings_.add("secret-file", secret, "secret");
    const auto warning_for = [this](const std::string& name) {
        std::string logged;
        log_to([&logged](const LogLine& line) { logged += line.detail; });
        ::setenv(name.c_str(), "value", 1);
        EXPECT_EQ(read({}), "");
        ::unsetenv(name.c_str());
        log_to({});
        return logged;
    };
    for (const std::string name : {"SERVICE_SECRETFILE", "SERVICE_SECRET", "service_secret_file"}) {
        EXPECT_EQ(warning_for(name), name + " is ignored; did you mean SERVICE_SECRET_FILE?");
    }
    EXPECT_EQ(secret, "");
    EXPECT_EQ(warning_for("SERVICE_SECRET_FILE") + warning_for("SERVICE_PORT"), "");
}

TEST(Listen, is_a_host_and_a_port) {
    EXPECT_EQ(parse_listen("[::1]:80").value_or(Listen{}).host, "::1");
    EXPECT_EQ(parse_listen("0.0.0.0:8081").value_or(Listen{}).port, 8081);
    for (const char* wrong : {"", "8081", ":8081", "::1:80", "host:", "host:70000", "host:x"}) {
        EXPECT_FALSE(parse_listen(wrong)) << wrong;
    }
}

} // namespace
} // namespace concordat::service
