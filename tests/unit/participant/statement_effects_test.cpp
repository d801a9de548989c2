#include "participant-sdk/src/postgres/libpq/statement_effects.hpp"

#include <gtest/gtest.h>

namespace concordat::postgres {
namespace {

// Purpose: what follows such a statement must not use what was prepared for another tenant's table,
// and an ordinary statement must not be taken for one, which would cost each branch time.
TEST(StatementEffects, are_found_by_the_words) {
    for (const char* const sql :
         {"SELECT 1", "insert into user_role values ($1)", " /* app */ -- x\n (SELECT role FROM a)",
          "WITH a AS (SELECT 1) UPDATE prepared SET schema = 1", "SET LOCAL app.tenant = 'ada'",
          "SET LOCAL lock_timeout = '1s'", "SELECT set_config('app.tenant', $1, true)",
          "LOCK TABLE a"}) {
        EXPECT_EQ(effect_of(sql), Effect::none) << sql;
    }
    for (const char* const sql :
         {"SET search_path = ada", "set local role ada", "SET SCHEMA 'ada'", "SET TIME ZONE 'UTC'",
          "SET SESSION AUTHORIZATION ada", "SELECT set_config('search_path', $1, true)",
          "select Set_Config($1, $2, true)", "RESET ALL", "CREATE TEMP TABLE item (id int)",
          "DO $$ BEGIN SET search_path = ada; END $$", "CALL enter('ada')"}) {
        EXPECT_EQ(effect_of(sql), Effect::changes_meaning) << sql;
    }
    for (const char* const sql : {"PREPARE mine AS SELECT 1", "Deallocate all", "DISCARD ALL",
                                  "DO $$ BEGIN EXECUTE 'PREPARE a AS SELECT 1'; END $$"}) {
        EXPECT_EQ(effect_of(sql), Effect::changes_statements) << sql;
    }
}

// Purpose: the server would store the time at which the session met the statement first.
TEST(StatementEffects, a_clock_in_a_literal_is_found) {
    EXPECT_TRUE(reads_clock_early("INSERT INTO a VALUES ($1, 'now')"));
    EXPECT_TRUE(reads_clock_early("SELECT date ' Today 12:00'"));
    EXPECT_FALSE(reads_clock_early("INSERT INTO a VALUES (now(), 'nowhere', 'it''s')"));
}

} // namespace
} // namespace concordat::postgres
