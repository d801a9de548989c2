-- The inbox: a consumer acts on each record of Kafka once. Ids are forgotten after some days, positions never.
--
--   the record                                        concordat_seen()
--   has a stored id                                   seen
--   is behind the position, and its day is forgotten  seen
--   any other                                         stores id and position; not seen

-- The first call in the transaction of the effects. Returns 1 if the consumer has acted on the record before, otherwise
-- 0. `time_ms` is the record's time stamp. The other arguments after it may be NULL: `the_id` is the header `id` or
-- `ce_id`, `the_source` the header `ce_source`, `created_ms` the header `outbox-created-at` (0 where the topic has
-- LogAppendTime), and `keep_days` is 8 by default.
CREATE PROCEDURE concordat_seen(the_consumer varbinary(200), the_topic varbinary(249), the_part int, the_offset bigint, time_ms bigint,
                                  the_id mediumblob, the_source mediumblob, created_ms bigint, keep_days int) SQL SECURITY INVOKER
BEGIN
    DECLARE written date DEFAULT DATE '1970-01-01' + INTERVAL LEAST(GREATEST(COALESCE(created_ms, time_ms), 0) DIV 86400000, 2932896) DAY;
    DECLARE place blob DEFAULT CONCAT(LEFT(the_topic, 160), '/', the_part, '/', the_offset);
    DECLARE parts longblob DEFAULT IF(LENGTH(the_id) > 0, -- the lengths keep the parts apart
        CONCAT(LENGTH(the_topic), ' ', COALESCE(LENGTH(the_source), 0), ' ', the_topic, COALESCE(the_source, ''), the_id),
        CONCAT(the_topic, ' ', the_part, '/', the_offset, '/', time_ms));
    DECLARE is_seen, is_newer boolean;
    DECLARE CONTINUE HANDLER FOR 1062 SET is_seen = TRUE; -- INSERT IGNORE would hide other errors too
    INSERT INTO concordat_inbox_position SET consumer = the_consumer, topic = the_topic, part = the_part, updated_at = UTC_TIMESTAMP(6)
        ON DUPLICATE KEY UPDATE part = part;
    SELECT time_ms > GREATEST(newest_ms, TIMESTAMPDIFF(MICROSECOND, '1970-01-01', updated_at) DIV 1000),
           the_offset < next_offset AND written > DATE '1970-01-01'
               AND (written < kept_since OR written < UTC_DATE() - INTERVAL COALESCE(keep_days, 8) DAY)
      INTO is_newer, is_seen
      FROM concordat_inbox_position WHERE consumer = the_consumer AND topic = the_topic AND part = the_part FOR UPDATE;
    SET is_seen = is_seen AND NOT is_newer; -- a newer record at an old offset belongs to a new topic with the same name
    IF NOT is_seen THEN
        INSERT INTO concordat_inbox SET day = written, consumer = the_consumer, identity = UNHEX(LEFT(SHA2(parts, 256), 32)),
            message_id = IF(LENGTH(the_id) > 0, LEFT(the_id, 200), place);
    END IF;
    UPDATE concordat_inbox_position SET next_offset = IF(is_newer, the_offset + 1, GREATEST(next_offset, the_offset + 1)),
           newest_ms = GREATEST(newest_ms, time_ms), skipped = skipped + is_seen, updated_at = UTC_TIMESTAMP(6)
     WHERE consumer = the_consumer AND topic = the_topic AND part = the_part;
    SELECT is_seen + 0 AS seen;
END;

-- Forgets the ids that are older than `keep_days` (NULL: 8), and returns their number. Ids without a day stay. It
-- commits after every 1000 rows, so it fails inside a transaction. READ COMMITTED keeps it from locking gaps, which
-- would stop consumers.
CREATE PROCEDURE concordat_inbox_maintain(keep_days int) SQL SECURITY INVOKER
BEGIN
    DECLARE first_kept date DEFAULT UTC_DATE() - INTERVAL COALESCE(keep_days, 8) DAY;
    DECLARE deleted, forgotten bigint DEFAULT 0;
    batches: LOOP
        SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
        BEGIN
            DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; RESIGNAL; END;
            START TRANSACTION;
            UPDATE concordat_inbox_position SET kept_since = first_kept WHERE kept_since < first_kept;
            DELETE FROM concordat_inbox WHERE day > DATE '1970-01-01' AND day < first_kept ORDER BY day LIMIT 1000;
            SET deleted = ROW_COUNT();
            COMMIT AND NO CHAIN NO RELEASE;
        END;
        SET forgotten = forgotten + deleted;
        IF deleted < 1000 THEN
            LEAVE batches;
        END IF;
    END LOOP;
    SELECT forgotten;
END;
