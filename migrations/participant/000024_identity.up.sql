-- Adds two tables, and locks none. Each role that writes branches may use them.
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
IF revision < 23 THEN
    RAISE object_not_in_prerequisite_state USING
        MESSAGE = format('Concordat''s functions have revision %s, and this script needs 23', revision),
        HINT = 'Run the migrations in order.';
ELSIF revision = 23 THEN

-- The ids of this database. A service inserts the first one. Coordinators name one of them in each call.
CREATE TABLE concordat_identity (
    id text COLLATE "C" PRIMARY KEY CHECK (id ~ '^[0-9a-f]{16}$' AND id !~ '^(0+|f+)$')
);

-- The use of the xid under which a branch first did its work. A new column of concordat_outcome would have to wait for
-- prepared branches.
CREATE TABLE concordat_use (
    xid       text COLLATE "C" NOT NULL,
    branch    integer NOT NULL,
    first_use text COLLATE "C" NOT NULL,
    stored_at timestamptz NOT NULL DEFAULT now(),
    PRIMARY KEY (xid, branch)
);
CREATE INDEX concordat_use_stored_at ON concordat_use USING brin (stored_at);

DECLARE
    writer text;
BEGIN
    FOR writer IN
        SELECT CASE WHEN a.grantee = 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END
          FROM pg_class c CROSS JOIN LATERAL aclexplode(coalesce(c.relacl, acldefault('r', c.relowner))) a
         WHERE c.oid = 'concordat_outcome'::regclass AND a.privilege_type = 'INSERT'
           AND pg_get_userbyid(a.grantee) <> current_user
    LOOP
        EXECUTE format('GRANT SELECT, INSERT ON concordat_identity TO %s', writer);
        EXECUTE format('GRANT SELECT, INSERT, UPDATE, DELETE ON concordat_use TO %s', writer);
    END LOOP;
END;

CREATE OR REPLACE FUNCTION concordat_revision() RETURNS integer LANGUAGE sql AS 'SELECT 24';

END IF;
PERFORM set_config('search_path', callers_path, true);
END $tables$;
