#include "coordinator/api/registry/registry_requests.hpp"
#include "tests/unit/api/pointers.hpp"

#include <gtest/gtest.h>

namespace concordat::api {
namespace {

using namespace std::chrono_literals;

// A registration is checked before it is replicated.
TEST(RegistryRequests, checks_registrations) {
    const auto good = decode_participant(
        R"({"base_url":"http://orders:8080/x","call_timeout":"3s","max_concurrent_calls":2})");
    ASSERT_TRUE(good);
    EXPECT_EQ(good->call_timeout, 3s);
    EXPECT_EQ(good->max_concurrent_calls, 2U);
    EXPECT_EQ(pointers(decode_participant("{}")), std::vector<std::string>{"/base_url"});
    for (const char* bad :
         {R"({"base_url":"orders"})", R"({"base_url":"ftp://orders"})", R"({"base_url":7})",
          R"({"base_url":"http://a","max_concurrent_calls":0})",
          R"({"base_url":"http://a","call_timeout":"0s"})",
          R"({"base_url":"http://a","call_timeout":"11m"})",
          R"({"base_url":"http://a","name":"a"})"}) {
        EXPECT_FALSE(decode_participant(bad)) << bad;
    }
}

} // namespace
} // namespace concordat::api
