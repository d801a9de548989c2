-- What an operator must see of a partition. It stands apart from the cursor, whose row a running handler locks.
CREATE TABLE IF NOT EXISTS concordat_inbox_state (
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
-- statement-breakpoint

-- The rest of a parked record, with which a consumer can apply it without Kafka.
CREATE TABLE IF NOT EXISTS concordat_inbox_retry (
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
-- statement-breakpoint

-- How long consumers keep ids. Without a number they delete none.
CREATE TABLE IF NOT EXISTS concordat_inbox_retention (
    id   int PRIMARY KEY CHECK (id = 1),
    days int CHECK (days BETWEEN 1 AND 36500)
) ENGINE = InnoDB;
