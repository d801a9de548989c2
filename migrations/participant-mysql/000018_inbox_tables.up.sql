-- The ids that a consumer has processed, each with the place of its record. A repeat at another place adds a row.
CREATE TABLE IF NOT EXISTS concordat_inbox_id (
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
-- statement-breakpoint

-- The offsets of expired ids, one bit each. A block has 2,048 offsets, and can have several rows.
CREATE TABLE IF NOT EXISTS concordat_inbox_offsets (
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
-- statement-breakpoint

-- How far consumers up to 0.5.0 have come. They did not store which offsets they left out.
CREATE TABLE IF NOT EXISTS concordat_inbox_legacy (
    consumer       varbinary(200) NOT NULL,
    topic          varbinary(249) NOT NULL,
    part           int NOT NULL,
    next_offset    bigint NOT NULL DEFAULT 0,
    until_ms       bigint NOT NULL DEFAULT 0, -- none of their records is newer
    noticed        date NOT NULL DEFAULT '1970-01-01',
    processed_from bigint, -- an operator's answer for unknown records up to settled_ms
    settled_ms     bigint NOT NULL DEFAULT 0,
    PRIMARY KEY (consumer, topic, part)
) ENGINE = InnoDB;
-- statement-breakpoint

-- Where a consumer reads. It begins a new run whenever it does not continue from a checkpoint.
CREATE TABLE IF NOT EXISTS concordat_inbox_cursor (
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
-- statement-breakpoint

-- Records whose handler kept failing. They do not count as processed.
CREATE TABLE IF NOT EXISTS concordat_inbox_parked (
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
