#pragma once

// Finds tables whose row security may hide rows from the role. Statements on them succeed and see
// nothing, so that nothing else tells.

namespace concordat::postgres {

/// $1: names of tables, $2: the right that is used on each of them, as text[]. One row with one
/// text: a sentence, or NULL when the role reaches all rows. Only a policy that lets it reach each
/// row, USING (true), counts: what others let pass is not known. An INSERT says itself that it is
/// refused.
inline constexpr const char* sql_hidden_rows =
    "SELECT 'row security hides rows of ' || string_agg(DISTINCT name, ', ') || ' from the role ' "
    "|| current_user || ': as the owner, run ' || string_agg(DISTINCT format('CREATE POLICY %I ON "
    "%s TO %I USING (true)', 'all_for_' || current_user, name, current_user), '; ') "
    "FROM unnest($1::text[], $2::text[]) AS w (name, wanted) "
    "CROSS JOIN LATERAL (SELECT "
    " count(*) FILTER (WHERE polpermissive AND condition = 'true') AS opening, "
    " count(*) FILTER (WHERE NOT polpermissive AND condition <> 'true') AS closing "
    " FROM (SELECT polpermissive, pg_get_expr(polqual, polrelid) AS condition FROM pg_policy "
    "  WHERE polrelid = to_regclass(name) "
    "  AND polcmd IN ('*', translate(left(wanted, 1), 'SUD', 'rwd')::\"char\") "
    "  AND EXISTS (SELECT FROM unnest(polroles) AS r (id) "
    "   WHERE id = 0 OR pg_has_role(id, 'USAGE'))) AS policy) AS found "
    "WHERE wanted <> 'INSERT' AND row_security_active(to_regclass(name)::oid) "
    "AND (opening = 0 OR closing > 0)";

} // namespace concordat::postgres
