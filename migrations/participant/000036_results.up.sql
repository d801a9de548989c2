-- Adds a table, and locks none. Each role that writes branches may use it.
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
IF revision < 35 THEN
    RAISE object_not_in_prerequisite_state USING
        MESSAGE = format('Concordat''s functions have revision %s, and this script needs 35', revision),
        HINT = 'Run the migrations in order.';
ELSIF revision = 35 THEN

-- The results that clients have asked of prepares. `attempt` is the work's transaction, or 0 for a reservation.
CREATE TABLE concordat_result (
    xid       text COLLATE "C" NOT NULL,
    branch    integer NOT NULL,
    attempt   xid8 NOT NULL,
    result    text NOT NULL,
    stored_at timestamptz NOT NULL DEFAULT now(),
    PRIMARY KEY (xid, branch, attempt)
);
CREATE INDEX concordat_result_by_age ON concordat_result (stored_at);

DECLARE
    writer text;
BEGIN
    FOR writer IN
        SELECT CASE WHEN a.grantee = 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END
          FROM pg_class c CROSS JOIN LATERAL aclexplode(coalesce(c.relacl, acldefault('r', c.relowner))) a
         WHERE c.oid = 'concordat_outcome'::regclass AND a.privilege_type = 'INSERT'
           AND pg_get_userbyid(a.grantee) <> current_user
    LOOP
        EXECUTE format('GRANT SELECT, INSERT, UPDATE, DELETE ON concordat_result TO %s', writer);
    END LOOP;
END;

CREATE OR REPLACE FUNCTION concordat_revision() RETURNS integer LANGUAGE sql AS 'SELECT 36';

END IF;
PERFORM set_config('search_path', callers_path, true);
END $tables$;
