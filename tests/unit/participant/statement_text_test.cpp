#include "participant-sdk/src/postgres/libpq/statement_text.hpp"

#include <gtest/gtest.h>

#include <array>
#include <random>

namespace concordat::postgres {
namespace {

// Purpose: what follows such a statement must not use what was prepared for another tenant's table,
// and an ordinary statement must not be taken for one, which would cost each branch time.
TEST(StatementText, changes_of_meaning_are_found_by_the_words) {
    for (const char* const sql :
         {"SELECT 1", "insert into user_role values ($1)", " /* app */ -- x\n (SELECT role FROM a)",
          "WITH a AS (SELECT 1) UPDATE prepared SET schema = 1", "SET LOCAL app.tenant = 'ada'",
          "SET LOCAL lock_timeout = '1s'", "SELECT set_config('app.tenant', $1, true)",
          "LOCK TABLE a"}) {
        EXPECT_FALSE(may_change_meaning(sql)) << sql;
    }
    for (const char* const sql :
         {"SET search_path = ada", "set local role ada", "SET SCHEMA 'ada'", "SET TIME ZONE 'UTC'",
          "SET SESSION AUTHORIZATION ada", "SELECT set_config('search_path', $1, true)",
          "select Set_Config($1, $2, true)", "RESET ALL", "CREATE TEMP TABLE item (id int)",
          "DO $$ BEGIN SET search_path = ada; END $$", "CALL enter('ada')"}) {
        EXPECT_TRUE(may_change_meaning(sql)) << sql;
    }
    for (const char* const sql : {"PREPARE mine AS SELECT 1", "Deallocate all", "DISCARD ALL",
                                  "DO $$ BEGIN EXECUTE 'PREPARE a AS SELECT 1'; END $$"}) {
        EXPECT_TRUE(may_change_meaning(sql)) << sql;
    }
}

// Purpose: the server would store the time at which the session met the statement first.
TEST(StatementText, a_clock_in_a_literal_is_found) {
    EXPECT_TRUE(reads_clock_early("INSERT INTO a VALUES ($1, 'now')"));
    EXPECT_TRUE(reads_clock_early("SELECT date ' Today 12:00'"));
    EXPECT_TRUE(reads_clock_early("INSERT INTO a VALUES ('[now,)')"));
    EXPECT_TRUE(reads_clock_early("SELECT $$10:00 today$$::timestamp"));
    EXPECT_FALSE(reads_clock_early("INSERT INTO a VALUES (now(), 'nowhere', 'it''s')"));
}

constexpr int postgres_15 = 150000;

std::string nested_part(std::string_view sql, int version = postgres_15) {
    const std::string all = failing_without_row(sql, version).value_or("(not nested) SELECT");
    const std::size_t begin = all.find('(') + 1;
    return all.substr(begin, all.rfind(") SELECT") - begin);
}

// Purpose: these writes need no round trip of their own, whatever their literals and names say.
TEST(StatementText, writes_are_nested) {
    for (const std::string sql :
         {"update a set b = 1", "INSERT INTO a (update) VALUES ('; returning')",
          "WITH b AS (SELECT 1 FOR UPDATE) DELETE FROM a", "UPDATE a SET b = a.returning",
          R"(UPDATE "a;" SET b = E'\';''\';', c = $x$ $$; $x$, d$e$ = '\')"}) {
        EXPECT_EQ(nested_part(sql), sql + " RETURNING 1");
    }
    EXPECT_EQ(nested_part("DELETE FROM a RETURNING b; -- done"), "DELETE FROM a RETURNING b");
    EXPECT_EQ(nested_part("MERGE INTO a", 170000), "MERGE INTO a RETURNING 1");
}

// Purpose: PostgreSQL would refuse these inside WITH, or accept what it refuses on its own.
TEST(StatementText, other_statements_are_not_nested) {
    for (const char* const sql :
         {"", ";", "SELECT 1 FOR UPDATE", "MERGE INTO a", "EXPLAIN DELETE FROM a",
          "WITH b AS (DELETE FROM a RETURNING c) INSERT INTO d TABLE b",
          "DELETE FROM a; DELETE FROM b", "DELETE FROM a RETURNING 1), b AS (DELETE FROM c"}) {
        EXPECT_EQ(nested_part(sql), "not nested") << sql;
    }
}

// Purpose: no mixture of comments and quoted texts hides or invents an end or a placeholder.
TEST(StatementText, comments_and_quotes_are_skipped) {
    const std::array comments{" -- ';$9\n", "/* ; /* ' */ $9 */", "\r\n", "--\r", "/**/"};
    const std::array texts{" ';--'' '", R"( e'\\\'$9')", " $$/*$9;$$", R"( "$9""(")", " $a$'$$a$"};
    std::mt19937 random(17); // NOLINT(bugprone-random-generator-seed): repeatable
    const auto any = [&random](const auto& all) {
        return std::string(all.at(random() % all.size()));
    };
    for (int run = 0; run < 200; ++run) {
        std::string sql = any(comments) + "UPDATE a SET b = $2";
        for (int part = 0; part < 4; ++part) {
            sql += any(comments) + any(texts);
        }
        EXPECT_EQ(nested_part(sql + any(comments) + ";" + any(comments)), sql + " RETURNING 1");
        EXPECT_EQ(placeholders_in(sql), 2) << sql;
        EXPECT_LE(placeholders_in(sql.substr(0, random() % sql.size())), 2) << sql;
    }
}

// Purpose: if two spellings of one savepoint counted as two names, a handler could return to the
// wrong one.
TEST(StatementText, a_savepoint_has_one_name_in_all_spellings) {
    for (const char* const sql : {"SAVEPOINT gift", "savepoint Gift; -- x", R"(RELEASE "gift")",
                                  "release savepoint /* y */ GIFT ;"}) {
        EXPECT_EQ(savepoint_name(sql), "gift") << sql;
    }
    EXPECT_EQ(savepoint_name("SAVEPOINT " + std::string(70, 'a')), std::string(63, 'a'));
}

} // namespace
} // namespace concordat::postgres
