-- How ids expire. Consumers call concordat_inbox_trim() if the database has a retention. Otherwise a daily job calls
-- concordat_inbox_maintain().

-- One short step of expiry, with a service's privileges. Returns 0 if nothing is left to do, or another caller is at it.
-- Without the planner's settings, each step could read the whole inbox.
CREATE OR REPLACE FUNCTION concordat_inbox_trim() RETURNS integer
LANGUAGE plpgsql SET search_path FROM CURRENT SET lock_timeout = '1s'
    SET enable_hashjoin = off SET enable_mergejoin = off SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off AS $$
DECLARE
    step       integer := 2048;
    keep_days  integer := (SELECT days FROM concordat_inbox_retention);
    first_kept date := (now() AT TIME ZONE 'UTC')::date - keep_days;
    undated    text[];
    deleted    integer;
BEGIN
    IF keep_days IS NULL OR NOT pg_try_advisory_xact_lock(hashtext('concordat_inbox_maintain')) THEN
        RETURN 0;
    END IF;
    IF concordat_dead_rows('concordat_inbox_id', 'day', first_kept - 1, step) > 8 * step THEN
        keep_days := keep_days + 1; -- the last expired day waits for the end of a dump or a report
        first_kept := first_kept - 1;
    END IF;
    UPDATE concordat_inbox_retention SET kept_since = first_kept WHERE kept_since IS NULL OR kept_since < first_kept;
    -- Rows without a day have the first one of 1970. Only a name that a consumer up to 0.5.0 has used needs them.
    undated := ARRAY(
        SELECT consumer FROM concordat_inbox_position p LEFT JOIN concordat_inbox_cursor c USING (consumer, topic, partition)
                                                        LEFT JOIN concordat_inbox_legacy l USING (consumer, topic, partition)
         GROUP BY consumer HAVING bool_and((l.next_offset = 0 AND c.moved_at = p.updated_at) IS TRUE));
    DELETE FROM concordat_inbox i USING (
        (SELECT * FROM concordat_inbox WHERE day > DATE '1970-01-01' AND day < first_kept ORDER BY day LIMIT step) UNION ALL
        (SELECT * FROM concordat_inbox WHERE day = DATE '1970-01-01' AND consumer = ANY (undated) AND identity IS NOT NULL LIMIT step)) old
     WHERE (i.day, i.consumer, i.message_id) = (old.day, old.consumer, old.message_id);
    GET DIAGNOSTICS deleted = ROW_COUNT;
    RETURN (greatest(deleted, concordat_inbox_expire(make_interval(days => keep_days), step)) >= step)::integer;
END $$;

-- Replaces ids that are older than `keep` by their bits, the oldest first, and returns their number.
CREATE OR REPLACE FUNCTION concordat_inbox_expire(keep interval DEFAULT '8 days', at_most bigint DEFAULT NULL) RETURNS bigint
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    first_kept date := (now() AT TIME ZONE 'UTC')::date - greatest(coalesce(keep, '8 days'), '1 day');
    expired    bigint;
BEGIN
    IF NOT pg_try_advisory_xact_lock(hashtext('concordat_inbox_maintain')) THEN
        RETURN 0;
    END IF;
    WITH gone AS (
        DELETE FROM concordat_inbox_id i WHERE i.day < first_kept AND (i.identity, i.consumer) IN (
            SELECT identity, consumer FROM concordat_inbox_id WHERE day < first_kept
               AND (id_hash IN (SELECT hashtext(encode(p.id, 'hex')) FROM concordat_inbox_parked p WHERE NOT p.is_discarded)) IS NOT TRUE
             ORDER BY day LIMIT at_most)
        RETURNING i.*),
    kept AS (
        INSERT INTO concordat_inbox_offsets (consumer, topic, partition, block, oldest_ms, newest_ms, is_mixed, bits)
        SELECT consumer, topic, partition, record_offset >> 11, min(time_ms), max(time_ms),
               count(DISTINCT record_offset) < count(DISTINCT (record_offset, time_ms)),
               bit_or(B'1'::bit(2048) >> (record_offset & 2047)::integer)
          FROM gone GROUP BY consumer, topic, partition, record_offset >> 11, day)
    SELECT count(*) INTO expired FROM gone;
    RETURN expired;
END $$;

-- Expires what is older than `keep`, and makes the partitions of the coming days. What would have to wait for longer
-- than a moment is left for the next call: days are made ahead, and ids of a day without a partition go to the default
-- one. Several callers may run it at once.
CREATE OR REPLACE FUNCTION concordat_inbox_maintain(keep interval DEFAULT '8 days') RETURNS void
LANGUAGE plpgsql SET search_path FROM CURRENT SET lock_timeout = '100ms' AS $$
DECLARE
    today  date := (now() AT TIME ZONE 'UTC')::date;
    wanted date;
    name   text;
BEGIN
    IF NOT pg_try_advisory_xact_lock(hashtext('concordat_inbox_maintain')) THEN
        RETURN; -- another caller is at it
    END IF;
    BEGIN
        PERFORM concordat_inbox_expire(keep);
    EXCEPTION WHEN lock_not_available OR insufficient_privilege OR query_canceled THEN
        RAISE WARNING 'no id of concordat_inbox_id has expired: %', SQLERRM USING HINT = 'Call concordat_inbox_expire() with at_most.';
    END;
    FOR name IN
        SELECT c.relname FROM pg_inherits i JOIN pg_class c ON c.oid = i.inhrelid
         WHERE i.inhparent = 'concordat_inbox'::regclass AND c.relname ~ '^concordat_inbox_[0-9]{8}$'
           AND to_date(right(c.relname, 8), 'YYYYMMDD') < today - keep
    LOOP
        BEGIN
            EXECUTE format('TRUNCATE %I', name); -- asks for no lock on concordat_inbox, and gives the disk back
            BEGIN
                EXECUTE format('DROP TABLE %I', name);
            EXCEPTION WHEN lock_not_available THEN
                EXIT;
            END;
        EXCEPTION WHEN lock_not_available THEN
            CONTINUE;
        END;
    END LOOP;
    -- Of days that had no partition. Ids without a day have the first one of 1970, and stay.
    DELETE FROM concordat_inbox_default WHERE day > DATE '1970-01-01' AND day < today - keep;
    FOR wanted IN SELECT today + n FROM generate_series(-1, 3) AS n LOOP
        name := 'concordat_inbox_' || to_char(wanted, 'YYYYMMDD');
        IF to_regclass(name) IS NULL AND NOT EXISTS (SELECT FROM concordat_inbox_default WHERE day = wanted) THEN
            BEGIN
                EXECUTE format('CREATE TABLE %I (LIKE concordat_inbox INCLUDING ALL)', name);
                EXECUTE format('ALTER TABLE concordat_inbox ATTACH PARTITION %I FOR VALUES FROM (%L) TO (%L)',
                               name, wanted, wanted + 1);
            EXCEPTION WHEN lock_not_available THEN
                EXIT;
            END;
        END IF;
    END LOOP;
END $$;
