-- The inbox: a consumer acts on each record of Kafka once. Ids are forgotten after some days, positions never.
--
--   the record                                        concordat_seen()
--   has a stored id                                   seen
--   is behind the position, and its day is forgotten  seen
--   any other                                         stores id and position; not seen

-- True: this consumer has acted on the record before, so skip it. False: act on it in this transaction. `time_ms` is
-- the record's time stamp; `id` its header `id` or `ce_id`, `source` its header `ce_source`. `created_ms` is the header
-- `outbox-created-at`, or 0 where the topic has LogAppendTime. `keep_days` is what concordat_inbox_maintain() keeps.
CREATE OR REPLACE FUNCTION concordat_seen(
    consumer text, topic text, partition integer, record_offset bigint, time_ms bigint, id text DEFAULT NULL,
    source text DEFAULT NULL, created_ms bigint DEFAULT NULL, keep_days integer DEFAULT 8) RETURNS boolean
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
#variable_conflict use_column
<<here>>
DECLARE
    today    date := (now() AT TIME ZONE 'UTC')::date;
    written  date := DATE '1970-01-01' + (coalesce(created_ms, time_ms) / 86400000)::integer;
    -- Lengths keep the parts apart.
    parts    text := CASE WHEN id <> '' THEN format('%s %s %s%s%s', octet_length(topic), octet_length(coalesce(source, '')), topic, source, id)
                          ELSE format('%s %s/%s/%s', topic, partition, record_offset, time_ms) END;
    identity uuid := left(encode(sha256(convert_to(parts, 'UTF8')), 'hex'), 32);
    name     text := CASE WHEN coalesce(id, '') = '' THEN format('%s/%s/%s', left(topic, 160), partition, record_offset)
                          WHEN id ~ '^[ -~]{1,200}$' THEN id
                          ELSE 'sha256:' || encode(sha256(convert_to(id, 'UTF8')), 'hex') END;
    before   record;
    other    record;
BEGIN
    SELECT p.next_offset, greatest(p.newest_ms, (extract(epoch FROM p.updated_at) * 1000)::bigint) AS time_ms INTO before
      FROM concordat_inbox_position p WHERE (p.consumer, p.topic, p.partition) = ($1, $2, $3) FOR UPDATE;
    INSERT INTO concordat_inbox_position AS p (consumer, topic, partition, next_offset, newest_ms) VALUES ($1, $2, $3, $4 + 1, $5)
    ON CONFLICT (consumer, topic, partition) DO UPDATE SET updated_at = now(), newest_ms = greatest(p.newest_ms, excluded.newest_ms),
        next_offset = CASE WHEN excluded.newest_ms > before.time_ms THEN excluded.next_offset -- another topic with the same name
                           ELSE greatest(p.next_offset, excluded.next_offset) END;
    -- Positions are kept for ever. Ids are forgotten after some days, and tell nothing of records from before.
    IF $4 < before.next_offset AND $5 <= before.time_ms AND written > DATE '1970-01-01'
       AND (written < today - keep_days OR written < today AND to_regclass('concordat_inbox_' || to_char(written, 'YYYYMMDD')) IS NULL) THEN
        UPDATE concordat_inbox_position p SET skipped = p.skipped + 1 WHERE (p.consumer, p.topic, p.partition) = ($1, $2, $3);
        RETURN true;
    END IF;
    FOR attempt IN 1..2 LOOP
        INSERT INTO concordat_inbox (day, consumer, message_id, identity) VALUES (written, $1, name, here.identity) ON CONFLICT DO NOTHING;
        IF FOUND THEN
            RETURN false;
        END IF;
        SELECT i.identity INTO other FROM concordat_inbox i WHERE (i.day, i.consumer, i.message_id) = (written, $1, name);
        IF NOT FOUND THEN -- at this isolation level it is not visible yet, or a trigger keeps rows out
            RAISE serialization_failure USING MESSAGE = 'another transaction is acting on this record';
        END IF;
        EXIT WHEN coalesce(other.identity = here.identity, true);
        name := 'identity:' || here.identity::text; -- two sources gave one id to different messages
    END LOOP;
    UPDATE concordat_inbox_position p SET skipped = p.skipped + 1 WHERE (p.consumer, p.topic, p.partition) = ($1, $2, $3);
    RETURN true;
END $$;

-- Makes the partitions of the coming days, and forgets what is older than "keep". What would have to wait for longer
-- than a moment is left for the next call: days are made ahead, and ids of a day without a partition go to the default
-- one. Keep must be longer than the topics' retention: what is forgotten would be acted on again if it were still
-- delivered. Several callers may run it at once.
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
