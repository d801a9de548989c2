-- Where a consumer reads. It commits each offset to Kafka with a checkpoint as metadata: a copy of its cursor. If the
-- cursor is behind its copy, the database has lost commits. Kafka keeps checkpoints, so later versions must read them:
--
--   concordat2:DIGEST_OF_THE_CONSUMER:RUN:PREVIOUS_RUN:LOWEST_OFFSET:FIRST_OFFSET:NEXT_OFFSET

-- Returns 'REASON OFFSET CHECKPOINT': read from this offset. Without a group's offset, the consumer continues at its
-- position; without both, the result is NULL. The reasons are `same`, `lost` (commits), `retry` (of parked records)
-- and `skipped` (another program has set the group's offset beyond the position).
-- It needs a transaction of its own.
CREATE PROCEDURE concordat_inbox_resume(the_consumer varbinary(200), the_topic varbinary(249), the_part int, the_offset bigint,
                                        the_checkpoint blob) SQL SECURITY INVOKER
BEGIN
    DECLARE why varbinary(7);
    DECLARE the_start bigint;
    CALL concordat_inbox_compare(the_consumer, the_topic, the_part, the_offset, the_checkpoint, why, the_start);
    SELECT CONVERT(CONCAT(why, ' ', the_start, ' ', the_checkpoint) USING ascii) AS answer;
END;

-- The work of concordat_inbox_resume(), for callers that cannot take a result set.
CREATE PROCEDURE concordat_inbox_compare(the_consumer varbinary(200), the_topic varbinary(249), the_part int, the_offset bigint,
                                         INOUT the_checkpoint blob, OUT why varbinary(7), OUT the_start bigint) SQL SECURITY INVOKER
resume: BEGIN
    DECLARE known_run, known_previous, known_lowest, known_first, known_next, stored_run, stored_next, retry, reached bigint;
    DECLARE is_new boolean DEFAULT TRUE;
    SET why = 'same', the_start = the_offset;
    CALL concordat_inbox_read_checkpoint(the_consumer, the_checkpoint, known_run, known_previous, known_lowest, known_first, known_next);
    SELECT MAX(run), MAX(next_offset), MAX(retry_from) INTO stored_run, stored_next, retry
      FROM concordat_inbox_cursor WHERE consumer = the_consumer AND topic = the_topic AND part = the_part;
    SELECT MAX(next_offset) INTO reached FROM concordat_inbox_position WHERE consumer = the_consumer AND topic = the_topic AND part = the_part;
    IF known_next = the_offset AND stored_run = known_run AND stored_next >= the_offset AND retry IS NULL
       OR the_offset IS NULL AND reached IS NULL THEN -- an idle consumer writes nothing
        LEAVE resume;
    END IF;
    CALL concordat_inbox_lock_cursor(the_consumer, the_topic, the_part);
    SELECT run, next_offset, retry_from INTO stored_run, stored_next, retry
      FROM concordat_inbox_cursor WHERE consumer = the_consumer AND topic = the_topic AND part = the_part FOR UPDATE;
    IF the_offset IS NULL THEN
        SET the_start = COALESCE(stored_next, reached);
    ELSEIF NOT known_next <=> the_offset THEN
        SET why = IF(the_offset > COALESCE(GREATEST(reached, stored_next), reached, stored_next), 'skipped', why);
    ELSEIF stored_run < known_run THEN
        SET why = 'lost', the_start = LEAST(the_offset, COALESCE(stored_next, reached, the_offset),
                                            IF(stored_run = known_previous, known_first, known_lowest));
    ELSEIF stored_next < the_offset THEN
        SET why = 'lost', the_start = stored_next;
    ELSE
        SET is_new = FALSE;
    END IF;
    IF retry < the_start THEN
        SET why = IF(why = 'lost', why, 'retry'), the_start = retry, is_new = TRUE;
    END IF;
    UPDATE concordat_inbox_cursor SET retry_from = NULL WHERE consumer = the_consumer AND topic = the_topic AND part = the_part;
    CALL concordat_inbox_move_cursor(the_consumer, the_topic, the_part, is_new, the_start, the_start, the_checkpoint);
END;

-- The first call in a transaction that processes or parks these offsets. Returns the checkpoint that is valid after the
-- commit. Fails with SQLSTATE IN410 if the consumer must resume first.
CREATE PROCEDURE concordat_inbox_advance(the_consumer varbinary(200), the_topic varbinary(249), the_part int, from_offset bigint,
                                         to_offset bigint, the_checkpoint blob) SQL SECURITY INVOKER
BEGIN
    DECLARE known_run, known_next, unused, stored_run, stored_next, below bigint;
    CALL concordat_inbox_read_checkpoint(the_consumer, the_checkpoint, known_run, unused, unused, unused, known_next);
    CALL concordat_inbox_lock_cursor(the_consumer, the_topic, the_part);
    SELECT run, next_offset, parked_below INTO stored_run, stored_next, below
      FROM concordat_inbox_cursor WHERE consumer = the_consumer AND topic = the_topic AND part = the_part FOR UPDATE;
    IF stored_run < known_run OR stored_next < known_next THEN
        SIGNAL SQLSTATE 'IN410' SET MESSAGE_TEXT = 'the database lacks earlier records of the partition';
    END IF;
    IF from_offset < below THEN -- concordat_receive() looks for a parked record only if it gets this lock
        UPDATE concordat_inbox_position SET part = part WHERE consumer = the_consumer AND topic = the_topic AND part = the_part;
    END IF;
    CALL concordat_inbox_move_cursor(the_consumer, the_topic, the_part, COALESCE(from_offset < known_next, TRUE), from_offset, to_offset + 1,
                                     the_checkpoint);
    SELECT CONVERT(the_checkpoint USING ascii) AS answer;
END;

-- Keeps a record for an operator. It follows concordat_inbox_advance(), in place of concordat_receive(). Returns 1.
CREATE PROCEDURE concordat_inbox_park(the_consumer varbinary(200), the_topic varbinary(249), the_part int, the_offset bigint, the_ms bigint,
                                      the_id longblob, the_key longblob, the_payload longblob, the_reason longblob) SQL SECURITY INVOKER
BEGIN
    INSERT INTO concordat_inbox_parked SET consumer = the_consumer, topic = the_topic, part = the_part, record_offset = the_offset,
        time_ms = the_ms, id = the_id, record_key = the_key, payload = the_payload, reason = LEFT(COALESCE(the_reason, ''), 2000),
        parked_at = UTC_TIMESTAMP(6) ON DUPLICATE KEY UPDATE reason = LEFT(COALESCE(the_reason, ''), 2000);
    UPDATE concordat_inbox_cursor SET parked_below = GREATEST(parked_below, the_offset + 1)
     WHERE consumer = the_consumer AND topic = the_topic AND part = the_part;
    SELECT 1 AS answer;
END;

-- The partition's previous owner may have frozen in a handler. Its successor reports that, and serves other partitions.
CREATE PROCEDURE concordat_inbox_lock_cursor(the_consumer varbinary(200), the_topic varbinary(249), the_part int) SQL SECURITY INVOKER
BEGIN
    DECLARE waits int DEFAULT @@innodb_lock_wait_timeout;
    DECLARE EXIT HANDLER FOR 1205 BEGIN
        SET innodb_lock_wait_timeout = waits;
        RESIGNAL SET MESSAGE_TEXT = 'another session holds this partition of the inbox: if its consumer has frozen, find it in innodb_trx and KILL it';
    END;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN SET innodb_lock_wait_timeout = waits; RESIGNAL; END;
    SET innodb_lock_wait_timeout = 2;
    INSERT INTO concordat_inbox_cursor SET consumer = the_consumer, topic = the_topic, part = the_part ON DUPLICATE KEY UPDATE part = part;
    SET innodb_lock_wait_timeout = waits;
END;

-- Gives the checkpoint at `reached`. The clock numbers the runs, so a restored database uses no number again.
CREATE PROCEDURE concordat_inbox_move_cursor(the_consumer varbinary(200), the_topic varbinary(249), the_part int, is_new_run boolean,
                                             the_start bigint, reached bigint, OUT the_checkpoint blob) SQL SECURITY INVOKER
BEGIN
    UPDATE concordat_inbox_cursor SET previous_run = IF(is_new_run, run, previous_run),
           run = IF(is_new_run, GREATEST(run + 1, TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(6))), run),
           lowest_offset = IF(lowest_offset < the_start, lowest_offset, the_start),
           first_offset = IF(first_offset < the_start AND NOT is_new_run, first_offset, the_start),
           next_offset = IF(next_offset > reached AND NOT is_new_run, next_offset, reached)
     WHERE consumer = the_consumer AND topic = the_topic AND part = the_part;
    SELECT CONCAT_WS(':', 'concordat2', LEFT(SHA2(the_consumer, 256), 16), run, previous_run, lowest_offset, first_offset, reached)
      INTO the_checkpoint FROM concordat_inbox_cursor WHERE consumer = the_consumer AND topic = the_topic AND part = the_part FOR UPDATE;
END;

-- All results are NULL, unless the text is a checkpoint of this consumer.
CREATE PROCEDURE concordat_inbox_read_checkpoint(the_consumer varbinary(200), the_checkpoint blob, OUT known_run bigint, OUT known_previous bigint,
                                                 OUT known_lowest bigint, OUT known_first bigint, OUT known_next bigint) SQL SECURITY INVOKER
BEGIN
    IF CONVERT(the_checkpoint USING latin1) REGEXP '^concordat2:[0-9a-f]{16}(:[0-9]{1,18}){5}$'
       AND SUBSTRING(the_checkpoint, 12, 16) = LEFT(SHA2(the_consumer, 256), 16) THEN
        SET known_run = SUBSTRING_INDEX(SUBSTRING_INDEX(the_checkpoint, ':', 3), ':', -1),
            known_previous = SUBSTRING_INDEX(SUBSTRING_INDEX(the_checkpoint, ':', 4), ':', -1),
            known_lowest = SUBSTRING_INDEX(SUBSTRING_INDEX(the_checkpoint, ':', 5), ':', -1),
            known_first = SUBSTRING_INDEX(SUBSTRING_INDEX(the_checkpoint, ':', 6), ':', -1),
            known_next = SUBSTRING_INDEX(the_checkpoint, ':', -1);
    END IF;
END;
