-- What the consumers of all languages ask the database: where to read, and what to apply again. They also store here
-- what an operator must see. docs/internals/inbox.md says when they call each of these.

-- Returns where to read, as JSON with `offset`, `checkpoint`, `reason`, `message` for the log, and `has_retries`.
-- `the_offset` is NULL if the group has none, or if Kafka has rejected it. Only then are `log_start` and `log_end`
-- required. `latest_partitions` is the number of the topic's partitions if the consumer starts at `latest`, else NULL.
CREATE OR REPLACE FUNCTION concordat_inbox_locate(
    the_consumer text, the_topic text, the_partition integer, the_offset bigint, checkpoint text, log_start bigint,
    log_end bigint, latest_partitions integer) RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    cursor_at bigint := (SELECT next_offset FROM concordat_inbox_cursor WHERE (consumer, topic, partition) = ($1, $2, $3));
    processed bigint := (SELECT next_offset FROM concordat_inbox_position WHERE (consumer, topic, partition) = ($1, $2, $3));
    start     bigint := coalesce(the_offset, log_start);
    unread    bigint; -- the first offset that the consumer still needs
    answer    text[];
    reason    text;
BEGIN
    IF the_offset IS NULL AND num_nulls(log_start, log_end) > 0 THEN
        RAISE null_value_not_allowed USING MESSAGE = 'concordat_inbox_locate() needs an offset, or the range of the partition';
    END IF;
    IF latest_partitions IS NOT NULL AND NOT EXISTS (
            SELECT FROM concordat_inbox_state WHERE (consumer, topic, partition) = ($1, $2, $3) AND topic_partitions IS NOT NULL) THEN
        INSERT INTO concordat_inbox_state VALUES ($1, $2, $3, latest_partitions)
        ON CONFLICT (consumer, topic, partition) DO UPDATE SET topic_partitions = latest_partitions;
    END IF;
    IF the_offset IS NULL AND latest_partitions IS NOT NULL THEN -- a partition that was added later has only new records
        SELECT coalesce(cursor_at, processed, CASE WHEN the_partition < min(topic_partitions) THEN log_end ELSE log_start END)
          INTO start FROM concordat_inbox_state WHERE (consumer, topic) = ($1, $2);
    END IF;
    answer := string_to_array(concordat_inbox_resume($1, $2, $3, start, checkpoint), ' ');
    reason := answer[1];
    start := answer[2];
    unread := greatest(CASE WHEN the_offset IS NOT NULL THEN start END, cursor_at, processed);
    IF start < log_start THEN
        start := log_start;
        answer := string_to_array(concordat_inbox_resume($1, $2, $3, start, NULL), ' ');
    END IF;
    IF unread < log_start THEN
        reason := 'deleted';
        INSERT INTO concordat_inbox_state AS s (consumer, topic, partition, lost_offsets, lost_from, lost_to)
        VALUES ($1, $2, $3, log_start - unread, unread, log_start - 1)
        ON CONFLICT (consumer, topic, partition) DO UPDATE
           SET lost_offsets = s.lost_offsets + excluded.lost_offsets, lost_from = least(s.lost_from, unread), lost_to = excluded.lost_to
         WHERE s.lost_to IS DISTINCT FROM excluded.lost_to;
    END IF;
    PERFORM concordat_inbox_review_failure($1, $2, $3, start);
    RETURN json_build_object(
        'offset', start, 'checkpoint', answer[3], 'reason', reason,
        'message', CASE WHEN reason = 'deleted' THEN format('cannot read offsets %s to %s: Kafka has deleted them', unread, log_start - 1)
                        ELSE format('reads from offset %s, because ', start) || CASE reason
                            WHEN 'lost' THEN 'the database has lost commits'
                            WHEN 'skipped' THEN 'another program has moved the group''s offset past unprocessed records'
                            WHEN 'retry' THEN 'an operator retries parked records' END END,
        'has_retries', EXISTS (SELECT FROM concordat_inbox_retry WHERE (consumer, topic, partition) = ($1, $2, $3) AND is_requested));
END $$;

-- Ends the failure of a partition that has gone on, and makes concordat_receive() look for a blocking record that an
-- operator has discarded. A consumer stores a failure before each new attempt, so an old one is over too. That of a
-- record lasts longer, because slow handlers of other partitions may run between two of its attempts.
CREATE OR REPLACE FUNCTION concordat_inbox_review_failure(the_consumer text, the_topic text, the_partition integer, start bigint) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    failure record;
BEGIN
    SELECT error_offset, error_at + CASE WHEN error_ms IS NULL THEN 1 ELSE 15 END * interval '1 minute' AS ends_at INTO failure FROM concordat_inbox_state
     WHERE (consumer, topic, partition) = ($1, $2, $3) AND failing_since IS NOT NULL;
    IF failure.error_offset < start OR failure.ends_at < now() THEN
        UPDATE concordat_inbox_state SET failing_since = NULL WHERE (consumer, topic, partition) = ($1, $2, $3);
    END IF;
    IF EXISTS (SELECT FROM concordat_inbox_parked WHERE (consumer, topic, partition, record_offset) = ($1, $2, $3, failure.error_offset)) THEN
        PERFORM concordat_inbox_lock_cursor($1, $2, $3);
        UPDATE concordat_inbox_cursor SET parked_below = greatest(parked_below, failure.error_offset + 1)
         WHERE (consumer, topic, partition) = ($1, $2, $3);
    END IF;
END $$;

-- Stores why a partition does not go on, or why a parked record has failed again. Returns 1.
-- An error without a record does not hide the record that blocks the partition.
CREATE OR REPLACE FUNCTION concordat_inbox_fail(
    the_consumer text, the_topic text, the_partition integer, the_offset bigint, the_ms bigint, the_reason bytea) RETURNS integer
LANGUAGE plpgsql SET search_path FROM CURRENT SET lock_timeout = '2s' AS $$
BEGIN
    the_reason := substr(coalesce(the_reason, ''), 1, 2000);
    UPDATE concordat_inbox_retry SET is_requested = false
     WHERE (consumer, topic, partition, record_offset, time_ms) = ($1, $2, $3, $4, $5) AND is_requested;
    IF FOUND THEN
        UPDATE concordat_inbox_parked SET reason = the_reason WHERE (consumer, topic, partition, record_offset, time_ms) = ($1, $2, $3, $4, $5);
        RETURN 1;
    END IF;
    the_offset := coalesce(the_offset, (SELECT next_offset FROM concordat_inbox_cursor WHERE (consumer, topic, partition) = ($1, $2, $3)), 0);
    INSERT INTO concordat_inbox_state AS s (consumer, topic, partition, error, error_at, error_offset, error_ms, failing_since)
    VALUES ($1, $2, $3, the_reason, now(), the_offset, the_ms, now())
    ON CONFLICT (consumer, topic, partition) DO UPDATE
       SET failing_since = CASE WHEN s.error_offset = the_offset THEN coalesce(s.failing_since, now()) ELSE now() END,
           error = the_reason, error_at = now(), error_offset = the_offset, error_ms = the_ms
     WHERE (the_ms IS NULL AND s.error_ms IS NOT NULL AND s.failing_since IS NOT NULL AND s.error_offset >= the_offset) IS NOT TRUE;
    RETURN 1;
END $$;

-- Parks a record with all that its handler needs. If `the_headers` is NULL, a retry reads it from Kafka. Returns 1.
CREATE OR REPLACE FUNCTION concordat_inbox_park_record(
    the_consumer text, the_topic text, the_partition integer, the_offset bigint, the_ms bigint, the_id bytea, the_key bytea,
    the_payload bytea, the_reason bytea, has_append_time integer, the_headers text) RETURNS integer
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
    DELETE FROM concordat_inbox_retry WHERE (consumer, topic, partition, record_offset, time_ms) = ($1, $2, $3, $4, $5);
    IF the_headers IS NOT NULL THEN
        INSERT INTO concordat_inbox_retry VALUES ($1, $2, $3, $4, $5, has_append_time = 1, the_headers::json);
        -- An earlier row of this record may lack its payload.
        DELETE FROM concordat_inbox_parked WHERE (consumer, topic, partition, record_offset, time_ms) = ($1, $2, $3, $4, $5) AND NOT is_discarded;
    END IF;
    UPDATE concordat_inbox_state SET failing_since = NULL WHERE (consumer, topic, partition) = ($1, $2, $3);
    RETURN concordat_inbox_park($1, $2, $3, $4, $5, $6, $7, $8, $9);
END $$;

-- Returns, as JSON, the next parked record that an operator wants applied, or NULL. The caller passes it to
-- concordat_receive() and to the handler in this transaction. A rollback keeps the operator's request.
CREATE OR REPLACE FUNCTION concordat_inbox_next_retry(the_consumer text, the_topic text, the_partition integer) RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    wanted record;
BEGIN
    PERFORM concordat_inbox_lock_cursor($1, $2, $3);
    SELECT * INTO wanted FROM concordat_inbox_retry JOIN concordat_inbox_parked USING (consumer, topic, partition, record_offset, time_ms)
     WHERE (consumer, topic, partition) = ($1, $2, $3) AND is_requested AND NOT is_discarded ORDER BY record_offset LIMIT 1;
    IF NOT FOUND THEN -- the headers of records that are no longer parked can go
        DELETE FROM concordat_inbox_retry r WHERE (consumer, topic, partition) = ($1, $2, $3) AND NOT EXISTS (
            SELECT FROM concordat_inbox_parked p WHERE NOT p.is_discarded
               AND (p.consumer, p.topic, p.partition, p.record_offset, p.time_ms) = ($1, $2, $3, r.record_offset, r.time_ms));
        RETURN NULL;
    END IF;
    UPDATE concordat_inbox_retry SET is_requested = false
     WHERE (consumer, topic, partition, record_offset, time_ms) = ($1, $2, $3, wanted.record_offset, wanted.time_ms);
    RETURN json_build_object('offset', wanted.record_offset, 'time_ms', wanted.time_ms, 'is_append_time', wanted.is_append_time::integer,
                             'key', encode(wanted.key, 'hex'), 'payload', encode(wanted.payload, 'hex'), 'headers', wanted.headers::json);
END $$;

-- The figures for alerts and `concordat check`, as JSON: those of one consumer, or of all if `the_consumer` is NULL.
CREATE OR REPLACE FUNCTION concordat_inbox_health(the_consumer text) RETURNS text
LANGUAGE plpgsql STABLE SET search_path FROM CURRENT AS $$
BEGIN
    RETURN (SELECT json_build_object(
        'parked', (SELECT count(*) FROM (SELECT FROM concordat_inbox_parked WHERE ($1 IS NULL OR consumer = $1) AND NOT is_discarded LIMIT 1000) listed),
        'blocked_seconds', greatest(floor(extract(epoch FROM now() - min(failing_since))), 0)::bigint,
        'lost_offsets', coalesce(sum(lost_offsets), 0),
        'retention_days', (SELECT days FROM concordat_inbox_retention),
        'oldest_id_days', (SELECT greatest((now() AT TIME ZONE 'UTC')::date - min(day), 0) FROM concordat_inbox_id))
      FROM concordat_inbox_state WHERE $1 IS NULL OR consumer = $1);
END $$;
