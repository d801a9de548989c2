-- The table concordat_inbox. It has the ids of dead letters, and those that versions up to 0.9.0 have stored. Consumers
-- up to 0.5.0 stored their ids only there, and without offsets, so no migration can move them to concordat_inbox_id.
--
-- A lookup in that table costs an insert. So the first call for a partition stores its day in `noticed`, and later
-- records need no lookup, unless a consumer up to 0.5.0 has read the partition.
-- A new dead letter also gets a row in concordat_inbox_id, by which its copies find it.

-- Returns how far older consumers have come, and locks the position. Of parallel handlers, one moves the position. The
-- others get NULL for it, unless an older consumer may have processed their record.
CREATE PROCEDURE concordat_inbox_read_legacy(the_consumer varbinary(200), the_topic varbinary(249), the_part int, the_offset bigint, the_ms bigint,
                                             OUT legacy_next bigint, OUT legacy_ms bigint, OUT legacy_day date, OUT settled_from bigint,
                                             OUT position_next bigint, OUT position_ms bigint, OUT position_kept date, OUT below bigint)
SQL SECURITY INVOKER
BEGIN
    DECLARE updated, moved datetime(6);
    DECLARE CONTINUE HANDLER FOR NOT FOUND, 1062 BEGIN END;
    -- The insert comes first, because a search for a missing row would lock a gap. It shares the lock of an existing row.
    INSERT INTO concordat_inbox_legacy SET consumer = the_consumer, topic = the_topic, part = the_part;
    SELECT next_offset, until_ms, noticed, IF(the_ms <= settled_ms, processed_from, NULL) INTO legacy_next, legacy_ms, legacy_day, settled_from
      FROM concordat_inbox_legacy WHERE consumer = the_consumer AND topic = the_topic AND part = the_part LOCK IN SHARE MODE;
    IF legacy_ms = 0 OR the_offset < legacy_next OR legacy_next > 0 AND the_ms < UNIX_TIMESTAMP() * 1000 - 86400000
                                                    AND legacy_day >= UTC_DATE() - INTERVAL 1 DAY THEN
        INSERT INTO concordat_inbox_cursor SET consumer = the_consumer, topic = the_topic, part = the_part ON DUPLICATE KEY UPDATE part = part;
        INSERT INTO concordat_inbox_position SET consumer = the_consumer, topic = the_topic, part = the_part, updated_at = UTC_TIMESTAMP(6)
            ON DUPLICATE KEY UPDATE part = part;
    END IF;
    SELECT p.next_offset, GREATEST(newest_ms, TIMESTAMPDIFF(MICROSECOND, '1970-01-01', updated_at) DIV 1000), kept_since, updated_at, moved_at, parked_below
      INTO position_next, position_ms, position_kept, updated, moved, below
      FROM concordat_inbox_cursor c STRAIGHT_JOIN concordat_inbox_position p ON (p.consumer, p.topic, p.part) = (c.consumer, c.topic, c.part)
     WHERE c.consumer = the_consumer AND c.topic = the_topic AND c.part = the_part FOR UPDATE SKIP LOCKED;
    IF NOT updated <=> moved THEN
        UPDATE concordat_inbox_legacy SET next_offset = position_next, until_ms = position_ms, noticed = IF(position_next > 0, UTC_DATE(), noticed),
               processed_from = IF(TIMESTAMPDIFF(MICROSECOND, '1970-01-01', updated) DIV 1000 > settled_ms, NULL, processed_from)
         WHERE consumer = the_consumer AND topic = the_topic AND part = the_part;
        UPDATE concordat_inbox_cursor SET moved_at = updated WHERE consumer = the_consumer AND topic = the_topic AND part = the_part;
        SELECT next_offset, until_ms, noticed, IF(the_ms <= settled_ms, processed_from, NULL) INTO legacy_next, legacy_ms, legacy_day, settled_from
          FROM concordat_inbox_legacy WHERE consumer = the_consumer AND topic = the_topic AND part = the_part LOCK IN SHARE MODE;
    END IF;
    IF position_next IS NOT NULL AND legacy_day = DATE '1970-01-01' THEN -- the hour is for replicas that still call an earlier revision
        UPDATE concordat_inbox_legacy SET noticed = DATE(UTC_TIMESTAMP() + INTERVAL 1 HOUR)
         WHERE consumer = the_consumer AND topic = the_topic AND part = the_part;
    END IF;
END;

-- Looks for an id in these days of concordat_inbox. It tries to insert the row, because a search would lock a gap.
CREATE PROCEDURE concordat_inbox_had(the_consumer varbinary(200), the_identity binary(16), first_day date, last_day date, except_day date,
                                     OUT is_there boolean) SQL SECURITY INVOKER
BEGIN
    DECLARE CONTINUE HANDLER FOR 1062 SET is_there = TRUE;
    SET is_there = FALSE;
    WHILE last_day >= first_day AND NOT is_there DO
        IF NOT last_day <=> except_day THEN
            INSERT INTO concordat_inbox SET day = last_day, consumer = the_consumer, identity = the_identity, message_id = '';
            DELETE FROM concordat_inbox WHERE day = last_day AND consumer = the_consumer AND identity = the_identity AND NOT is_there;
        END IF;
        SET last_day = last_day - INTERVAL 1 DAY;
    END WHILE;
END;

-- Whether an older consumer may have applied a copy of the record from a retry topic. It stored the id under that topic.
CREATE PROCEDURE concordat_inbox_may_have_retried(the_consumer varbinary(200), the_topic varbinary(249), the_id mediumblob, the_source mediumblob,
                                                  first_day date, OUT may_have boolean) SQL SECURITY INVOKER
BEGIN
    DECLARE other varbinary(249);
    DECLARE the_identity binary(16);
    -- Only names that begin with the topic's. Handlers would deadlock if they also locked the positions before their own.
    DECLARE topics CURSOR FOR SELECT DISTINCT topic FROM concordat_inbox_position FORCE INDEX (PRIMARY)
                               WHERE consumer = the_consumer AND topic > the_topic AND topic < CONCAT(the_topic, x'ff') LOCK IN SHARE MODE;
    DECLARE EXIT HANDLER FOR NOT FOUND BEGIN END;
    SET may_have = FALSE;
    OPEN topics;
    WHILE NOT may_have DO
        FETCH topics INTO other;
        CALL concordat_inbox_is_retry(other, the_topic, may_have);
        IF may_have AND LENGTH(the_id) > 0 THEN
            CALL concordat_inbox_identity(other, 0, 0, 0, the_id, the_source, the_identity);
            CALL concordat_inbox_had(the_consumer, the_identity, first_day, UTC_DATE(), NULL, may_have);
        END IF;
    END WHILE;
END;

-- Deletes the rows of concordat_inbox before `first_kept`. Ids without a day stay. First each position learns of it in a
-- transaction of its own, so that a slow handler delays no other consumer.
CREATE PROCEDURE concordat_inbox_forget_days(first_kept date, OUT forgotten bigint) SQL SECURITY INVOKER
BEGIN
    DECLARE the_consumer, the_topic varbinary(249);
    DECLARE the_part, deleted int;
    DECLARE positions CURSOR FOR SELECT consumer, topic, part FROM concordat_inbox_position WHERE kept_since < first_kept;
    SET forgotten = 0;
    SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
    BEGIN
        DECLARE CONTINUE HANDLER FOR NOT FOUND SET the_part = NULL;
        DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; RESIGNAL; END;
        START TRANSACTION;
        OPEN positions;
        REPEAT
            FETCH positions INTO the_consumer, the_topic, the_part;
            UPDATE concordat_inbox_position SET kept_since = GREATEST(kept_since, first_kept) WHERE consumer = the_consumer AND topic = the_topic AND part = the_part;
            COMMIT AND CHAIN NO RELEASE;
        UNTIL the_part IS NULL END REPEAT;
        REPEAT
            DELETE FROM concordat_inbox WHERE day > DATE '1970-01-01' AND day < first_kept ORDER BY day LIMIT 1000;
            SET deleted = ROW_COUNT();
            SET forgotten = forgotten + deleted;
            COMMIT AND CHAIN NO RELEASE;
        UNTIL deleted < 1000 END REPEAT;
        COMMIT AND NO CHAIN NO RELEASE;
    END;
END;
