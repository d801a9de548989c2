-- Gives a new database B-trees for clean-up, because BRIN indexes never narrow after deletes. It waits for no table.
-- A database that is in use gets them from `concordat schema index`.
DO $tables$
DECLARE
    callers_path text := current_setting('search_path');
    revision     integer := 22;
BEGIN
PERFORM pg_advisory_xact_lock(hashtextextended('concordat schema', 0));
PERFORM set_config('search_path', relnamespace::regnamespace || ', pg_temp', true)
   FROM pg_class WHERE oid = 'concordat_outcome'::regclass;
IF to_regprocedure('concordat_revision()') IS NOT NULL THEN
    revision := concordat_revision();
END IF;
IF revision < 32 THEN
    RAISE object_not_in_prerequisite_state USING
        MESSAGE = format('Concordat''s functions have revision %s, and this script needs 32', revision),
        HINT = 'Run the migrations in order.';
ELSIF revision = 32 THEN

BEGIN
    IF pg_relation_size('concordat_branch') + pg_relation_size('concordat_outcome') + pg_relation_size('concordat_use') = 0
       AND NOT EXISTS (SELECT FROM concordat_outcome) THEN -- a partitioned table has no size
        LOCK concordat_branch, concordat_outcome, concordat_use NOWAIT;
        CREATE INDEX IF NOT EXISTS concordat_branch_by_age ON concordat_branch (created_at);
        CREATE INDEX IF NOT EXISTS concordat_outcome_by_age ON concordat_outcome (decided_at);
        CREATE INDEX IF NOT EXISTS concordat_use_by_age ON concordat_use (stored_at);
        DROP INDEX IF EXISTS concordat_branch_created_at, concordat_outcome_decided_at, concordat_use_stored_at;
    END IF;
EXCEPTION WHEN lock_not_available THEN NULL;
END;

CREATE OR REPLACE FUNCTION concordat_revision() RETURNS integer LANGUAGE sql AS 'SELECT 33';

END IF;
PERFORM set_config('search_path', callers_path, true);
END $tables$;
