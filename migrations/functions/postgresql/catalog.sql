-- What the application's COMMIT ends, and the release of a savepoint does not: local settings and deferred constraints.
-- docs/internals/inner-transactions.md says how libraries use it.

-- Lists the settings that the text of a function names. `is_local` is NULL if the text does not tell.
CREATE OR REPLACE FUNCTION concordat_settings_in(source text) RETURNS TABLE (setting text, is_local boolean)
LANGUAGE sql IMMUTABLE AS $$
    SELECT lower(substring(call FROM '^\s*''([\w.]+)''')),
           substring(lower(call) FROM '^[^;]*?,\s*''?(true|false|t|f)''?\s*(?:::\w+)?\s*\)') LIKE 't%'
      FROM unnest((regexp_split_to_array(source, '\mset_config\s*\(', 'i'))[2:]) AS call
    UNION ALL
    SELECT CASE WHEN words[2] ~ '^time\s' THEN 'timezone'
                WHEN words[2] IN ('session', 'authorization') THEN 'session_authorization'
                WHEN words[2] = 'schema' THEN 'search_path'
                ELSE replace(words[2], '"', '') END,
           words[1] IS NOT DISTINCT FROM 'local'
      FROM regexp_matches(
               lower(regexp_replace(source, '--[^\n]*|/\*([^*]|\*+[^*/])*\*+/', ' ', 'g')),
               '(?:^|[;''$]|\m(?:begin|then|else|loop))\s*(?:re)?set\s+(?:(local|session)\s+)?(time\s+zone|[\w."]+)',
               'g') AS words
$$;

-- Returns {"settings", "unclear", "defer"}. It reads all functions and constraints, so libraries keep the result a while.
CREATE OR REPLACE FUNCTION concordat_catalog() RETURNS text
LANGUAGE sql STABLE SET search_path FROM CURRENT AS $$
    WITH source AS MATERIALIZED (
        SELECT CASE p.prosrc WHEN '' THEN pg_get_functiondef(p.oid) ELSE p.prosrc END AS body
          FROM pg_proc p JOIN pg_language l ON l.oid = p.prolang
         WHERE p.oid >= 16384 AND l.lanname NOT IN ('c', 'internal') AND p.proname NOT LIKE 'concordat\_%'
    ), named AS (
        SELECT s.setting, bool_or(s.is_local IS NOT TRUE) AS is_unclear
          FROM source, concordat_settings_in(body) s
         WHERE body ~* 'set_config|set\s+local|set\s+(session|role|search_path|\w+\.)'
         GROUP BY s.setting HAVING bool_or(s.is_local IS NOT FALSE)
    ), readable AS (
        SELECT * FROM named
         WHERE setting ~ '^\w+\.[\w.]+$' OR setting IN ('role', 'session_authorization')
            OR setting !~ '^transaction_' AND EXISTS (SELECT FROM pg_settings s WHERE lower(s.name) = named.setting)
    )
    SELECT json_build_object(
        'settings', (SELECT coalesce(json_agg(setting ORDER BY setting), '[]') FROM readable WHERE NOT is_unclear),
        'unclear', (SELECT coalesce(json_agg(setting ORDER BY setting), '[]') FROM readable WHERE is_unclear),
        'defer', (SELECT 'SET CONSTRAINTS ALL DEFERRED' || coalesce('; SET CONSTRAINTS ' || string_agg(
                             DISTINCT format('%s.%I', connamespace::regnamespace, conname), ', ')
                             FILTER (WHERE NOT condeferred AND has_schema_privilege(connamespace, 'USAGE'))
                         || ' IMMEDIATE', '')
                    FROM pg_constraint
                   WHERE condeferrable AND conname NOT LIKE 'concordat\_%' AND NOT pg_is_other_temp_schema(connamespace)
                  HAVING count(*) > 0))::text
$$;
