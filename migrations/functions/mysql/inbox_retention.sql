-- How ids expire. Consumers call concordat_inbox_trim() if the database has a retention. Otherwise a daily job calls
-- concordat_inbox_maintain().
--
-- `repeats >= 0` always holds. With stale statistics, MySQL would scan all rows if the index had every column of a query.

-- One short step of expiry, with a service's privileges. Returns 0 if nothing is left to do, or another caller is at it.
-- It commits nothing, so that a mistaken call cannot end its caller's transaction.
CREATE PROCEDURE concordat_inbox_trim() SQL SECURITY INVOKER
BEGIN
    DECLARE waits int DEFAULT @@innodb_lock_wait_timeout;
    DECLARE first_kept date;
    DECLARE has_more boolean DEFAULT FALSE;
    DECLARE CONTINUE HANDLER FOR NOT FOUND BEGIN END;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN SET innodb_lock_wait_timeout = waits; RESIGNAL; END;
    SELECT UTC_DATE() - INTERVAL days DAY INTO first_kept FROM concordat_inbox_retention WHERE id = 1 FOR UPDATE SKIP LOCKED;
    IF first_kept IS NOT NULL THEN
        SET innodb_lock_wait_timeout = 1;
        CALL concordat_inbox_trim_ids(first_kept, has_more);
        IF NOT has_more THEN
            CALL concordat_inbox_trim_days(first_kept, has_more);
        END IF;
        SET innodb_lock_wait_timeout = waits;
    END IF;
    SELECT has_more + 0 AS answer;
END;

-- Replaces the oldest block of ids by its bits. An id stays while a parked record may have it too.
CREATE PROCEDURE concordat_inbox_trim_ids(first_kept date, OUT has_more boolean) SQL SECURITY INVOKER
BEGIN
    DECLARE the_day date;
    DECLARE the_consumer, the_topic varbinary(249);
    DECLARE the_part, low, has_undated bigint;
    CALL concordat_inbox_store_bits(first_kept, the_day, the_consumer, the_topic, the_part, low);
    SET has_more = the_day IS NOT NULL;
    IF has_more THEN
        UPDATE concordat_inbox_id FORCE INDEX (by_day) SET day = UTC_DATE()
         WHERE day = the_day AND consumer = the_consumer AND topic = the_topic AND part = the_part AND record_offset BETWEEN low AND low + 2047
           AND id_hash IN (SELECT CRC32(id) FROM concordat_inbox_parked WHERE consumer = the_consumer AND NOT is_discarded);
        -- Rows of concordat_inbox without a day have the first one of 1970. They go with their ids.
        SELECT EXISTS (SELECT 1 FROM concordat_inbox WHERE day = DATE '1970-01-01' AND consumer = the_consumer) INTO has_undated;
        DELETE o FROM concordat_inbox_id i FORCE INDEX (by_day)
          STRAIGHT_JOIN concordat_inbox o ON o.day = DATE '1970-01-01' AND o.consumer = i.consumer AND o.identity = i.identity
         WHERE has_undated AND i.day = the_day AND i.consumer = the_consumer AND i.topic = the_topic AND i.part = the_part
           AND i.record_offset BETWEEN low AND low + 2047 AND i.repeats >= 0;
        DELETE i FROM concordat_inbox_id i FORCE INDEX (by_day)
         WHERE day = the_day AND consumer = the_consumer AND topic = the_topic AND part = the_part AND record_offset BETWEEN low AND low + 2047
           AND repeats >= 0;
    END IF;
END;

-- Deletes old rows of concordat_inbox. First each position must learn of it. A step locks only one of them, so that a
-- slow handler delays no other partition.
CREATE PROCEDURE concordat_inbox_trim_days(first_kept date, OUT has_more boolean) SQL SECURITY INVOKER
BEGIN
    DECLARE the_consumer, the_topic varbinary(249);
    DECLARE the_part int;
    DECLARE CONTINUE HANDLER FOR NOT FOUND BEGIN END;
    SELECT EXISTS (SELECT 1 FROM concordat_inbox WHERE day > DATE '1970-01-01' AND day < first_kept) INTO has_more;
    SELECT consumer, topic, part INTO the_consumer, the_topic, the_part FROM concordat_inbox_position WHERE has_more AND kept_since < first_kept LIMIT 1;
    IF the_part IS NOT NULL THEN
        UPDATE concordat_inbox_position SET kept_since = GREATEST(kept_since, first_kept) WHERE consumer = the_consumer AND topic = the_topic AND part = the_part;
    ELSEIF has_more THEN
        DELETE FROM concordat_inbox WHERE day > DATE '1970-01-01' AND day < first_kept ORDER BY day LIMIT 2048;
    END IF;
END;

-- Stores the bits of the oldest block of ids before `first_kept`, and names that block. Without one, `the_day` is NULL.
CREATE PROCEDURE concordat_inbox_store_bits(first_kept date, OUT the_day date, OUT the_consumer varbinary(249), OUT the_topic varbinary(249),
                                            OUT the_part bigint, OUT low bigint) SQL SECURITY INVOKER
BEGIN
    DECLARE free_day date;
    DECLARE EXIT HANDLER FOR NOT FOUND SET the_day = NULL;
    SELECT day, consumer, topic, part, record_offset - CAST(record_offset & 2047 AS SIGNED) INTO the_day, the_consumer, the_topic, the_part, low
      FROM concordat_inbox_id FORCE INDEX (by_day) WHERE day < first_kept AND repeats >= 0
     ORDER BY day, consumer, topic, part, record_offset LIMIT 1;
    -- The block has bits of this day already after an interrupted call, or after a call under a wrong clock.
    SELECT IF(MAX(day = the_day), MIN(day) - INTERVAL 1 DAY, the_day) INTO free_day FROM concordat_inbox_offsets
     WHERE consumer = the_consumer AND topic = the_topic AND part = the_part AND block = low >> 11;
    INSERT INTO concordat_inbox_offsets (consumer, topic, part, block, day, oldest_ms, newest_ms, is_mixed, bits)
    SELECT * FROM (
        SELECT the_consumer, the_topic, the_part, low >> 11, free_day, MIN(oldest), MAX(newest), MAX(mixed),
               GROUP_CONCAT(' ', word, ':', LPAD(HEX(ones), 16, '0') SEPARATOR '') AS words
          FROM (SELECT (record_offset >> 6) & 31 AS word, BIT_OR(1 << (record_offset & 63)) AS ones, MIN(time_ms) AS oldest,
                       MAX(time_ms) AS newest, COUNT(DISTINCT record_offset) < COUNT(DISTINCT record_offset, time_ms) AS mixed
                  FROM concordat_inbox_id FORCE INDEX (by_day)
                 WHERE day = the_day AND consumer = the_consumer AND topic = the_topic AND part = the_part
                   AND record_offset BETWEEN low AND low + 2047 GROUP BY word) w) b
     WHERE words IS NOT NULL
        ON DUPLICATE KEY UPDATE day = free_day; -- a concurrent call has stored these bits
END;

-- Replaces ids that are older than `keep_days` (NULL: 8) by their bits, the oldest first. Returns the number of ids that
-- have expired. It commits after each block, so it fails inside a transaction. READ COMMITTED keeps it from locking
-- gaps, which would stop consumers.
CREATE PROCEDURE concordat_inbox_maintain(keep_days int) SQL SECURITY INVOKER
BEGIN
    DECLARE first_kept date DEFAULT UTC_DATE() - INTERVAL GREATEST(COALESCE(keep_days, 8), 1) DAY;
    DECLARE the_day date;
    DECLARE the_consumer, the_topic varbinary(249);
    DECLARE the_part, low, expired, forgotten bigint DEFAULT 0;
    CALL concordat_inbox_forget_days(first_kept, forgotten);
    SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
    UPDATE concordat_inbox_id SET day = UTC_DATE()
     WHERE day < first_kept AND id_hash IN (SELECT CRC32(id) FROM concordat_inbox_parked WHERE NOT is_discarded);
    COMMIT AND NO CHAIN NO RELEASE;
    blocks: LOOP
        SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
        BEGIN
            DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; RESIGNAL; END;
            START TRANSACTION;
            CALL concordat_inbox_store_bits(first_kept, the_day, the_consumer, the_topic, the_part, low);
            COMMIT AND CHAIN NO RELEASE; -- so that no consumer waits for the bits while the deletion waits for a consumer
            DELETE i FROM concordat_inbox_id i FORCE INDEX (by_day)
             WHERE day = the_day AND consumer = the_consumer AND topic = the_topic AND part = the_part
               AND record_offset BETWEEN low AND low + 2047 AND repeats >= 0;
            SET expired = expired + ROW_COUNT();
            COMMIT AND NO CHAIN NO RELEASE;
        END;
        IF the_day IS NULL THEN
            LEAVE blocks;
        END IF;
    END LOOP;
    SELECT GREATEST(expired, forgotten) AS forgotten; -- earlier versions have stored an id in both tables
END;
