-- What the consumers of all languages ask the database: where to read, and what to apply again. They also store here
-- what an operator must see. docs/internals/inbox.md says when they call each of these.

-- Returns where to read, as JSON with `offset`, `checkpoint`, `reason`, `message` for the log, and `has_retries`.
-- `the_offset` is NULL if the group has none, or if Kafka has rejected it. Only then are `log_start` and `log_end`
-- required. `latest_partitions` is the number of the topic's partitions if the consumer starts at `latest`, else NULL.
CREATE PROCEDURE concordat_inbox_locate(the_consumer varbinary(200), the_topic varbinary(249), the_part int, the_offset bigint,
                                        the_checkpoint blob, log_start bigint, log_end bigint, latest_partitions int) SQL SECURITY INVOKER
BEGIN
    DECLARE cursor_at, processed, noted, retries bigint;
    DECLARE unread bigint; -- the first offset that the consumer still needs
    DECLARE the_start bigint DEFAULT COALESCE(the_offset, log_start);
    DECLARE why, unused varbinary(7);
    DECLARE note text CHARSET ascii;
    IF the_offset IS NULL AND (log_start IS NULL OR log_end IS NULL) THEN
        SIGNAL SQLSTATE '22004' SET MESSAGE_TEXT = 'concordat_inbox_locate() needs an offset, or the range of the partition';
    END IF;
    SELECT MAX(next_offset) INTO cursor_at FROM concordat_inbox_cursor WHERE consumer = the_consumer AND topic = the_topic AND part = the_part;
    SELECT MAX(next_offset) INTO processed FROM concordat_inbox_position WHERE consumer = the_consumer AND topic = the_topic AND part = the_part;
    SELECT MAX(topic_partitions) INTO noted FROM concordat_inbox_state WHERE consumer = the_consumer AND topic = the_topic AND part = the_part;
    IF latest_partitions IS NOT NULL AND noted IS NULL THEN
        INSERT INTO concordat_inbox_state SET consumer = the_consumer, topic = the_topic, part = the_part, topic_partitions = latest_partitions
            ON DUPLICATE KEY UPDATE topic_partitions = latest_partitions;
    END IF;
    IF the_offset IS NULL AND latest_partitions IS NOT NULL THEN -- a partition that was added later has only new records
        SELECT COALESCE(cursor_at, processed, IF(the_part < COALESCE(MIN(topic_partitions), latest_partitions), log_end, log_start))
          INTO the_start FROM concordat_inbox_state WHERE consumer = the_consumer AND topic = the_topic;
    END IF;
    CALL concordat_inbox_compare(the_consumer, the_topic, the_part, the_start, the_checkpoint, why, the_start);
    SET unread = NULLIF(GREATEST(IF(the_offset IS NULL, -1, the_start), COALESCE(cursor_at, -1), COALESCE(processed, -1)), -1);
    IF the_start < log_start THEN
        SET the_checkpoint = NULL;
        CALL concordat_inbox_compare(the_consumer, the_topic, the_part, log_start, the_checkpoint, unused, the_start);
    END IF;
    SET note = CONCAT('reads from offset ', the_start, ', because ', CASE why
        WHEN 'lost' THEN 'the database has lost commits'
        WHEN 'skipped' THEN 'another program has moved the group''s offset past unprocessed records'
        WHEN 'retry' THEN 'an operator retries parked records' END);
    IF unread < log_start THEN
        SET why = 'deleted', note = CONCAT('cannot read offsets ', unread, ' to ', log_start - 1, ': Kafka has deleted them');
        INSERT INTO concordat_inbox_state SET consumer = the_consumer, topic = the_topic, part = the_part ON DUPLICATE KEY UPDATE part = part;
        UPDATE concordat_inbox_state SET lost_offsets = lost_offsets + log_start - unread, lost_from = IF(lost_from < unread, lost_from, unread),
               lost_to = log_start - 1 WHERE consumer = the_consumer AND topic = the_topic AND part = the_part AND NOT lost_to <=> log_start - 1;
    END IF;
    CALL concordat_inbox_review_failure(the_consumer, the_topic, the_part, the_start);
    SELECT MIN(record_offset) INTO retries FROM concordat_inbox_retry WHERE consumer = the_consumer AND topic = the_topic AND part = the_part AND is_requested = TRUE;
    SELECT CONVERT(CONCAT('{"offset": ', the_start, ', "checkpoint": "', the_checkpoint, '", "reason": "', why, '", "message": ',
        COALESCE(CONCAT('"', note, '"'), 'null'), ', "has_retries": ', IF(retries IS NULL, 'false', 'true'), '}') USING ascii) AS answer;
END;

-- Ends the failure of a partition that has gone on, and makes concordat_receive() look for a blocking record that an
-- operator has discarded. A consumer stores a failure before each new attempt, so an old one is over too. That of a
-- record lasts longer, because slow handlers of other partitions may run between two of its attempts.
CREATE PROCEDURE concordat_inbox_review_failure(the_consumer varbinary(200), the_topic varbinary(249), the_part int, the_start bigint)
SQL SECURITY INVOKER
BEGIN
    DECLARE failed_offset, is_parked bigint;
    DECLARE ends_at datetime(6);
    SELECT MAX(error_offset), MAX(error_at + INTERVAL IF(error_ms IS NULL, 1, 15) MINUTE) INTO failed_offset, ends_at FROM concordat_inbox_state
     WHERE consumer = the_consumer AND topic = the_topic AND part = the_part AND failing_since IS NOT NULL;
    IF failed_offset < the_start OR ends_at < UTC_TIMESTAMP(6) THEN
        UPDATE concordat_inbox_state SET failing_since = NULL WHERE consumer = the_consumer AND topic = the_topic AND part = the_part;
    END IF;
    SELECT COUNT(*) INTO is_parked FROM concordat_inbox_parked WHERE consumer = the_consumer AND topic = the_topic AND part = the_part AND record_offset = failed_offset;
    IF is_parked THEN
        CALL concordat_inbox_lock_cursor(the_consumer, the_topic, the_part);
        UPDATE concordat_inbox_cursor SET parked_below = GREATEST(parked_below, failed_offset + 1)
         WHERE consumer = the_consumer AND topic = the_topic AND part = the_part;
    END IF;
END;

-- Stores why a partition does not go on, or why a parked record has failed again. Returns 1.
-- An error without a record does not hide the record that blocks the partition.
CREATE PROCEDURE concordat_inbox_fail(the_consumer varbinary(200), the_topic varbinary(249), the_part int, the_offset bigint, the_ms bigint,
                                      the_reason longblob) SQL SECURITY INVOKER
BEGIN
    DECLARE is_retry boolean;
    SET the_reason = LEFT(COALESCE(the_reason, ''), 2000);
    SELECT COUNT(*) INTO is_retry FROM concordat_inbox_retry
     WHERE consumer = the_consumer AND topic = the_topic AND part = the_part AND record_offset = the_offset AND time_ms = the_ms AND is_requested;
    IF is_retry THEN
        UPDATE concordat_inbox_retry SET is_requested = FALSE
         WHERE consumer = the_consumer AND topic = the_topic AND part = the_part AND record_offset = the_offset AND time_ms = the_ms;
        UPDATE concordat_inbox_parked SET reason = the_reason
         WHERE consumer = the_consumer AND topic = the_topic AND part = the_part AND record_offset = the_offset AND time_ms = the_ms;
    ELSE
        SELECT COALESCE(the_offset, MAX(next_offset), 0) INTO the_offset FROM concordat_inbox_cursor WHERE consumer = the_consumer AND topic = the_topic AND part = the_part;
        INSERT INTO concordat_inbox_state SET consumer = the_consumer, topic = the_topic, part = the_part ON DUPLICATE KEY UPDATE part = part;
        UPDATE concordat_inbox_state SET failing_since = COALESCE(IF(error_offset = the_offset, failing_since, NULL), UTC_TIMESTAMP(6)),
               error = the_reason, error_at = UTC_TIMESTAMP(6), error_offset = the_offset, error_ms = the_ms
         WHERE consumer = the_consumer AND topic = the_topic AND part = the_part
           AND (the_ms IS NULL AND error_ms IS NOT NULL AND failing_since IS NOT NULL AND error_offset >= the_offset) IS NOT TRUE;
    END IF;
    SELECT 1 AS answer;
END;

-- Parks a record with all that its handler needs. If `the_headers` is NULL, a retry reads it from Kafka. Returns 1.
CREATE PROCEDURE concordat_inbox_park_record(the_consumer varbinary(200), the_topic varbinary(249), the_part int, the_offset bigint, the_ms bigint,
                                             the_id longblob, the_key longblob, the_payload longblob, the_reason longblob,
                                             has_append_time int, the_headers longblob) SQL SECURITY INVOKER
BEGIN
    -- The insert comes first, because a search for a missing row would lock a gap.
    INSERT INTO concordat_inbox_retry SET consumer = the_consumer, topic = the_topic, part = the_part, record_offset = the_offset, time_ms = the_ms,
        is_append_time = has_append_time <=> 1, headers = COALESCE(the_headers, '') ON DUPLICATE KEY UPDATE is_requested = FALSE;
    IF the_headers IS NULL THEN
        DELETE FROM concordat_inbox_retry WHERE consumer = the_consumer AND topic = the_topic AND part = the_part AND record_offset = the_offset AND time_ms = the_ms;
    END IF;
    INSERT INTO concordat_inbox_parked SET consumer = the_consumer, topic = the_topic, part = the_part, record_offset = the_offset,
        time_ms = the_ms, id = the_id, record_key = the_key, payload = the_payload, reason = LEFT(COALESCE(the_reason, ''), 2000),
        parked_at = UTC_TIMESTAMP(6) -- an earlier row of this record may lack its payload
        ON DUPLICATE KEY UPDATE reason = LEFT(COALESCE(the_reason, ''), 2000), id = the_id, record_key = the_key, payload = the_payload;
    INSERT INTO concordat_inbox_state SET consumer = the_consumer, topic = the_topic, part = the_part ON DUPLICATE KEY UPDATE failing_since = NULL;
    UPDATE concordat_inbox_cursor SET parked_below = GREATEST(parked_below, the_offset + 1)
     WHERE consumer = the_consumer AND topic = the_topic AND part = the_part;
    SELECT 1 AS answer;
END;

-- Returns, as JSON, the next parked record that an operator wants applied, or NULL. The caller passes it to
-- concordat_receive() and to the handler in this transaction. A rollback keeps the operator's request.
CREATE PROCEDURE concordat_inbox_next_retry(the_consumer varbinary(200), the_topic varbinary(249), the_part int) SQL SECURITY INVOKER
BEGIN
    DECLARE the_offset, the_ms bigint;
    DECLARE answer longtext CHARSET ascii;
    DECLARE CONTINUE HANDLER FOR NOT FOUND BEGIN END;
    CALL concordat_inbox_lock_cursor(the_consumer, the_topic, the_part);
    -- concordat_receive() looks for a parked record only if it gets this lock.
    UPDATE concordat_inbox_position SET part = part WHERE consumer = the_consumer AND topic = the_topic AND part = the_part;
    SELECT record_offset, time_ms, CONCAT(
               '{"offset": ', record_offset, ', "time_ms": ', time_ms, ', "is_append_time": ', is_append_time,
               ', "key": ', IF(record_key IS NULL, 'null', CONCAT('"', LOWER(HEX(record_key)), '"')),
               ', "payload": ', IF(payload IS NULL, 'null', CONCAT('"', LOWER(HEX(payload)), '"')), ', "headers": ', headers, '}')
      INTO the_offset, the_ms, answer
      FROM concordat_inbox_retry FORCE INDEX (requested) STRAIGHT_JOIN concordat_inbox_parked USING (consumer, topic, part, record_offset, time_ms)
     WHERE consumer = the_consumer AND topic = the_topic AND part = the_part AND is_requested = TRUE AND NOT is_discarded
     ORDER BY record_offset LIMIT 1 FOR UPDATE;
    IF the_offset IS NULL THEN -- the headers of records that are no longer parked can go
        DELETE r FROM concordat_inbox_retry r LEFT JOIN concordat_inbox_parked p USING (consumer, topic, part, record_offset, time_ms)
         WHERE r.consumer = the_consumer AND r.topic = the_topic AND r.part = the_part AND p.is_discarded IS NOT FALSE;
    ELSE
        UPDATE concordat_inbox_retry SET is_requested = FALSE
         WHERE consumer = the_consumer AND topic = the_topic AND part = the_part AND record_offset = the_offset AND time_ms = the_ms;
    END IF;
    SELECT answer;
END;

-- The figures for alerts and `concordat check`, as JSON: those of one consumer, or of all if `the_consumer` is NULL.
CREATE PROCEDURE concordat_inbox_health(the_consumer varbinary(200)) SQL SECURITY INVOKER
BEGIN
    DECLARE answer text CHARSET utf8mb4;
    CALL concordat_inbox_figures(the_consumer, answer);
    SELECT answer;
END;

CREATE PROCEDURE concordat_inbox_figures(the_consumer varbinary(200), OUT figures text CHARSET utf8mb4) SQL SECURITY INVOKER
BEGIN
    SELECT JSON_OBJECT(
        'parked', (SELECT COUNT(*) FROM (SELECT 1 FROM concordat_inbox_parked
                                          WHERE (the_consumer IS NULL OR consumer = the_consumer) AND NOT is_discarded LIMIT 1000) listed),
        'blocked_seconds', GREATEST(COALESCE(TIMESTAMPDIFF(SECOND, MIN(failing_since), UTC_TIMESTAMP(6)), 0), 0),
        'lost_offsets', CAST(COALESCE(SUM(lost_offsets), 0) AS SIGNED),
        'retention_days', (SELECT MAX(days) FROM concordat_inbox_retention),
        'oldest_id_days', (SELECT GREATEST(COALESCE(DATEDIFF(UTC_DATE(), MIN(day)), 0), 0) FROM concordat_inbox_id))
      INTO figures FROM concordat_inbox_state WHERE the_consumer IS NULL OR consumer = the_consumer;
END;
