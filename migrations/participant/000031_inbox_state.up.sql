-- Adds three tables, and locks none. Each role that writes concordat_inbox may use them, and may delete its expired rows.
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
IF revision < 30 THEN
    RAISE object_not_in_prerequisite_state USING
        MESSAGE = format('Concordat''s functions have revision %s, and this script needs 30', revision),
        HINT = 'Run the migrations in order.';
ELSIF revision = 30 THEN

-- What an operator must see of a partition. It stands apart from the cursor, whose row a running handler locks.
CREATE TABLE concordat_inbox_state (
    consumer         text NOT NULL,
    topic            text NOT NULL,
    partition        integer NOT NULL,
    topic_partitions integer, -- how many the topic had when a consumer that starts at `latest` first got this one
    error            bytea, -- the last one, in UTF-8
    error_at         timestamptz,
    error_offset     bigint,
    error_ms         bigint, -- the record's time stamp, or NULL if no record is to blame
    failing_since    timestamptz, -- NULL once the partition goes on
    lost_offsets     bigint NOT NULL DEFAULT 0, -- that Kafka deleted unread, between the next two
    lost_from        bigint,
    lost_to          bigint,
    PRIMARY KEY (consumer, topic, partition)
);

-- The rest of a parked record, with which a consumer can apply it without Kafka.
CREATE TABLE concordat_inbox_retry (
    consumer       text NOT NULL,
    topic          text NOT NULL,
    partition      integer NOT NULL,
    record_offset  bigint NOT NULL,
    time_ms        bigint NOT NULL,
    is_append_time boolean NOT NULL,
    headers        text NOT NULL, -- a JSON array of pairs, with names and values in hexadecimal
    is_requested   boolean NOT NULL DEFAULT false, -- by an operator
    PRIMARY KEY (consumer, topic, partition, record_offset, time_ms)
);
CREATE INDEX concordat_inbox_retry_requested ON concordat_inbox_retry (consumer, topic, partition, record_offset) WHERE is_requested;

-- How long consumers keep ids. Without a number they delete none.
CREATE TABLE concordat_inbox_retention (
    id         integer PRIMARY KEY CHECK (id = 1),
    days       integer CHECK (days BETWEEN 1 AND 36500),
    kept_since date -- earlier rows of concordat_inbox may be gone
);

DECLARE
    writer text;
BEGIN
    FOR writer IN
        SELECT CASE WHEN a.grantee = 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END
          FROM pg_class c CROSS JOIN LATERAL aclexplode(coalesce(c.relacl, acldefault('r', c.relowner))) a
         WHERE c.oid = 'concordat_inbox'::regclass AND a.privilege_type = 'INSERT'
           AND pg_get_userbyid(a.grantee) <> current_user
    LOOP
        EXECUTE format('GRANT SELECT, INSERT, UPDATE, DELETE ON concordat_inbox_state, concordat_inbox_retry TO %s', writer);
        EXECUTE format('GRANT SELECT, UPDATE ON concordat_inbox_retention TO %s', writer);
        EXECUTE format('GRANT DELETE ON concordat_inbox TO %s', writer);
    END LOOP;
END;

CREATE OR REPLACE FUNCTION concordat_revision() RETURNS integer LANGUAGE sql AS 'SELECT 31';

END IF;
PERFORM set_config('search_path', callers_path, true);
END $tables$;
