#pragma once

// What must keep a step out of a shared commit. See differential.cpp.
//
// Most of these leave a mark for each transaction, so the number of marks shows a wrong group.

#include <concordat/statement.hpp>

#include <optional>
#include <string>
#include <vector>

namespace generated {

// take_visits() returns the rows that do not depend on the time, and removes all.
inline constexpr const char* tables_for_groups = R"(
    ALTER TABLE line ALTER CONSTRAINT line_sku_fkey NOT DEFERRABLE;
    ALTER SEQUENCE number CACHE 1;
    DROP TABLE IF EXISTS visit, mark, guest CASCADE;
    CREATE TABLE guest (code int PRIMARY KEY);
    CREATE TABLE visit (code int REFERENCES guest, stamp timestamptz DEFAULT now(), id serial UNIQUE);
    CREATE TABLE mark (value text PRIMARY KEY);
    INSERT INTO guest VALUES (1);
    CREATE OR REPLACE FUNCTION leave_mark(int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN
        INSERT INTO mark VALUES (pg_current_xact_id()) ON CONFLICT DO NOTHING; RETURN $1;
    END $$;
    CREATE OR REPLACE FUNCTION on_write() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        PERFORM leave_mark(0); RETURN NULL;
    END $$;
    CREATE OR REPLACE FUNCTION take_visits() RETURNS text LANGUAGE plpgsql AS $$
    DECLARE found text := concat(' visits ', ARRAY(SELECT code FROM visit ORDER BY 1),
                                 ' marks ', (SELECT count(*) FROM mark));
    BEGIN DELETE FROM visit; DELETE FROM mark; RETURN found; END $$)";

struct Obstacle {
    std::string statement;
    std::string comes{}; ///< a migration
    std::string goes{};
    bool is_shared_before = !comes.empty();
    std::vector<std::optional<std::string>> values{};
};

inline std::string mark(const std::string& value) {
    return "INSERT INTO mark SELECT " + value + " ON CONFLICT DO NOTHING";
}

inline std::vector<Obstacle> obstacles_in_the_schema() {
    const std::string visit = "INSERT INTO visit (code) VALUES (1) ON CONFLICT DO NOTHING";
    const auto column = [&visit](const std::string& definition) {
        return Obstacle{visit, "ALTER TABLE visit ADD extra " + definition,
                        "ALTER TABLE visit DROP extra CASCADE"};
    };
    const std::string trigger = "CREATE TRIGGER it AFTER INSERT OR UPDATE ON ";
    const std::string fires = " FOR EACH ROW EXECUTE FUNCTION on_write();";
    const std::string aside = "ALTER TABLE visit RENAME TO aside; ";
    const std::string back = "; ALTER TABLE aside RENAME TO visit";
    const std::string domain = "CREATE DOMAIN marking AS int CHECK (leave_mark(0) = 0); ";
    return {
        {visit, trigger + "visit" + fires, "DROP TRIGGER it ON visit"},
        {visit, "ALTER TABLE visit ENABLE ROW LEVEL SECURITY",
         "ALTER TABLE visit DISABLE ROW LEVEL SECURITY"},
        {"INSERT INTO visit (code) VALUES (1)",
         "CREATE RULE it AS ON INSERT TO visit DO ALSO " + mark("now()"), "DROP RULE it ON visit"},
        {visit,
         aside +
             "CREATE VIEW visit AS SELECT * FROM aside WHERE leave_mark(1) = 1 WITH CHECK OPTION",
         "DROP VIEW visit" + back},
        {visit,
         aside +
             "CREATE TABLE visit (code int) PARTITION BY LIST (code); "
             "CREATE TABLE part PARTITION OF visit DEFAULT; " +
             trigger + "part" + fires,
         "DROP TABLE visit" + back},
        {"UPDATE guest SET code = code",
         "CREATE TABLE heir () INHERITS (guest); INSERT INTO heir VALUES (2); " + trigger + "heir" +
             fires,
         "DROP TABLE heir"},
        {"UPDATE guest SET code = code",
         "CREATE TABLE heir (code int REFERENCES guest ON UPDATE CASCADE); " + trigger + "heir" +
             fires,
         "DROP TABLE heir"},
        {visit, "ALTER TABLE visit ALTER CONSTRAINT visit_code_fkey DEFERRABLE INITIALLY DEFERRED",
         "ALTER TABLE visit ALTER CONSTRAINT visit_code_fkey NOT DEFERRABLE"},
        {visit, "ALTER TABLE visit ADD CONSTRAINT it CHECK (leave_mark(code) > 0) NOT VALID",
         "ALTER TABLE visit DROP CONSTRAINT it"},
        {visit, "CREATE UNIQUE INDEX it ON visit (stamp)", "DROP INDEX it"},
        {visit,
         "ALTER TABLE visit ADD CONSTRAINT it EXCLUDE USING gist (tstzrange(stamp, stamp, '[]') "
         "WITH &&)",
         "ALTER TABLE visit DROP CONSTRAINT it"},
        {visit, domain + "ALTER TABLE visit ADD extra marking", "DROP DOMAIN marking CASCADE"},
        column("int DEFAULT leave_mark(1)"),
        column("xid8 UNIQUE DEFAULT pg_current_xact_id()"),
        column("timestamp UNIQUE DEFAULT localtimestamp"),
        column("timestamptz UNIQUE GENERATED ALWAYS AS (stamp) STORED"),
        column("text DEFAULT current_setting('lock_timeout')"),
        {"SELECT 1::marking", domain, "DROP DOMAIN marking", false},
        {"SELECT @@@ 1", "CREATE OPERATOR @@@ (RIGHTARG = int, FUNCTION = leave_mark)",
         "DROP OPERATOR @@@ (NONE, int)", false},
        {"SELECT 1::point",
         "CREATE FUNCTION placed(int) RETURNS point LANGUAGE sql AS 'SELECT point(leave_mark(1), "
         "1)'; "
         "CREATE CAST (int AS point) WITH FUNCTION placed",
         "DROP FUNCTION placed CASCADE", false},
    };
}

inline std::vector<Obstacle> obstacles() {
    std::vector<Obstacle> all = obstacles_in_the_schema();
    const Obstacle in_statements[] = {
        {"SELECT LEAVE_MARK(1)"},
        {R"(SELECT U&"leave_m\0061rk"(1))"},
        {"SELECT 1 AS code INTO TEMP scratch"},
        {"INSERT INTO visit (code) SELECT 1 WHERE set_config('app.seen', "
         "concat(current_setting('app.seen', true), 'x'), true) = 'x'"},
        {mark("current_setting('idle_in_transaction_session_timeout')")},
        {"SELECT pg_advisory_xact_lock(7)"},
        {"SELECT pg_notify('channel', 'the same')"},
        {"NOTIFY channel"},
        {"INSERT INTO visit (code) SELECT sign(lastval())"},
        {"INSERT INTO visit (code) SELECT sign(currval('number'))"},
        {"SELECT FROM guest FOR UPDATE SKIP LOCKED"},
        {mark("txid_current()")},
        {"WITH one AS (INSERT INTO visit (code) VALUES (1) RETURNING xmin) " +
         mark("xmin FROM one")},
        {"WITH one AS (INSERT INTO visit (code) VALUES (1) RETURNING *) " + mark("one FROM one")},
        {mark("v FROM visit v")},
        {"UPDATE visit SET stamp = DEFAULT WHERE Stamp < clock_timestamp()"},
        {mark("now()")},
        {mark("CURRENT_TIMESTAMP")},
        {mark("transaction_timestamp()")},
        {mark("'now'::timestamptz")},
        {.statement = mark("$1::timestamptz"), .values = {" Now"}},
    };
    all.insert(all.end(), std::begin(in_statements), std::end(in_statements));
    return all;
}

} // namespace generated
