-- What a service calls in the background, outside any transaction.
--
--   state of the branch  found by                           then
--   prepared             concordat_in_doubt()               the service asks for the outcome
--   reserved, or begun   concordat_reservations_in_doubt()  the same, and it confirms or releases
--   ended                concordat_outcomes()               the process that has prepared it runs its hooks
--   ended long ago       concordat_forget()                 its rows are deleted (clean_up.sql)
--
-- If more branches are in doubt than a list holds, it has the oldest and a random choice of the others. So branches that
-- must go on waiting hide no other branch, and callers need no cursor.

-- Prepared branches that have heard nothing for so long, the oldest first: [{"xid", "branch", "age_ms", "context"}].
-- `context` is what concordat_enter() was told.
CREATE OR REPLACE FUNCTION concordat_in_doubt(
    older_than_ms integer DEFAULT 5000, at_most integer DEFAULT 100) RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    start integer := length(concordat_gid_prefix()) + 2;
BEGIN
    RETURN (SELECT coalesce(jsonb_agg(jsonb_build_object('xid', p.xid, 'branch', p.branch, 'context', b.context::jsonb,
                'age_ms', (extract(epoch FROM clock_timestamp() - p.prepared) * 1000)::bigint) ORDER BY p.prepared), '[]')
        FROM (SELECT split_part(substr(gid, start), ':', 1) AS xid, split_part(substr(gid, start), ':', 2)::integer AS branch, prepared
                FROM pg_prepared_xacts
               WHERE database = current_database() AND starts_with(gid, concordat_gid_prefix() || ':')
                 AND substr(gid, start) ~ '^[A-Za-z0-9._-]{1,64}:[0-9]{1,5}$' AND prepared <= clock_timestamp() - older_than_ms * interval '1 ms'
               ORDER BY row_number() OVER (ORDER BY prepared) > 1, random() LIMIT at_most) p
        LEFT JOIN concordat_branch b ON (b.xid, b.branch) = (p.xid, p.branch));
END $$;

-- Reservations that have heard nothing for so long, in the form of concordat_in_doubt(). `participants` is a JSON array
-- of the names whose functions the service has. A branch that is refused and still needs its release has an "outcome".
-- So has a commit in one phase that needs its confirmation.
CREATE OR REPLACE FUNCTION concordat_reservations_in_doubt(
    participants text, older_than_ms integer DEFAULT 5000, at_most integer DEFAULT 100) RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
    RETURN (SELECT coalesce(jsonb_agg(jsonb_build_object('xid', r.xid, 'branch', r.branch, 'context', r.context::jsonb,
                'age_ms', (extract(epoch FROM clock_timestamp() - r.created_at) * 1000)::bigint,
                'outcome', CASE WHEN o.outcome IS NULL AND concordat_is_one_phase(r.context) AND r.has_voted
                                THEN 'committed' ELSE o.outcome END)
                ORDER BY r.created_at), '[]')
        FROM (SELECT xid, branch, context, created_at, NOT starts_with(coalesce(payload, ''), 'begun:') AS has_voted
                FROM concordat_branch b
               WHERE b.reserved AND b.created_at <= clock_timestamp() - older_than_ms * interval '1 ms'
                 AND coalesce(participants::jsonb @> (b.context::jsonb -> 'participant'), true)
               ORDER BY row_number() OVER (ORDER BY b.created_at) > 1, random() LIMIT at_most) r
        LEFT JOIN concordat_outcome o ON (o.xid, o.branch) = (r.xid, r.branch));
END $$;

-- Takes branches that were prepared, as [{"xid", "branch"}]. Returns those that have ended, each with its "outcome".
-- A branch that is neither prepared, reserved nor committed was rolled back.
CREATE OR REPLACE FUNCTION concordat_outcomes(branches text) RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    -- This is read before the outcomes, so a branch that commits in between counts as prepared.
    prepared text[] := ARRAY(SELECT gid FROM pg_prepared_xacts WHERE database = current_database());
BEGIN
    IF current_setting('transaction_isolation') <> 'read committed' THEN
        RAISE invalid_transaction_state USING MESSAGE = 'Concordat''s own calls need the isolation level READ COMMITTED';
    END IF;
    RETURN (SELECT coalesce(jsonb_agg(jsonb_build_object('xid', b.xid, 'branch', b.branch,
                                                         'outcome', coalesce(o.outcome, 'aborted'))), '[]')
              FROM jsonb_to_recordset(branches::jsonb) AS b (xid text, branch integer)
              LEFT JOIN concordat_outcome o ON (o.xid, o.branch) = (b.xid, b.branch)
              LEFT JOIN unnest(prepared) AS p (gid) ON p.gid = concordat_gid(b.xid, b.branch)
             WHERE p.gid IS NULL AND (o.outcome IS NOT NULL OR NOT EXISTS (
                       SELECT FROM concordat_branch r WHERE (r.xid, r.branch) = (b.xid, b.branch) AND r.reserved)));
END $$;
