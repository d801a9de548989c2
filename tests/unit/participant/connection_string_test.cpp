#include "participant-sdk/src/postgres/libpq/connection_string.hpp"

#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>

namespace concordat::postgres {
namespace {

// What libpq makes of it. "(invalid)" under the empty keyword when it makes nothing of it.
std::map<std::string, std::string> read(const std::string& conninfo) {
    const std::unique_ptr<PQconninfoOption, decltype(&PQconninfoFree)> options(
        PQconninfoParse(conninfo.c_str(), nullptr), &PQconninfoFree);
    std::map<std::string, std::string> values;
    if (options == nullptr) {
        values.emplace("", "(invalid)");
        return values;
    }
    for (const PQconninfoOption* option = options.get(); option->keyword != nullptr; ++option) {
        if (option->val != nullptr) {
            values.emplace(option->keyword, option->val);
        }
    }
    return values;
}

// Purpose: what the service's own string says wins over the defaults, in both of its forms.
TEST(ConnectionString, keeps_what_it_says) {
    for (const char* conninfo : {"postgresql://ada@db/orders?connect_timeout=3",
                                 "host=db user=ada dbname=orders connect_timeout=3"}) {
        auto expected = read(conninfo);
        expected.emplace("keepalives_idle", "10");
        EXPECT_EQ(
            read(with_defaults(conninfo, {{"connect_timeout", "5"}, {"keepalives_idle", "10"}})),
            expected);
    }
}

// Purpose: with several hosts libpq looks for the writable one. With one it must not: a pooler may
// repeat what its server was when the pooler began.
TEST(ConnectionString, asks_for_a_writable_server_where_there_is_a_choice) {
    const auto wanted = [](const std::string& conninfo) {
        return read(with_defaults(conninfo))["target_session_attrs"];
    };
    EXPECT_EQ(wanted("postgresql://a,b/orders"), "read-write");
    EXPECT_EQ(wanted("hostaddr=127.0.0.1,127.0.0.2"), "read-write");
    EXPECT_EQ(wanted("host=a,b target_session_attrs=any"), "any");
    EXPECT_EQ(wanted("host=a dbname=b,c"), "");
    EXPECT_EQ(wanted(""), "");
}

// Purpose: the hosts may be named outside the service's string, where operators put them.
TEST(ConnectionString, sees_the_hosts_of_the_environment_and_of_service_files) {
    const auto wanted = [](const std::string& conninfo) {
        return read(with_defaults(conninfo))["target_session_attrs"];
    };
    const std::string file = ::testing::TempDir() + "pg_service.conf";
    std::ofstream(file) << "[shop]\nhost=a,b\n[one]\nhost=a\n[old]\nhost=a,b\n"
                           "target_session_attrs=standby\n";
    ::setenv("PGSERVICEFILE", file.c_str(), 1);
    EXPECT_EQ(wanted("service=shop dbname=orders"), "read-write");
    EXPECT_EQ(wanted("service=one"), "");
    EXPECT_EQ(wanted("service=old"), "") << "it says what it wants";
    ::unsetenv("PGSERVICEFILE");
    ::setenv("PGHOST", "a,b", 1);
    EXPECT_EQ(wanted("dbname=orders"), "read-write");
    EXPECT_EQ(wanted("host=a"), "");
    ::unsetenv("PGHOST");
}

// Purpose: passwords may have any characters.
TEST(ConnectionString, quotes_values) {
    EXPECT_EQ(read(with_defaults("postgresql://ada:%27%5C%20%3F%40=@db"))["password"], "'\\ ?@=");
}

// Purpose: a string that cannot be read is refused with a way out, and no part of its password
// comes back: errors go to logs and to pages that anybody may open.
TEST(ConnectionString, says_why_it_cannot_be_read_without_quoting_it) {
    for (const char* const conninfo : {"postgresql+psycopg2://ada:topsecret@db/d",
                                       "jdbc:postgresql://ada:topsecret@db/d",
                                       "jdbc:mysql://db/d?password=topsecret",
                                       "jdbc:mariadb://db/d?password=topsecret",
                                       "\"postgresql://ada:topsecret@db/d\"",
                                       "'host=db password=topsecret'",
                                       "postgresql://ada:top%secret@db/d",
                                       "postgresql://ada:topsecret%@db/d",
                                       "postgresql://ada:top@secret@db/d",
                                       "postgresql://ada:top@secret/x@db/d",
                                       "postgresql://ada:123/topsecret@db:5432/d",
                                       "postgresql://ada:top@@secret/x@db/d",
                                       "postgresql://ada:top/secret@db/d",
                                       "postgresql://ada:topsecret@db/d?sslmod=require",
                                       "host=db password=top secret",
                                       "host=db password=top secret=1",
                                       "hots=db password=topsecret",
                                       "host=db port=a password=topsecret",
                                       "Host=db;Password=topsecret",
                                       "host=db;Pwd=topsecret",
                                       "host=db;Pwd=top secret=1",
                                       "ada:top=secret@tcp(db)/d",
                                       "topsecret"}) {
        const auto refused = connection_string({.conninfo = conninfo, .password_file = {}},
                                               std::chrono::seconds(10));
        ASSERT_FALSE(refused.has_value()) << conninfo;
        EXPECT_NE(refused.error().find("Write postgresql://"), std::string::npos)
            << refused.error();
        for (const char* const piece : {"top", "secret"}) {
            EXPECT_EQ(refused.error().find(piece), std::string::npos) << refused.error();
        }
    }
}

// Purpose: what libpq reads as it was meant is taken, however unusual.
TEST(ConnectionString, takes_what_libpq_reads) {
    for (const char* const conninfo :
         {"", "postgres://", "postgresql://ada:a?b#c:d@db:5432/d?ssl=true&application_name=a%40b",
          "postgresql:///d?host=/run/postgresql", "postgresql://a:1,b:2/d",
          "postgresql://[::1]/a@b", "host=a,b port=1,2 password='top secret'", "service=shop",
          "host=@abstract"}) {
        EXPECT_EQ(postgres::why_unreadable(conninfo), "") << conninfo;
    }
}

// Purpose: a server that vanishes is noticed within the given time, unless the user wants
// otherwise.
TEST(ConnectionString, notices_servers_that_vanish) {
    const auto seconds = [](int count) { return std::chrono::seconds(count); };
    auto values =
        read(connection_string({.conninfo = "host=a", .password_file = {}}, seconds(10)).value());
    EXPECT_EQ(values["tcp_user_timeout"], "10000");
    // The last probe is sent before that time is over.
    EXPECT_LE(std::stoi(values["keepalives_idle"]) + std::stoi(values["keepalives_interval"]), 10);
    values = read(connection_string({.conninfo = "host=a keepalives_idle=60 tcp_user_timeout=0",
                                     .password_file = {}},
                                    seconds(10))
                      .value());
    EXPECT_EQ(values["keepalives_idle"], "60");
    EXPECT_EQ(values["tcp_user_timeout"], "0");
}

// Purpose: a former primary that has vanished must not cost each new connection a time-out.
TEST(ConnectionString, begins_with_the_host_that_was_reached_last) {
    const auto hosts = [](const std::string& conninfo) {
        auto values = read(connection_string({.conninfo = conninfo, .password_file = {}}).value());
        return values["host"] + " " + values["hostaddr"] + " " + values["port"];
    };
    HostOrder& order = HostOrder::of_process();
    EXPECT_EQ(hosts("postgresql://x-1,x-2,x-3/shop"), "x-1,x-2,x-3  ,,");
    order.note("x-3", "");
    EXPECT_EQ(hosts("postgresql://x-1,x-2,x-3/shop"), "x-3,x-1,x-2  ,,");
    order.note("x-2", "");
    EXPECT_EQ(hosts("postgresql://x-1,x-2,x-3/shop"), "x-2,x-1,x-3  ,,");

    order.note("y", "2");
    EXPECT_EQ(hosts("host=y,y hostaddr=10.0.0.1,10.0.0.2 port=1,2"), "y,y 10.0.0.2,10.0.0.1 2,1");
    EXPECT_EQ(hosts("host=x,y port=2"), "y,x  2");
    EXPECT_EQ(hosts("host=x,y port=1,2,3"), "x,y  1,2,3") << "libpq names this mistake";
    EXPECT_EQ(hosts("host=x,y port=2 target_session_attrs=any"), "x,y  2") << "the order chooses";
    order.note("10.0.0.4", "5432");
    EXPECT_EQ(hosts("hostaddr=10.0.0.3,10.0.0.4"), " 10.0.0.4,10.0.0.3 ");
}

} // namespace
} // namespace concordat::postgres
