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
IF revision > 31 THEN
    RAISE object_not_in_prerequisite_state USING
        MESSAGE = format('Concordat''s functions have revision %s, and this script needs 31', revision),
        HINT = 'Run the migrations in order.';
ELSIF revision = 31 THEN

DROP TABLE concordat_inbox_state, concordat_inbox_retry, concordat_inbox_retention;

IF to_regclass('concordat_schema_version') IS NOT NULL THEN
    DELETE FROM concordat_schema_version WHERE version = revision;
END IF;

CREATE OR REPLACE FUNCTION concordat_revision() RETURNS integer LANGUAGE sql AS 'SELECT 30';

END IF;
PERFORM set_config('search_path', callers_path, true);
END $tables$;
