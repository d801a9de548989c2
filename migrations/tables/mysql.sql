-- Today's tables, for reading. The numbered migrations install them, and a test compares the two.

-- XA branches. A branch writes its row as 'committed' in its own transaction, so the row is visible exactly when the
-- branch has committed. An abort writes 'aborted': a tombstone that rejects a late prepare. While the branch is
-- prepared, the SDK reads the row with READ UNCOMMITTED to find the coordinators and peers.
CREATE TABLE concordat_outcome (
    xid        varbinary(64)     NOT NULL,
    branch     smallint unsigned NOT NULL,
    outcome    enum('committed', 'aborted', 'read_only') NOT NULL,
    reason     text              NULL, -- of an abort, or the result of a committed step
    epoch      bigint unsigned   NOT NULL DEFAULT 0,
    work       varbinary(16)     NULL, -- digest of the payload
    context    mediumtext        NULL, -- the prepare call without its payload, as JSON
    decided_at datetime(6)       NOT NULL, -- UTC
    PRIMARY KEY (xid, branch),
    KEY by_age (decided_at)
) ENGINE = InnoDB, CHARACTER SET utf8mb4, COLLATE utf8mb4_bin;

-- What changes while an XA branch is prepared and locks its outcome row: ballots of three-phase commit, and later
-- epochs.
CREATE TABLE concordat_branch (
    xid               varbinary(64)     NOT NULL,
    branch            smallint unsigned NOT NULL,
    epoch             bigint unsigned   NOT NULL DEFAULT 0,
    context           mediumtext        NULL, -- of that epoch
    promised_round    int unsigned      NOT NULL DEFAULT 0,
    promised_proposer smallint unsigned NOT NULL DEFAULT 0,
    accepted_round    int unsigned      NULL,
    accepted_proposer smallint unsigned NULL,
    accepted_value    enum('committed', 'aborted') NULL,
    calls             bigint unsigned   NOT NULL DEFAULT 0, -- makes each call a write, whose commit flushes what the call has read
    PRIMARY KEY (xid, branch)
) ENGINE = InnoDB, CHARACTER SET utf8mb4, COLLATE utf8mb4_bin;

-- Branches as reservations. A branch's row is its lock and its state.
CREATE TABLE concordat_reservation (
    xid               varbinary(64)     NOT NULL,
    branch            smallint unsigned NOT NULL,
    state             enum('new', 'reserved', 'committed', 'aborted', 'read_only') NOT NULL DEFAULT 'new',
    is_open           boolean           NOT NULL DEFAULT FALSE, -- it waits for confirm or release
    is_one_phase      boolean           NOT NULL DEFAULT FALSE,
    reason            text              NULL, -- of an abort, or the result of a step
    epoch             bigint unsigned   NOT NULL DEFAULT 0,
    work              varbinary(16)     NULL, -- digest of the payload
    payload           mediumtext        NULL, -- NULL when there is nothing to confirm or release
    context           mediumtext        NULL, -- the prepare call without its payload, as JSON
    promised_round    int unsigned      NOT NULL DEFAULT 0,
    promised_proposer smallint unsigned NOT NULL DEFAULT 0,
    accepted_round    int unsigned      NULL,
    accepted_proposer smallint unsigned NULL,
    accepted_value    enum('committed', 'aborted') NULL,
    calls             bigint unsigned   NOT NULL DEFAULT 0, -- makes each call a write, whose commit flushes what the call has read
    changed_at        datetime(6)       NOT NULL, -- UTC
    PRIMARY KEY (xid, branch),
    KEY by_age (is_open, changed_at)
) ENGINE = InnoDB, CHARACTER SET utf8mb4, COLLATE utf8mb4_bin;

-- Branches whose state contradicts the decision. An operator deletes a row after repairing the data.
CREATE TABLE concordat_alarm (
    xid       varbinary(64)     NOT NULL,
    branch    smallint unsigned NOT NULL,
    kind      varchar(32)       NOT NULL,
    detail    text              NOT NULL,
    seen      bigint unsigned   NOT NULL DEFAULT 1,
    last_seen datetime(6)       NOT NULL, -- UTC
    PRIMARY KEY (xid, branch, kind)
) ENGINE = InnoDB, CHARACTER SET utf8mb4, COLLATE utf8mb4_bin;

-- The id is the only index. The relay computes a row's bucket: CRC32(COALESCE(event_key, id)) & 63.
CREATE TABLE concordat_outbox (
    id         bigint          NOT NULL AUTO_INCREMENT PRIMARY KEY,
    event_id   char(36)        CHARACTER SET ascii NOT NULL DEFAULT (UUID()),
    created_at datetime(6)     NOT NULL DEFAULT (UTC_TIMESTAMP(6)),
    topic      varbinary(249)  NOT NULL,
    event_key  varbinary(4096) NULL,
    type       varbinary(255)  NOT NULL DEFAULT '',
    headers    json            NULL,
    payload    mediumblob      NULL,
    CONSTRAINT concordat_event_id_is_a_uuid CHECK (LENGTH(UNHEX(REPLACE(event_id, '-', ''))) <=> 16),
    CONSTRAINT concordat_headers_are_a_small_object CHECK (JSON_TYPE(headers) = 'OBJECT' AND LENGTH(headers) <= 8192)
) ENGINE = InnoDB, CHARACTER SET utf8mb4, COLLATE utf8mb4_bin;

-- Which relay may publish a bucket, and until when. The epoch grows with every change of owner.
CREATE TABLE concordat_outbox_lease (
    bucket     tinyint        NOT NULL PRIMARY KEY,
    owner      varbinary(200) NULL,
    epoch      bigint         NOT NULL DEFAULT 0,
    expires_at datetime(6)    NOT NULL DEFAULT '2000-01-01',
    flushes    bigint         NOT NULL DEFAULT 0 -- -epoch: the lease also ends with its owner's heartbeat. Relays of 0.5.0 count in it
) ENGINE = InnoDB, CHARACTER SET utf8mb4, COLLATE utf8mb4_bin;

-- The relays that are alive, to share the buckets fairly.
CREATE TABLE concordat_outbox_relay (
    instance   varbinary(200) NOT NULL PRIMARY KEY,
    expires_at datetime(6)    NOT NULL
) ENGINE = InnoDB, CHARACTER SET utf8mb4, COLLATE utf8mb4_bin;

-- Keys that are stopped because Kafka refused one of their rows for good. Their rows stay in the outbox until the entry
-- is removed.
CREATE TABLE concordat_outbox_parked (
    topic     varbinary(249)  NOT NULL,
    key_hash  binary(32)      NOT NULL, -- UNHEX(SHA2(event_key, 256)), because an index holds at most 3072 bytes
    event_key varbinary(4096) NOT NULL,
    row_id    bigint          NOT NULL,
    event_id  char(36)        CHARACTER SET ascii NOT NULL,
    reason    varchar(100)    NOT NULL,
    detail    blob            NOT NULL,
    parked_at datetime(6)     NOT NULL,
    PRIMARY KEY (topic, key_hash)
) ENGINE = InnoDB, CHARACTER SET utf8mb4, COLLATE utf8mb4_bin;

-- Rows that Kafka refused for good and that were taken out of the way. Only an operator removes them.
CREATE TABLE concordat_outbox_dead (
    id         bigint          NOT NULL AUTO_INCREMENT PRIMARY KEY,
    row_id     bigint          NOT NULL, -- its id in the outbox
    event_id   char(36)        CHARACTER SET ascii NOT NULL,
    created_at datetime(6)     NOT NULL,
    topic      varbinary(249)  NOT NULL,
    event_key  varbinary(4096) NULL,
    type       varbinary(255)  NOT NULL,
    headers    json            NULL,
    payload    mediumblob      NULL,
    reason     varchar(100)    NOT NULL,
    detail     blob            NOT NULL,
    dead_at    datetime(6)     NOT NULL
) ENGINE = InnoDB, CHARACTER SET utf8mb4, COLLATE utf8mb4_bin;

CREATE TABLE concordat_inbox (
    day        date           NOT NULL, -- on which the event was created, so it is the same for every delivery
    consumer   varbinary(200) NOT NULL,
    identity   binary(16)     NOT NULL, -- digest of topic, source and id
    message_id varbinary(200) NOT NULL, -- for operators
    PRIMARY KEY (day, consumer, identity)
) ENGINE = InnoDB, CHARACTER SET utf8mb4, COLLATE utf8mb4_bin;

-- Everything before next_offset is done. Ids are forgotten after some days, positions never.
CREATE TABLE concordat_inbox_position (
    consumer    varbinary(200) NOT NULL,
    topic       varbinary(249) NOT NULL,
    part        int            NOT NULL,
    next_offset bigint         NOT NULL DEFAULT 0,
    newest_ms   bigint         NOT NULL DEFAULT 0, -- the latest time stamp of a record that was done
    skipped     bigint         NOT NULL DEFAULT 0, -- records that were repeats
    kept_since  date           NOT NULL DEFAULT '1970-01-01', -- ids of earlier days may be forgotten
    updated_at  datetime(6)    NOT NULL,
    PRIMARY KEY (consumer, topic, part)
) ENGINE = InnoDB, CHARACTER SET utf8mb4, COLLATE utf8mb4_bin;

-- The ids that a consumer has processed, each with the place of its record. A repeat at another place adds a row.
CREATE TABLE concordat_inbox_id (
    identity      binary(16) NOT NULL, -- a digest of topic, source and id; or of the place
    record_offset bigint NOT NULL,
    time_ms       bigint NOT NULL,
    part          int NOT NULL,
    day           date NOT NULL, -- of processing, or of the time stamp if that is later
    repeats       bigint NOT NULL DEFAULT 0,
    consumer      varbinary(200) NOT NULL,
    topic         varbinary(249) NOT NULL,
    id_hash       bigint, -- an id stays while a parked record may have it too
    PRIMARY KEY (identity, consumer),
    KEY by_day (day, consumer, topic, part, record_offset)
) ENGINE = InnoDB;

-- The offsets of expired ids, one bit each. A block has 2,048 offsets, and can have several rows.
CREATE TABLE concordat_inbox_offsets (
    consumer  varbinary(200) NOT NULL,
    topic     varbinary(249) NOT NULL,
    part      int NOT NULL,
    block     bigint NOT NULL,
    day       date NOT NULL,
    oldest_ms bigint NOT NULL, -- the time stamps tell a recreated topic apart
    newest_ms bigint NOT NULL,
    is_mixed  boolean NOT NULL, -- the topic was recreated between two of these records
    bits      varbinary(700) NOT NULL, -- ' WORD:BITS' for each word of 64 offsets, with 16 hexadecimal digits
    PRIMARY KEY (consumer, topic, part, block, day)
) ENGINE = InnoDB;

-- How far consumers up to 0.5.0 have come. They did not store which offsets they left out.
CREATE TABLE concordat_inbox_legacy (
    consumer       varbinary(200) NOT NULL,
    topic          varbinary(249) NOT NULL,
    part           int NOT NULL,
    next_offset    bigint NOT NULL DEFAULT 0,
    until_ms       bigint NOT NULL DEFAULT 0, -- none of their records is newer
    noticed        date NOT NULL DEFAULT '1970-01-01', -- later days of concordat_inbox need no lookup
    processed_from bigint, -- an operator's answer for unknown records up to settled_ms
    settled_ms     bigint NOT NULL DEFAULT 0,
    PRIMARY KEY (consumer, topic, part)
) ENGINE = InnoDB;

-- Where a consumer reads. It begins a new run whenever it does not continue from a checkpoint.
CREATE TABLE concordat_inbox_cursor (
    consumer      varbinary(200) NOT NULL,
    topic         varbinary(249) NOT NULL,
    part          int NOT NULL,
    moved_at      datetime(6), -- equals the position's updated_at, until a consumer up to 0.5.0 moves the position
    run           bigint NOT NULL DEFAULT 0,
    previous_run  bigint NOT NULL DEFAULT 0,
    lowest_offset bigint, -- of all runs
    first_offset  bigint,
    next_offset   bigint,
    parked_below  bigint NOT NULL DEFAULT 0, -- no parked record has this offset or a higher one
    retry_from    bigint, -- an operator asks the consumer to go back
    PRIMARY KEY (consumer, topic, part)
) ENGINE = InnoDB;

-- Records whose handler kept failing. They do not count as processed.
CREATE TABLE concordat_inbox_parked (
    consumer      varbinary(200) NOT NULL,
    topic         varbinary(249) NOT NULL,
    part          int NOT NULL,
    record_offset bigint NOT NULL,
    time_ms       bigint NOT NULL,
    id            longblob,
    record_key    longblob,
    payload       longblob,
    reason        longblob NOT NULL, -- UTF-8
    parked_at     datetime(6) NOT NULL,
    is_discarded  boolean NOT NULL DEFAULT false, -- by an operator: it counts as processed when it is read again
    PRIMARY KEY (consumer, topic, part, record_offset, time_ms)
) ENGINE = InnoDB;

-- What an operator must see of a partition. It stands apart from the cursor, whose row a running handler locks.
CREATE TABLE concordat_inbox_state (
    consumer         varbinary(200) NOT NULL,
    topic            varbinary(249) NOT NULL,
    part             int NOT NULL,
    topic_partitions int, -- how many the topic had when a consumer that starts at `latest` first got this one
    error            blob, -- the last one, in UTF-8
    error_at         datetime(6),
    error_offset     bigint,
    error_ms         bigint, -- the record's time stamp, or NULL if no record is to blame
    failing_since    datetime(6), -- NULL once the partition goes on
    lost_offsets     bigint NOT NULL DEFAULT 0, -- that Kafka deleted unread, between the next two
    lost_from        bigint,
    lost_to          bigint,
    PRIMARY KEY (consumer, topic, part)
) ENGINE = InnoDB;

-- The rest of a parked record, with which a consumer can apply it without Kafka.
CREATE TABLE concordat_inbox_retry (
    consumer       varbinary(200) NOT NULL,
    topic          varbinary(249) NOT NULL,
    part           int NOT NULL,
    record_offset  bigint NOT NULL,
    time_ms        bigint NOT NULL,
    is_append_time boolean NOT NULL,
    headers        longblob NOT NULL, -- a JSON array of pairs, with names and values in hexadecimal
    is_requested   boolean NOT NULL DEFAULT false, -- by an operator
    PRIMARY KEY (consumer, topic, part, record_offset, time_ms),
    KEY requested (consumer, topic, part, is_requested, record_offset)
) ENGINE = InnoDB;

-- How long consumers keep ids. Without a number they delete none.
CREATE TABLE concordat_inbox_retention (
    id   int PRIMARY KEY CHECK (id = 1),
    days int CHECK (days BETWEEN 1 AND 36500)
) ENGINE = InnoDB;

-- A service writes once in a transaction. This row is that lock, and outlives XA PREPARE and a restart.
CREATE TABLE concordat_part (
    digest    binary(32)  NOT NULL, -- of xid and participant
    joined_at datetime(6) NOT NULL, -- UTC
    PRIMARY KEY (digest),
    KEY by_age (joined_at)
) ENGINE = InnoDB;

-- The highest token that was seen of each lock. Writes of a holder with an older token fail with SQLSTATE LK409.
CREATE TABLE concordat_fence (
    name  varbinary(128) NOT NULL,
    token bigint         NOT NULL,
    PRIMARY KEY (name)
) ENGINE = InnoDB;

-- The ids of this database. A service inserts the first one. Coordinators name one of them in each call.
CREATE TABLE concordat_identity (
    id char(16) NOT NULL PRIMARY KEY,
    CONSTRAINT concordat_id_has_16_hex_digits CHECK (id REGEXP '^[0-9a-f]{16}$' AND id NOT REGEXP '^(0+|f+)$')
) ENGINE = InnoDB, CHARACTER SET utf8mb4, COLLATE utf8mb4_bin;
