-- Adds five tables, and locks none. Each role that writes concordat_inbox may use them.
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
IF revision < 25 THEN
    RAISE object_not_in_prerequisite_state USING
        MESSAGE = format('Concordat''s functions have revision %s, and this script needs 25', revision),
        HINT = 'Run the migrations in order.';
ELSIF revision = 25 THEN

-- The ids that a consumer has processed, each with the place of its record. A repeat at another place adds a row.
CREATE TABLE concordat_inbox_id (
    identity      uuid NOT NULL, -- a digest of topic, source and id; or of the place
    record_offset bigint NOT NULL,
    time_ms       bigint NOT NULL,
    partition     integer NOT NULL,
    day           date NOT NULL, -- of processing, or of the time stamp if that is later
    repeats       bigint NOT NULL DEFAULT 0,
    consumer      text NOT NULL,
    topic         text NOT NULL,
    id_hash       bigint, -- an id stays while a parked record may have it too
    PRIMARY KEY (identity, consumer)
);
CREATE INDEX concordat_inbox_id_by_day ON concordat_inbox_id (day);

-- The offsets of expired ids, one bit each. A block has 2,048 offsets, and can have several rows.
CREATE TABLE concordat_inbox_offsets (
    consumer  text NOT NULL,
    topic     text NOT NULL,
    partition integer NOT NULL,
    block     bigint NOT NULL,
    number    uuid NOT NULL DEFAULT gen_random_uuid(),
    oldest_ms bigint NOT NULL, -- the time stamps tell a recreated topic apart
    newest_ms bigint NOT NULL,
    is_mixed  boolean NOT NULL, -- the topic was recreated between two of these records
    bits      bit(2048) NOT NULL,
    PRIMARY KEY (consumer, topic, partition, block, number)
);

-- How far consumers up to 0.5.0 have come. They did not store which offsets they left out.
CREATE TABLE concordat_inbox_legacy (
    consumer       text NOT NULL,
    topic          text NOT NULL,
    partition      integer NOT NULL,
    next_offset    bigint NOT NULL DEFAULT 0,
    until_ms       bigint NOT NULL DEFAULT 0, -- none of their records is newer
    noticed        date NOT NULL DEFAULT '1970-01-01',
    processed_from bigint, -- an operator's answer for unknown records up to settled_ms
    settled_ms     bigint NOT NULL DEFAULT 0,
    PRIMARY KEY (consumer, topic, partition)
);

-- Where a consumer reads. It begins a new run whenever it does not continue from a checkpoint.
CREATE TABLE concordat_inbox_cursor (
    consumer      text NOT NULL,
    topic         text NOT NULL,
    partition     integer NOT NULL,
    moved_at      timestamptz, -- equals the position's updated_at, until a consumer up to 0.5.0 moves the position
    run           bigint NOT NULL DEFAULT 0,
    previous_run  bigint NOT NULL DEFAULT 0,
    lowest_offset bigint, -- of all runs
    first_offset  bigint,
    next_offset   bigint,
    parked_below  bigint NOT NULL DEFAULT 0, -- no parked record has this offset or a higher one
    retry_from    bigint, -- an operator asks the consumer to go back
    PRIMARY KEY (consumer, topic, partition)
) WITH (fillfactor = 50);

-- Records whose handler kept failing. They do not count as processed.
CREATE TABLE concordat_inbox_parked (
    consumer      text NOT NULL,
    topic         text NOT NULL,
    partition     integer NOT NULL,
    record_offset bigint NOT NULL,
    time_ms       bigint NOT NULL,
    id            bytea,
    key           bytea,
    payload       bytea,
    reason        bytea NOT NULL, -- UTF-8, whatever the database's encoding
    parked_at     timestamptz NOT NULL DEFAULT now(),
    is_discarded  boolean NOT NULL DEFAULT false, -- by an operator: it counts as processed when it is read again
    PRIMARY KEY (consumer, topic, partition, record_offset, time_ms)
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
        EXECUTE format('GRANT SELECT, INSERT, UPDATE, DELETE ON concordat_inbox_id, concordat_inbox_offsets, concordat_inbox_legacy, '
                       'concordat_inbox_cursor, concordat_inbox_parked TO %s', writer);
    END LOOP;
END;

CREATE OR REPLACE FUNCTION concordat_revision() RETURNS integer LANGUAGE sql AS 'SELECT 26';

END IF;
PERFORM set_config('search_path', callers_path, true);
END $tables$;
