-- A database that is in use keeps its B-trees. All versions work with them.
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
IF revision > 33 THEN
    RAISE object_not_in_prerequisite_state USING
        MESSAGE = format('Concordat''s functions have revision %s, and this script needs 33', revision),
        HINT = 'Run the migrations in order.';
ELSIF revision = 33 THEN

BEGIN
    IF pg_relation_size('concordat_branch') + pg_relation_size('concordat_outcome') + pg_relation_size('concordat_use') = 0
       AND NOT EXISTS (SELECT FROM concordat_outcome) THEN -- a partitioned table has no size
        LOCK concordat_branch, concordat_outcome, concordat_use NOWAIT;
        CREATE INDEX IF NOT EXISTS concordat_branch_created_at ON concordat_branch USING brin (created_at);
        CREATE INDEX IF NOT EXISTS concordat_outcome_decided_at ON concordat_outcome USING brin (decided_at);
        CREATE INDEX IF NOT EXISTS concordat_use_stored_at ON concordat_use USING brin (stored_at);
        DROP INDEX IF EXISTS concordat_branch_by_age, concordat_outcome_by_age, concordat_use_by_age;
    END IF;
EXCEPTION WHEN lock_not_available THEN NULL;
END;

IF to_regclass('concordat_schema_version') IS NOT NULL THEN
    DELETE FROM concordat_schema_version WHERE version = revision;
END IF;

CREATE OR REPLACE FUNCTION concordat_revision() RETURNS integer LANGUAGE sql AS 'SELECT 32';

END IF;
PERFORM set_config('search_path', callers_path, true);
END $tables$;
