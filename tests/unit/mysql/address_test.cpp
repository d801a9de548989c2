// The URL of a MySQL database: its parts, when it asks for TLS, and what is refused.

#include "participant-sdk/src/mysql/address.hpp"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace concordat::mysql {
namespace {

TEST(MysqlAddress, has_the_parts_of_the_url) {
    const Address address =
        parse_address("mysql://sh%6Fp:p%2F@ss:@[::1]:3307/my%20stock?ca=/etc/ca.pem").value();
    EXPECT_EQ(address.user, "shop");
    EXPECT_EQ(address.password, "p/@ss:");
    EXPECT_EQ(address.host, "::1");
    EXPECT_EQ(address.port, 3307);
    EXPECT_EQ(address.database, "my stock");
    EXPECT_EQ(address.tls.ca_file, "/etc/ca.pem");
    EXPECT_EQ(parse_address("mariadb://shop@db/stock").value().port, 3306);
    EXPECT_EQ(parse_address("mariadb://shop@[::1]/stock").value().port, 3306);
}

TEST(MysqlAddress, uses_tls_unless_the_server_is_local) {
    for (const char* rest : {"db/d", "192.0.2.1/d", "127.0.0.1.example/d", "localhost.example/d",
                             "127.0.0.1/d?tls=verify", "localhost/d?ca=ca.pem"}) {
        EXPECT_TRUE(parse_address(std::string("mysql://u@") + rest).value().uses_tls) << rest;
    }
    for (const char* rest : {"localhost/d", "127.0.0.1:3307/d", "127.8.0.1/d", "[::1]/d",
                             "db/d?socket=/run/db.sock", "db/d?tls=off"}) {
        EXPECT_FALSE(parse_address(std::string("mysql://u@") + rest).value().uses_tls) << rest;
    }
}

TEST(MysqlAddress, a_fingerprint_switches_tls_on) {
    const std::string url = "mysql://u@localhost/d?";
    const Address one = parse_address(url + "fingerprint=aB:" + std::string(38, '0')).value();
    EXPECT_TRUE(one.uses_tls);
    EXPECT_EQ(one.fingerprint, "aB" + std::string(38, '0'));
    const Address several = parse_address(url + "fingerprint_file=servers").value();
    EXPECT_TRUE(several.uses_tls);
    EXPECT_EQ(several.fingerprint_file, "servers");
}

TEST(MysqlAddress, refuses_a_fingerprint_that_would_not_be_checked) {
    const std::string right = "fingerprint=" + std::string(40, '0');
    for (const std::string& rest : std::vector<std::string>{
             "fingerprint=", "fingerprint_file=", right + "00",
             "fingerprint=" + std::string(40, 'g'), right + "&tls=off", right + "&ca=ca.pem",
             right + "&fingerprint_file=f", "fingerprint_file=f&ca=ca.pem"}) {
        EXPECT_FALSE(parse_address("mysql://u@db/d?" + rest)) << rest;
    }
}

TEST(MysqlAddress, has_a_time_zone) {
    const std::string url = "mysql://u@db/d?time_zone=";
    EXPECT_EQ(parse_address(url + "+08:00").value().time_zone, "+08:00");
    EXPECT_EQ(parse_address(url + "America/New_York").value().time_zone, "America/New_York");
    EXPECT_EQ(parse_address(url + "server").value().time_zone, "");
    for (const char* wrong : {"", "UTC'", "UTC%5C"}) {
        EXPECT_FALSE(parse_address(url + wrong)) << wrong;
    }
}

TEST(MysqlAddress, refuses_without_quoting_the_password) {
    for (const char* url :
         {"postgresql://u:secret@db/d", "mysql://db/d", "mysql://u:secret@db",
          "mysql://u:secret@/d", "mysql://u:secret@db:0x/d", "mysql://u:secret/1@db/d",
          "mysql://u:secret%@db/d", "mysql://u:secret@db/d?tls=preferred",
          "mysql://u@db/d?password=secret", ""}) {
        const auto address = parse_address(url);
        ASSERT_FALSE(address) << url;
        EXPECT_FALSE(address.error().contains("secret")) << address.error();
    }
}

} // namespace
} // namespace concordat::mysql
