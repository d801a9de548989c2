-- What a service asks while calls wait for a place and no place comes free. docs/internals/places.md has the rules.

-- Returns a JSON array of the xids whose prepared branches hold a lock for which some session waits.
-- The locks of a prepared transaction have no process. Its virtual transaction links them to its transaction id.
CREATE OR REPLACE FUNCTION concordat_blockers() RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    prefix text := concordat_gid_prefix() || ':';
BEGIN
    IF NOT EXISTS (SELECT FROM pg_locks WHERE NOT granted) THEN -- the work is only slow; the query below costs ten times more
        RETURN '[]';
    END IF;
    RETURN (WITH locks AS MATERIALIZED (
                SELECT granted, virtualtransaction AS holder, transactionid,
                       (locktype, database, relation, page, tuple, transactionid, classid, objid, objsubid)::text AS target
                  FROM pg_locks WHERE pid IS NULL OR NOT granted)
            SELECT coalesce(jsonb_agg(DISTINCT split_part(substr(p.gid, length(prefix) + 1), ':', 1)), '[]')
              FROM pg_prepared_xacts p JOIN locks own ON own.granted AND own.transactionid = p.transaction
             WHERE p.database = current_database() AND starts_with(p.gid, prefix)
               AND own.holder IN (SELECT holder FROM locks WHERE granted AND target IN (SELECT target FROM locks WHERE NOT granted)));
END $$;
