-- Where a consumer reads. It commits each offset to Kafka with a checkpoint as metadata: a copy of its cursor. If the
-- cursor is behind its copy, the database has lost commits. Kafka keeps checkpoints, so later versions must read them:
--
--   concordat2:DIGEST_OF_THE_CONSUMER:RUN:PREVIOUS_RUN:LOWEST_OFFSET:FIRST_OFFSET:NEXT_OFFSET

-- Returns 'REASON OFFSET CHECKPOINT': read from this offset. Without a group's offset, the consumer continues at its
-- position; without both, the result is NULL. The reasons are `same`, `lost` (commits), `retry` (of parked records)
-- and `skipped` (another program has set the group's offset beyond the position).
CREATE OR REPLACE FUNCTION concordat_inbox_resume(the_consumer text, the_topic text, the_partition integer, the_offset bigint, checkpoint text)
RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    known   concordat_inbox_cursor := concordat_inbox_read_checkpoint($1, checkpoint);
    stored  concordat_inbox_cursor;
    reached bigint;
    start   bigint := the_offset;
    reason  text := 'same';
    is_new  boolean := true;
BEGIN
    IF known.next_offset = the_offset AND EXISTS ( -- an idle consumer writes nothing
            SELECT FROM concordat_inbox_cursor WHERE (consumer, topic, partition, run) = ($1, $2, $3, known.run)
               AND next_offset >= the_offset AND retry_from IS NULL) THEN
        RETURN concat_ws(' ', reason, start, checkpoint);
    END IF;
    reached := (SELECT next_offset FROM concordat_inbox_position WHERE (consumer, topic, partition) = ($1, $2, $3));
    IF the_offset IS NULL AND reached IS NULL THEN
        RETURN NULL;
    END IF;
    stored := concordat_inbox_lock_cursor($1, $2, $3);
    IF the_offset IS NULL THEN
        start := coalesce(stored.next_offset, reached);
    ELSIF known.next_offset IS DISTINCT FROM the_offset THEN
        reason := CASE WHEN the_offset > greatest(reached, stored.next_offset) THEN 'skipped' ELSE reason END;
    ELSIF stored.run < known.run THEN
        reason := 'lost';
        start := least(the_offset, coalesce(stored.next_offset, reached),
                       CASE WHEN stored.run = known.previous_run THEN known.first_offset ELSE known.lowest_offset END);
    ELSIF stored.next_offset < the_offset THEN
        reason := 'lost';
        start := stored.next_offset;
    ELSE
        is_new := false;
    END IF;
    IF stored.retry_from < start THEN
        reason := CASE WHEN reason = 'lost' THEN reason ELSE 'retry' END;
        start := stored.retry_from;
        is_new := true;
    END IF;
    IF stored.retry_from IS NOT NULL THEN
        UPDATE concordat_inbox_cursor SET retry_from = NULL WHERE (consumer, topic, partition) = ($1, $2, $3);
    END IF;
    RETURN concat_ws(' ', reason, start, concordat_inbox_move_cursor(stored, is_new, start, start));
END $$;

-- The first call in a transaction that processes or parks these offsets. Returns the checkpoint that is valid after the
-- commit. Fails with SQLSTATE IN410 if the consumer must resume first.
CREATE OR REPLACE FUNCTION concordat_inbox_advance(
    the_consumer text, the_topic text, the_partition integer, from_offset bigint, to_offset bigint, checkpoint text) RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    known  concordat_inbox_cursor := concordat_inbox_read_checkpoint($1, checkpoint);
    stored concordat_inbox_cursor := concordat_inbox_lock_cursor($1, $2, $3);
BEGIN
    IF stored.run < known.run OR stored.next_offset < known.next_offset THEN
        RAISE SQLSTATE 'IN410' USING MESSAGE = 'the database lacks earlier records of the partition';
    END IF;
    IF current_setting('synchronous_commit') = 'off' THEN
        PERFORM set_config('synchronous_commit', 'on', true);
    END IF;
    RETURN concordat_inbox_move_cursor(stored, coalesce(from_offset < known.next_offset, true), from_offset, to_offset + 1);
END $$;

-- Keeps a record for an operator. It follows concordat_inbox_advance(), in place of concordat_receive(). Returns 1.
CREATE OR REPLACE FUNCTION concordat_inbox_park(
    the_consumer text, the_topic text, the_partition integer, the_offset bigint, the_ms bigint, the_id bytea, the_key bytea,
    the_payload bytea, the_reason bytea) RETURNS integer
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
    INSERT INTO concordat_inbox_parked VALUES ($1, $2, $3, $4, $5, $6, $7, $8, substr(coalesce($9, ''), 1, 2000))
    ON CONFLICT (consumer, topic, partition, record_offset, time_ms) DO UPDATE SET reason = excluded.reason;
    UPDATE concordat_inbox_cursor SET parked_below = greatest(parked_below, the_offset + 1) WHERE (consumer, topic, partition) = ($1, $2, $3);
    RETURN 1;
END $$;

CREATE OR REPLACE FUNCTION concordat_inbox_lock_cursor(the_consumer text, the_topic text, the_partition integer) RETURNS concordat_inbox_cursor
LANGUAGE plpgsql AS $$
DECLARE
    stored concordat_inbox_cursor;
BEGIN
    IF NOT pg_try_advisory_xact_lock(concordat_inbox_lock_key($1, $2, $3)) THEN
        PERFORM concordat_inbox_wait_for_lock(concordat_inbox_lock_key($1, $2, $3));
    END IF;
    SELECT * INTO stored FROM concordat_inbox_cursor WHERE (consumer, topic, partition) = ($1, $2, $3) FOR UPDATE;
    IF NOT FOUND THEN
        INSERT INTO concordat_inbox_cursor AS c VALUES ($1, $2, $3)
        ON CONFLICT (consumer, topic, partition) DO UPDATE SET run = c.run RETURNING * INTO STRICT stored;
    END IF;
    RETURN stored;
END $$;

-- The partition's previous owner may have frozen in a handler. Its successor reports that, and serves other partitions.
CREATE OR REPLACE FUNCTION concordat_inbox_wait_for_lock(lock_key bigint) RETURNS void
LANGUAGE plpgsql SET lock_timeout = '2s' AS $$
BEGIN
    PERFORM pg_advisory_xact_lock(lock_key);
EXCEPTION WHEN lock_not_available THEN
    RAISE lock_not_available USING MESSAGE = format(
        'another session holds this partition of the inbox: if its consumer has frozen or vanished, run SELECT pg_terminate_backend(%s)',
        (SELECT min(pid) FROM pg_locks WHERE locktype = 'advisory' AND granted AND (classid::bigint << 32 | objid::bigint) = lock_key
            AND database = (SELECT oid FROM pg_database WHERE datname = current_database())));
END $$;

-- Returns the checkpoint at `reached`. The clock numbers the runs, so a restored database uses no number again.
CREATE OR REPLACE FUNCTION concordat_inbox_move_cursor(stored concordat_inbox_cursor, is_new_run boolean, start bigint, reached bigint) RETURNS text
LANGUAGE plpgsql AS $$
BEGIN
    IF is_new_run THEN
        stored.previous_run := stored.run;
        stored.run := greatest(stored.run + 1, (date_part('epoch', clock_timestamp()) * 1000000)::bigint);
        stored.first_offset := start;
        stored.next_offset := start;
    END IF;
    stored.first_offset := least(stored.first_offset, start);
    stored.lowest_offset := least(stored.lowest_offset, start);
    UPDATE concordat_inbox_cursor SET run = stored.run, previous_run = stored.previous_run, lowest_offset = stored.lowest_offset,
           first_offset = stored.first_offset, next_offset = greatest(stored.next_offset, reached)
     WHERE (consumer, topic, partition) = (stored.consumer, stored.topic, stored.partition);
    RETURN concat_ws(':', 'concordat2', left(encode(sha256(convert_to(stored.consumer, 'UTF8')), 'hex'), 16),
                     stored.run, stored.previous_run, stored.lowest_offset, stored.first_offset, reached);
END $$;

-- All fields are NULL, unless the text is a checkpoint of this consumer.
CREATE OR REPLACE FUNCTION concordat_inbox_read_checkpoint(the_consumer text, checkpoint text) RETURNS concordat_inbox_cursor
LANGUAGE plpgsql STABLE AS $$
DECLARE
    fields text[] := string_to_array(checkpoint, ':');
    known  concordat_inbox_cursor;
BEGIN
    IF checkpoint ~ '^concordat2:[0-9a-f]+(?::[0-9]+){5}$' AND checkpoint !~ '[0-9]{19}'
       AND fields[2] = left(encode(sha256(convert_to(the_consumer, 'UTF8')), 'hex'), 16) THEN
        known.run := fields[3];
        known.previous_run := fields[4];
        known.lowest_offset := fields[5];
        known.first_offset := fields[6];
        known.next_offset := fields[7];
    END IF;
    RETURN known;
END $$;
