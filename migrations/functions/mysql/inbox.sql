-- The inbox: a consumer acts on each record of Kafka once. docs/internals/inbox.md explains the tables.
--
--   the record                                           concordat_receive()
--   has a stored id                                      1: a repeat
--   has the offset and time of an expired id             1: a repeat
--   may have been processed, but no table can prove it   2: unknown, until an operator settles it
--   any other                                            0: new. Act on it in this transaction
--
-- All reads take locks, because a plain read would fix the snapshot of the effect.

-- The first call in the transaction of the effect. docs/guides/events.md has the arguments; those after `the_ms` may be
-- NULL. `legacy_id` and `legacy_source` are what a library up to 0.5.0 made of bytes that are not text.
-- A dead letter has a `legacy_id` and no `the_id`.
CREATE PROCEDURE concordat_receive(the_consumer varbinary(200), the_topic varbinary(249), the_part int, the_offset bigint, the_ms bigint,
                                   the_id mediumblob, the_source mediumblob, created_ms bigint, keep_days int,
                                   origin_topic varbinary(249), origin_part int, origin_offset bigint, origin_ms bigint,
                                   legacy_id mediumblob, legacy_source mediumblob) SQL SECURITY INVOKER
BEGIN
    DECLARE the_identity binary(16);
    DECLARE is_seen boolean DEFAULT FALSE;
    DECLARE written, legacy_day date;
    -- The usual record is young, has an id, and is the next of a partition that no older consumer reads.
    IF the_ms BETWEEN UNIX_TIMESTAMP() * 1000 - 3600000 AND UNIX_TIMESTAMP() * 1000 + 3600000 AND LENGTH(the_id) > 0
       AND COALESCE(created_ms, origin_topic, legacy_id, legacy_source) IS NULL THEN
        BEGIN -- a search for a missing row would lock a gap, so an insert asks whether the partition is known
            DECLARE EXIT HANDLER FOR NOT FOUND BEGIN END;
            BEGIN
                DECLARE EXIT HANDLER FOR 1062
                    SELECT UNHEX(LEFT(SHA2(CONCAT(LENGTH(the_topic), ' ', COALESCE(LENGTH(the_source), 0), ' ', the_topic,
                                                  COALESCE(the_source, ''), the_id), 256), 32)),
                           (SELECT CASE WHEN l.next_offset = 0 THEN noticed
                                        WHEN noticed < UTC_DATE() - INTERVAL COALESCE(keep_days, 8) DAY THEN UTC_DATE() + INTERVAL 1 DAY END
                              FROM concordat_inbox_legacy l WHERE l.consumer = the_consumer AND l.topic = the_topic AND l.part = the_part
                              LOCK IN SHARE MODE) INTO the_identity, legacy_day
                      FROM concordat_inbox_cursor c STRAIGHT_JOIN concordat_inbox_position p ON (p.consumer, p.topic, p.part) = (c.consumer, c.topic, c.part)
                     WHERE c.consumer = the_consumer AND c.topic = the_topic AND c.part = the_part AND moved_at = updated_at
                       AND the_offset >= GREATEST(p.next_offset, parked_below) FOR UPDATE SKIP LOCKED;
                INSERT INTO concordat_inbox_legacy SET consumer = the_consumer, topic = the_topic, part = the_part;
            END;
        END;
    END IF;
    IF legacy_day IS NULL OR legacy_day = DATE '1970-01-01' THEN
        CALL concordat_inbox_receive_any(the_consumer, the_topic, the_part, the_offset, the_ms, the_id, the_source, created_ms, keep_days,
                                         origin_topic, origin_part, origin_offset, origin_ms, legacy_id, legacy_source);
    ELSE
        SET written = DATE '1970-01-01' + INTERVAL the_ms DIV 86400000 DAY;
        CALL concordat_inbox_enter(the_consumer, the_topic, the_part, the_offset, the_ms, the_identity, CRC32(the_id), is_seen);
        IF is_seen THEN
            CALL concordat_inbox_check_dead_letter(the_consumer, the_identity, CRC32(the_id), written, is_seen);
        ELSEIF written <= legacy_day THEN
            CALL concordat_inbox_had(the_consumer, the_identity, written, written, NULL, is_seen);
        END IF;
        UPDATE concordat_inbox_cursor c STRAIGHT_JOIN concordat_inbox_position p ON (p.consumer, p.topic, p.part) = (c.consumer, c.topic, c.part)
           SET p.next_offset = the_offset + 1, newest_ms = GREATEST(newest_ms, the_ms), skipped = skipped + is_seen,
               updated_at = UTC_TIMESTAMP(6), moved_at = UTC_TIMESTAMP(6)
         WHERE c.consumer = the_consumer AND c.topic = the_topic AND c.part = the_part;
        SELECT is_seen + 0 AS verdict;
    END IF;
END;

CREATE PROCEDURE concordat_inbox_receive_any(the_consumer varbinary(200), the_topic varbinary(249), the_part int, the_offset bigint, the_ms bigint,
                                   the_id mediumblob, the_source mediumblob, created_ms bigint, keep_days int,
                                   origin_topic varbinary(249), origin_part int, origin_offset bigint, origin_ms bigint,
                                   legacy_id mediumblob, legacy_source mediumblob) SQL SECURITY INVOKER
receive: BEGIN
    DECLARE written date DEFAULT DATE '1970-01-01' + INTERVAL LEAST(GREATEST(COALESCE(created_ms, the_ms), 0) DIV 86400000, 2932896) DAY;
    DECLARE first_kept date DEFAULT UTC_DATE() - INTERVAL COALESCE(keep_days, 8) DAY;
    DECLARE moment datetime(6) DEFAULT UTC_TIMESTAMP(6);
    DECLARE the_identity, old_identity binary(16);
    DECLARE legacy_next, legacy_ms, position_next, position_ms, settled_from, below bigint;
    DECLARE legacy_day, position_kept date;
    DECLARE is_lossy, is_old, is_legacy, is_seen, has_old_row, is_doubtful, is_retry, was_discarded boolean DEFAULT FALSE;
    DECLARE the_bit int DEFAULT 0;
    CALL concordat_inbox_identity(the_topic, the_part, the_offset, the_ms, COALESCE(legacy_id, the_id), COALESCE(legacy_source, the_source), old_identity);
    SET the_identity = old_identity;
    IF origin_topic <> the_topic THEN
        CALL concordat_inbox_is_retry(the_topic, origin_topic, is_retry);
        SET origin_topic = IF(is_retry, origin_topic, NULL);
    END IF;
    IF COALESCE(origin_topic, legacy_id, legacy_source) IS NOT NULL AND LENGTH(the_id) > 0 THEN
        CALL concordat_inbox_identity(COALESCE(origin_topic, the_topic), 0, 0, 0, the_id, the_source, the_identity);
        -- A library has replaced bytes by U+FFFD, so different ids have the same old row.
        SET is_lossy = LOCATE(x'efbfbd', CONCAT(COALESCE(legacy_id, x''), COALESCE(legacy_source, x''))) > 0;
    ELSEIF legacy_id IS NOT NULL THEN -- a dead letter
        CALL concordat_inbox_identity(the_topic, the_part, the_offset, the_ms, NULL, NULL, the_identity);
    END IF;
    IF origin_topic IS NULL OR origin_part IS NULL OR origin_offset IS NULL OR origin_ms IS NULL THEN
        SET origin_topic = the_topic, origin_part = the_part, origin_offset = the_offset, origin_ms = the_ms;
    ELSEIF COALESCE(LENGTH(the_id), 0) = 0 THEN
        CALL concordat_inbox_identity(origin_topic, origin_part, origin_offset, origin_ms, NULL, NULL, the_identity);
    END IF;
    CALL concordat_inbox_read_legacy(the_consumer, the_topic, the_part, the_offset, the_ms,
                                     legacy_next, legacy_ms, legacy_day, settled_from, position_next, position_ms, position_kept, below);
    IF the_offset < below THEN
        SELECT COUNT(*) INTO was_discarded FROM concordat_inbox_parked WHERE consumer = the_consumer AND topic = the_topic AND part = the_part
           AND record_offset = the_offset AND time_ms = the_ms AND is_discarded FOR UPDATE;
    END IF;
    -- No id expires within a day of its time stamp.
    SET is_old = origin_ms < UNIX_TIMESTAMP() * 1000 - 3600000, is_legacy = the_offset < legacy_next AND the_ms <= legacy_ms;
    IF is_old THEN
        CALL concordat_inbox_read_bit(the_consumer, origin_topic, origin_part, origin_offset, origin_ms, the_bit);
    END IF;
    -- If another record had this offset and this one is older than the position, the topic can be a copy with other offsets.
    IF the_bit = 2 OR the_bit < 3 AND is_legacy OR the_bit = 1 AND COALESCE(the_offset < position_next AND the_ms <= position_ms, TRUE) THEN
        CALL concordat_inbox_had(the_consumer, old_identity, written, written, NULL, has_old_row);
        SET is_doubtful = IF(has_old_row, is_lossy, the_bit = 2 OR written > DATE '1970-01-01' AND (written < first_kept OR written < position_kept));
        IF NOT is_legacy AND NOT has_old_row AND is_doubtful IS NOT TRUE THEN
            CALL concordat_inbox_has_expired_since(the_consumer, origin_topic, origin_part, origin_ms, is_doubtful);
        END IF;
        IF is_legacy AND NOT has_old_row AND is_doubtful IS NOT TRUE THEN
            CALL concordat_inbox_may_have_retried(the_consumer, the_topic, COALESCE(legacy_id, the_id), COALESCE(legacy_source, the_source),
                                                  GREATEST(written, first_kept), is_doubtful);
        END IF;
        IF is_doubtful AND NOT was_discarded THEN
            IF settled_from IS NOT NULL THEN
                SET the_bit = IF(the_offset >= settled_from, 3, 0);
                IF the_offset < below THEN -- a settlement does not cover a parked record
                    SELECT IF(COUNT(*), 0, the_bit) INTO the_bit FROM concordat_inbox_parked WHERE consumer = the_consumer AND topic = the_topic
                       AND part = the_part AND record_offset = the_offset AND time_ms = the_ms AND NOT is_discarded FOR UPDATE;
                END IF;
            ELSEIF NOT EXISTS (SELECT 1 FROM concordat_inbox_id WHERE identity = the_identity AND consumer = the_consumer LOCK IN SHARE MODE) THEN
                SELECT 2 AS verdict;
                LEAVE receive;
            END IF;
        END IF;
    END IF;
    IF the_offset < below THEN
        DELETE FROM concordat_inbox_parked WHERE consumer = the_consumer AND topic = the_topic AND part = the_part
           AND record_offset = the_offset AND time_ms = the_ms;
    END IF;
    SET is_lossy = is_lossy OR is_retry AND NOT is_legacy; -- several topics can share one for retries
    IF the_bit < 3 THEN
        CALL concordat_inbox_enter(the_consumer, origin_topic, origin_part, origin_offset, origin_ms, the_identity, CRC32(the_id), is_seen);
        IF is_seen AND LENGTH(the_id) > 0 THEN
            CALL concordat_inbox_check_dead_letter(the_consumer, the_identity, CRC32(the_id), written, is_seen);
        ELSEIF is_old AND NOT is_seen THEN -- maintenance may have replaced the id since the first look
            CALL concordat_inbox_read_bit(the_consumer, origin_topic, origin_part, origin_offset, origin_ms, the_bit);
        END IF;
        IF COALESCE(LENGTH(the_id), 0) = 0 AND legacy_id IS NOT NULL THEN
            BEGIN
                DECLARE CONTINUE HANDLER FOR 1062 SET is_seen = TRUE; -- INSERT IGNORE would hide other errors too
                INSERT INTO concordat_inbox SET day = written, consumer = the_consumer, identity = old_identity, message_id = LEFT(legacy_id, 200);
            END;
            CALL concordat_inbox_enter(the_consumer, the_topic, the_part, the_offset, the_ms, old_identity, NULL, has_old_row);
        -- Only records up to the day `noticed` can have an old row. Rows without a day count for as long as any id.
        ELSEIF NOT is_seen AND NOT is_lossy AND (legacy_next > 0 OR legacy_day = DATE '1970-01-01'
                                                 OR legacy_day >= IF(written = DATE '1970-01-01' AND NOT is_old, first_kept, written)) THEN
            CALL concordat_inbox_had(the_consumer, old_identity, written, written, NULL, is_seen);
        END IF;
        IF legacy_next > 0 AND legacy_day >= first_kept AND NOT is_seen AND NOT is_lossy THEN
            CALL concordat_inbox_had(the_consumer, old_identity, first_kept, legacy_day, written, is_seen);
        END IF;
    END IF;
    SET is_seen = is_seen OR the_bit = 3 OR was_discarded;
    IF position_next IS NOT NULL THEN -- a newer record at an old offset belongs to a recreated topic
        UPDATE concordat_inbox_position SET next_offset = IF(the_ms > position_ms, the_offset + 1, GREATEST(next_offset, the_offset + 1)),
               newest_ms = GREATEST(newest_ms, the_ms), skipped = skipped + is_seen, updated_at = moment WHERE consumer = the_consumer AND topic = the_topic AND part = the_part;
        UPDATE concordat_inbox_cursor SET moved_at = moment WHERE consumer = the_consumer AND topic = the_topic AND part = the_part;
    END IF;
    SELECT is_seen + 0 AS verdict;
END;

-- Only a retry has the effect of its original. A dead letter has another, and other topics may just carry the headers on.
CREATE PROCEDURE concordat_inbox_is_retry(the_topic varbinary(249), original varbinary(249), OUT is_retry boolean) SQL SECURITY INVOKER
BEGIN
    DECLARE added varchar(249) CHARSET latin1 DEFAULT REPLACE(the_topic, original, '');
    SET is_retry = (CONVERT(the_topic USING latin1) REGEXP 'retry' OR added REGEXP '^[._-][0-9]+$') AND added NOT REGEXP 'dl[tq]|dead';
END;

-- Lengths keep the parts apart.
CREATE PROCEDURE concordat_inbox_identity(the_topic varbinary(249), the_part int, the_offset bigint, the_ms bigint, the_id mediumblob,
                                          the_source mediumblob, OUT the_identity binary(16)) SQL SECURITY INVOKER
BEGIN
    SET the_identity = UNHEX(LEFT(SHA2(IF(LENGTH(the_id) > 0,
        CONCAT(LENGTH(the_topic), ' ', COALESCE(LENGTH(the_source), 0), ' ', the_topic, COALESCE(the_source, ''), the_id),
        CONCAT(the_topic, ' ', the_part, '/', the_offset, '/', the_ms)), 256), 32));
END;

-- Stores the id. It waits for a transaction that has stored the same id.
CREATE PROCEDURE concordat_inbox_enter(the_consumer varbinary(200), the_topic varbinary(249), the_part int, the_offset bigint, the_ms bigint,
                                       the_identity binary(16), the_hash bigint, OUT is_seen boolean) SQL SECURITY INVOKER
BEGIN
    DECLARE the_day date DEFAULT IF(the_ms > 0, GREATEST(UTC_DATE(), DATE '1970-01-01' + INTERVAL LEAST(the_ms DIV 86400000, 2932000) DAY),
                                    DATE '9999-01-01'); -- without a time stamp, an offset proves nothing
    INSERT INTO concordat_inbox_id SET identity = the_identity, consumer = the_consumer, topic = the_topic, part = the_part,
        record_offset = the_offset, time_ms = the_ms, day = the_day, id_hash = the_hash ON DUPLICATE KEY UPDATE repeats = repeats + 1;
    SET is_seen = ROW_COUNT() = 2;
    IF is_seen THEN -- if the repeat has another place, its id stays until that place has its bit
        UPDATE concordat_inbox_id SET day = GREATEST(day, the_day + INTERVAL 1 DAY), repeats = repeats + 1
         WHERE identity = the_identity AND consumer = the_consumer
           AND (topic, part, record_offset, time_ms) <> (the_topic, the_part, the_offset, the_ms);
        IF ROW_COUNT() > 0 THEN
            CALL concordat_inbox_identity(the_topic, the_part, the_offset, the_ms, NULL, NULL, the_identity);
            INSERT INTO concordat_inbox_id SET identity = the_identity, consumer = the_consumer, topic = the_topic, part = the_part,
                record_offset = the_offset, time_ms = the_ms, day = the_day ON DUPLICATE KEY UPDATE repeats = repeats + 1;
        END IF;
    END IF;
END;

-- An id without a hash is that of a dead letter. It counts only until an operator deletes its row of concordat_inbox.
CREATE PROCEDURE concordat_inbox_check_dead_letter(the_consumer varbinary(200), the_identity binary(16), the_hash bigint, written date,
                                                   OUT is_seen boolean) SQL SECURITY INVOKER
BEGIN
    SELECT id_hash IS NOT NULL INTO is_seen FROM concordat_inbox_id WHERE identity = the_identity AND consumer = the_consumer FOR UPDATE;
    IF NOT is_seen THEN
        CALL concordat_inbox_had(the_consumer, the_identity, written, written, NULL, is_seen);
        UPDATE concordat_inbox_id SET id_hash = the_hash WHERE identity = the_identity AND consumer = the_consumer AND NOT is_seen;
    END IF;
END;

-- Whether an id has expired whose record is at least as new as this one. Only the partition's last block is read.
CREATE PROCEDURE concordat_inbox_has_expired_since(the_consumer varbinary(200), the_topic varbinary(249), the_part int, the_ms bigint,
                                                   OUT has_expired boolean) SQL SECURITY INVOKER
BEGIN
    DECLARE EXIT HANDLER FOR NOT FOUND SET has_expired = FALSE;
    SELECT newest_ms >= the_ms INTO has_expired FROM concordat_inbox_offsets
     WHERE consumer = the_consumer AND topic = the_topic AND part = the_part ORDER BY block DESC, day DESC LIMIT 1 LOCK IN SHARE MODE;
END;

-- Whose expired id had this offset. 0: nobody's, 1: another record's, 2: perhaps this record's, 3: this record's.
CREATE PROCEDURE concordat_inbox_read_bit(the_consumer varbinary(200), the_topic varbinary(249), the_part int, the_offset bigint, the_ms bigint,
                                          OUT the_bit int) SQL SECURITY INVOKER
BEGIN
    DECLARE word varbinary(4) DEFAULT CONCAT(' ', (the_offset >> 6) & 31, ':');
    SELECT COALESCE(MAX(IF(the_ms BETWEEN oldest_ms AND newest_ms, 3 - is_mixed, 1)), 0) INTO the_bit FROM concordat_inbox_offsets
     WHERE consumer = the_consumer AND topic = the_topic AND part = the_part AND block = the_offset >> 11
       AND IF(LOCATE(word, bits) > 0, (CAST(CONV(LEFT(SUBSTRING_INDEX(bits, word, -1), 16), 16, 10) AS UNSIGNED) >> (the_offset & 63)) & 1, 0)
      LOCK IN SHARE MODE;
END;
