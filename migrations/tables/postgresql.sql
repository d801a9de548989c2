-- Today's tables, for reading. The numbered migrations install them, and a test compares the two.

CREATE TABLE concordat_outcome (
    xid        text COLLATE "C" NOT NULL,
    branch     integer NOT NULL,
    outcome    text COLLATE "C" NOT NULL,
    reason     text NOT NULL DEFAULT '',
    decided_at timestamptz NOT NULL DEFAULT now(),
    PRIMARY KEY (xid, branch)
);
ALTER TABLE concordat_outcome ADD CHECK (outcome IN ('committed', 'aborted', 'read_only')) NOT VALID;
COMMENT ON TABLE concordat_outcome IS
    'Committed branches, read-only ones, and tombstones of those that were aborted or refused.';
-- Clean-up uses the three indexes by age. An older database has BRIN indexes until `concordat schema index` runs.
CREATE INDEX concordat_outcome_by_age ON concordat_outcome (decided_at);

-- A row of its own, committed before the branch is prepared and outside that transaction, so that it
-- can be read and changed while the branch is in doubt.
CREATE TABLE concordat_branch (
    xid               text COLLATE "C" NOT NULL,
    branch            integer NOT NULL,
    epoch             bigint NOT NULL DEFAULT 0,
    -- What PREPARE said about the transaction: peers, capability, coordinators, quorum. JSON text.
    context           text,
    -- The acceptor of quorum 3PC: highest ballot promised, highest ballot accepted with its value.
    promised_round    bigint NOT NULL DEFAULT 0,
    promised_proposer integer NOT NULL DEFAULT 0,
    accepted_round    bigint,
    accepted_proposer integer,
    accepted_value    text COLLATE "C",
    -- Reservation style only: reserved and not yet confirmed or released, and with which payload.
    reserved          boolean NOT NULL DEFAULT false,
    payload           text,
    created_at        timestamptz NOT NULL DEFAULT now(),
    PRIMARY KEY (xid, branch)
) WITH (autovacuum_vacuum_scale_factor = 0.0, autovacuum_vacuum_threshold = 10000);
COMMENT ON TABLE concordat_branch IS
    'Context and acceptor state of branches; rows of finished branches are removed after a while.';
CREATE INDEX concordat_branch_by_age ON concordat_branch (created_at);
CREATE INDEX concordat_branch_reserved ON concordat_branch (created_at) WHERE reserved;

-- What must not happen and did: found at a delivery, never repaired by the software.
CREATE TABLE concordat_alarm (
    xid        text COLLATE "C" NOT NULL,
    branch     integer NOT NULL,
    kind       text COLLATE "C" NOT NULL CHECK (kind IN ('prepared_branch_lost', 'heuristic_outcome')),
    detail     text NOT NULL,
    seen       bigint NOT NULL DEFAULT 1,
    first_seen timestamptz NOT NULL DEFAULT now(),
    last_seen  timestamptz NOT NULL DEFAULT now(),
    PRIMARY KEY (xid, branch, kind)
);
COMMENT ON TABLE concordat_alarm IS
    'Branches whose outcome differs from the decision of their transaction; for a person to settle.';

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
CREATE INDEX concordat_use_by_age ON concordat_use (stored_at);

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

CREATE TABLE concordat_outbox (
    -- The writing transaction. The column comes before "id" on purpose: defaults are evaluated in
    -- column order, so a transaction has its number before it draws an id. The relay relies on it:
    -- a row that becomes visible late belongs to a transaction it has already seen in progress.
    xid        xid8 NOT NULL DEFAULT pg_current_xact_id(),
    id         bigint GENERATED ALWAYS AS IDENTITY,
    bucket     smallint NOT NULL GENERATED ALWAYS AS (
                   CASE WHEN key IS NULL THEN (id % 64)::smallint
                        ELSE (hashtext(encode(key, 'hex')) & 63)::smallint END) STORED,
    event_id   uuid NOT NULL DEFAULT gen_random_uuid(),
    created_at timestamptz NOT NULL DEFAULT clock_timestamp(),
    topic      text NOT NULL CHECK (octet_length(topic) BETWEEN 1 AND 249),
    key        bytea CHECK (octet_length(key) <= 4096),
    type       text NOT NULL DEFAULT '' CHECK (octet_length(type) <= 255),
    headers    jsonb CHECK (jsonb_typeof(headers) = 'object' AND octet_length(headers::text) <= 8192),
    payload    bytea,
    by_view    boolean, -- it was written through concordat_outbox_debezium
    PRIMARY KEY (bucket, id)
) WITH (
    -- Every row is deleted soon: vacuum by count, not by share of a table that is mostly empty.
    autovacuum_vacuum_scale_factor = 0.0,
    autovacuum_vacuum_threshold = 10000,
    autovacuum_vacuum_insert_threshold = -1,
    autovacuum_analyze_scale_factor = 0.0,
    autovacuum_analyze_threshold = 100000,
    autovacuum_vacuum_cost_delay = 1,
    -- Truncation would lock the table, which needs the same pages again.
    vacuum_truncate = off,
    toast.vacuum_truncate = off
);
COMMENT ON TABLE concordat_outbox IS
    'Messages not yet acknowledged by Kafka; a row exists until it is published.';
CREATE INDEX concordat_outbox_by_view ON concordat_outbox (event_id) WHERE by_view;
-- Publishers do not send the generated column of the primary key.
CREATE UNIQUE INDEX concordat_outbox_identity ON concordat_outbox (xid, id);
ALTER TABLE concordat_outbox REPLICA IDENTITY USING INDEX concordat_outbox_identity;

-- One row per bucket: who may publish it, until when by this server's clock. The epoch grows with
-- every change of owner; a DELETE of the relay counts only under the epoch it was given.
CREATE TABLE concordat_outbox_lease (
    bucket     smallint PRIMARY KEY CHECK (bucket BETWEEN 0 AND 63),
    owner      text,
    epoch      bigint NOT NULL DEFAULT 0,
    expires_at timestamptz NOT NULL DEFAULT '-infinity'
) WITH (fillfactor = 50, autovacuum_vacuum_scale_factor = 0.0, autovacuum_vacuum_threshold = 500);

-- The relay instances that are alive, to share the buckets fairly.
CREATE TABLE concordat_outbox_relay (
    instance   text PRIMARY KEY CHECK (octet_length(instance) BETWEEN 1 AND 200),
    expires_at timestamptz NOT NULL
) WITH (fillfactor = 50, autovacuum_vacuum_scale_factor = 0.0, autovacuum_vacuum_threshold = 500);

-- Keys that are stopped because one of their rows was refused for good. Their rows stay in the
-- outbox, in order, until the entry is removed.
CREATE TABLE concordat_outbox_parked (
    topic     text NOT NULL,
    key       bytea NOT NULL,
    row_id    bigint NOT NULL,
    event_id  uuid NOT NULL,
    reason    text NOT NULL,
    detail    text NOT NULL DEFAULT '',
    parked_at timestamptz NOT NULL DEFAULT now(),
    PRIMARY KEY (topic, key)
);

-- Rows that were refused for good and taken out of the way. Nothing removes them but an operator.
CREATE TABLE concordat_outbox_dead (
    row_id     bigint NOT NULL, -- its id in the outbox
    event_id   uuid NOT NULL,
    created_at timestamptz NOT NULL,
    topic      text NOT NULL,
    key        bytea,
    type       text NOT NULL,
    headers    jsonb,
    payload    bytea,
    reason     text NOT NULL,
    detail     text NOT NULL DEFAULT '',
    dead_at    timestamptz NOT NULL DEFAULT now(),
    id         bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY
);

CREATE TABLE concordat_inbox (
    -- The day (UTC) on which the message was created, not received: every delivery of a message
    -- carries the same creation time, so all of them meet in one partition and its primary key.
    day        date NOT NULL,
    consumer   text NOT NULL CHECK (octet_length(consumer) BETWEEN 1 AND 200),
    message_id text NOT NULL CHECK (octet_length(message_id) BETWEEN 1 AND 200),
    identity   uuid, -- a digest of topic, source and id. NULL stands for any message with this id
    PRIMARY KEY (day, consumer, message_id)
) PARTITION BY RANGE (day);

-- Messages without a usable creation time, and days for which no partition was made in time.
CREATE TABLE concordat_inbox_default PARTITION OF concordat_inbox DEFAULT;

-- Written in the transaction of the effects: everything before next_offset is done.
CREATE TABLE concordat_inbox_position (
    consumer    text NOT NULL CHECK (octet_length(consumer) BETWEEN 1 AND 200),
    topic       text NOT NULL,
    partition   integer NOT NULL,
    next_offset bigint NOT NULL,
    newest_ms   bigint NOT NULL, -- the latest time stamp of a record that was done, in milliseconds since 1970
    skipped     bigint NOT NULL DEFAULT 0, -- records that were repeats
    updated_at  timestamptz NOT NULL DEFAULT now(),
    PRIMARY KEY (consumer, topic, partition)
) WITH (fillfactor = 50);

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

-- The highest fencing token of each lock.
CREATE TABLE concordat_fence (
    name      text PRIMARY KEY CHECK (octet_length(name) BETWEEN 1 AND 128),
    token     bigint NOT NULL,
    raised_at timestamptz NOT NULL DEFAULT now()
);

-- The columns of the Debezium outbox event router. A transaction sees only its own events here.
CREATE VIEW concordat_outbox_debezium AS
    SELECT event_id AS id, topic::varchar AS aggregatetype, convert_from(key, 'UTF8')::varchar AS aggregateid,
           type::varchar AS type, convert_from(payload, 'UTF8') AS payload, created_at AS "timestamp",
           ('traceparent=' || (headers ->> 'traceparent'))::varchar AS tracingspancontext
      FROM concordat_outbox
     WHERE by_view AND xid = pg_current_xact_id_if_assigned();

-- The rest needs the functions.

CREATE TRIGGER concordat_branch_check BEFORE UPDATE OF accepted_round, accepted_proposer, accepted_value ON concordat_branch
    FOR EACH ROW EXECUTE FUNCTION concordat_branch_check();
CREATE TRIGGER concordat_outbox_debezium_insert INSTEAD OF INSERT ON concordat_outbox_debezium
    FOR EACH ROW EXECUTE FUNCTION concordat_outbox_debezium_insert();
CREATE TRIGGER concordat_outbox_debezium_delete INSTEAD OF DELETE ON concordat_outbox_debezium
    FOR EACH ROW EXECUTE FUNCTION concordat_outbox_debezium_delete();
SELECT concordat_inbox_maintain(); -- creates a partition for each of the coming days
