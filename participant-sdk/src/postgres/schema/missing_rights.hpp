#pragma once

// Names all rights that a role lacks, before it meets them one by one.

namespace concordat::postgres {

/// $1: names of tables and sequences, $2: the right that is needed on each of them, as text[]. One
/// row with one text: a sentence, or nothing when all is there. A right on some columns counts: it
/// may be on those that matter.
inline constexpr const char* sql_missing_rights =
    "SELECT concat_ws('; ', 'the role ' || current_user || ' lacks ' || "
    "string_agg(rights || ' on ' || name, ', ' ORDER BY at) FILTER (WHERE is_there), "
    "string_agg(name, ', ' ORDER BY at) FILTER (WHERE NOT is_there) || "
    "' is missing, or the right USAGE on its schema (search_path: ' || "
    "current_setting('search_path') || '); concordat schema apply --database URL makes the "
    "tables') "
    "FROM (SELECT name, to_regclass(name) IS NOT NULL AS is_there, min(at) AS at, "
    " string_agg(wanted, ', ' ORDER BY at) AS rights "
    " FROM unnest($1::text[], $2::text[]) WITH ORDINALITY AS w (name, wanted, at) "
    " WHERE NOT coalesce(CASE WHEN name LIKE '%_seq' "
    "  THEN has_sequence_privilege(to_regclass(name), 'USAGE, SELECT') "
    "  WHEN wanted = 'DELETE' THEN has_table_privilege(to_regclass(name), wanted) "
    "  ELSE has_any_column_privilege(to_regclass(name), wanted) END, false) "
    " GROUP BY name) AS missing";

} // namespace concordat::postgres
