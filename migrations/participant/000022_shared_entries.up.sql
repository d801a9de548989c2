-- Prepares that wait in a service share one statement and one commit for their records.
-- Tables and rights do not change.

-- Does for several new branches what concordat_enter() does, in a transaction of its own. `calls` is a JSON array of
-- arrays with the five arguments of that function. Returns the positions, from 0, of the calls whose work may begin.
-- Each other call still needs concordat_enter().
CREATE FUNCTION concordat_enter_all(calls text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    ignored text := set_config('synchronous_commit', 'off', true); -- PREPARE TRANSACTION flushes this as well
    entered text;
BEGIN
    WITH listed AS (
        SELECT DISTINCT ON (1, 2) one ->> 0 AS xid, (one ->> 1)::integer AS branch, (one ->> 2)::jsonb AS call,
               concordat_digest(one ->> 3) AS digest, one ->> 4 AS work, number
          FROM jsonb_array_elements(calls::jsonb) WITH ORDINALITY AS given (one, number)
         ORDER BY 1, 2, number
    ), added AS (
        -- All replicas insert in one order, so they cannot deadlock.
        INSERT INTO concordat_branch (xid, branch, epoch, context, payload)
        SELECT xid, branch, (call ->> 'epoch')::bigint, call || jsonb_build_object('digest', digest), coalesce(work, digest)
          FROM listed
        ON CONFLICT DO NOTHING RETURNING xid, branch
    )
    SELECT coalesce(json_agg(number - 1), '[]') INTO entered FROM listed JOIN added USING (xid, branch);
    RETURN entered;
END $$;

-- The function means the tables and functions beside it, whatever search_path its callers have.
DO $$
BEGIN
    EXECUTE format('ALTER FUNCTION concordat_enter_all(text) SET search_path = %s, pg_temp',
                   (SELECT relnamespace::regnamespace FROM pg_class WHERE oid = 'concordat_outcome'::regclass));
END $$;
