// A statement becomes text: values keep their type and stay values, and one text is one statement.

#include "participant-sdk/src/mysql/sql_text.hpp"

#include <gtest/gtest.h>

#include <limits>

namespace concordat::mysql {
namespace {

std::string sql_of(const MysqlStatement& statement) {
    const auto text = text_of(statement);
    return text ? text->sql : "refused: " + text.error();
}

TEST(MysqlSqlText, writes_each_value_with_its_type) {
    const std::vector<std::pair<MysqlValue, std::string>> cases{
        {nullptr, "NULL"},
        {std::optional<int>(), "NULL"},
        {std::optional<std::string>("a"), "'a'"},
        {true, "1"},
        {-7, "-7"},
        {std::numeric_limits<std::uint64_t>::max(), "18446744073709551615"},
        {0.1, "1.0000000000000001e-01"},
        {std::string("it's \\ ?;\0", 10), R"('it''s \\ ?;\0')"},
        {MysqlBytes{"\xff'"}, "_binary X'ff27'"},
        {MysqlDecimal{"-12.50"}, "-12.50"}};
    for (const auto& [value, literal] : cases) {
        EXPECT_EQ(sql_of({"DO?", {value}}), "DO " + literal + " ");
    }
    EXPECT_EQ(sql_of({"DO 1--?", {2}}), "DO 1--2 "); // not a comment
}

TEST(MysqlSqlText, leaves_quotes_and_comments_alone) {
    const std::string sql = "/* ?; */ (select 'a\\'?;', \"?\"\"?\", `\\`, 1 # ?;\n -- ?;\n)";
    EXPECT_EQ(sql_of({sql + "; "}), sql + " ");
    EXPECT_EQ(text_of({sql}).value().verb, "SELECT");
}

TEST(MysqlSqlText, refuses_what_is_not_one_statement_with_its_values) {
    const std::vector<MysqlStatement> statements{
        {"DO 1; COMMIT"},
        {"DO '\\\\'; COMMIT"},
        {"DO 1--1; COMMIT"},
        {"/*! COMMIT */ DO 1"},
        {"DO 1 /*M! , 2 */"},
        {"DO 'a"},
        {"DO 1 /* a"},
        {" -- nothing"},
        {"DO ?"},
        {"DO 1", {1}},
        {"DO ?", {std::numeric_limits<double>::infinity()}},
        {"DO ?", {MysqlDecimal{"1 OR 1"}}},
        {"DO ?", {MysqlDecimal{"--1"}}},
        {"DO ?", {MysqlDecimal{"."}}}};
    for (const MysqlStatement& statement : statements) {
        EXPECT_FALSE(text_of(statement)) << statement.sql;
    }
}

TEST(MysqlSqlText, finds_a_prepare_however_it_is_spelled) {
    const std::string id = "'order-17','stock:1'";
    for (const char* statement :
         {"XA PREPARE 'order-17','stock:1',1", "XA PREPARE 'order-17','stock:1'",
          "xa  prepare\n'order-17', 'stock:1';", R"(/* shop */ XA PREPARE "order-17","stock:1")"}) {
        EXPECT_TRUE(may_prepare(statement, id)) << statement;
    }
    for (const char* statement :
         {"XA PREPARE 'order-17','stock:12',1", "XA PREPARE 'order-1','stock:1'",
          "XA PREPARE 'order-17'", "XA COMMIT 'order-17','stock:1'", ""}) {
        EXPECT_FALSE(may_prepare(statement, id)) << statement;
    }
}

TEST(MysqlSqlText, finds_a_prepare_that_the_process_list_has_cut) {
    const std::string id = "'" + std::string(64, 'x') + "','" + std::string(58, 'd') + ":1'";
    const std::string shown = ("XA PREPARE " + id).substr(0, 100);
    EXPECT_TRUE(may_prepare(shown, id));
    EXPECT_FALSE(may_prepare(shown, "'order-17','stock:1'"));
}

} // namespace
} // namespace concordat::mysql
