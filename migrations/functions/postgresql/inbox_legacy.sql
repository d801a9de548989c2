-- The table concordat_inbox. It has the ids of dead letters, and those that versions up to 0.9.0 have stored. Consumers
-- up to 0.5.0 stored their ids only there, and without offsets, so no migration can move them to concordat_inbox_id.

-- No library calls this. Installers recognise migration 000016 by it, and would run that migration again without it.
-- It is concordat_receive() for ids that are text. True: skip the record. An unknown record is an error.
CREATE OR REPLACE FUNCTION concordat_seen(
    consumer text, topic text, partition integer, record_offset bigint, time_ms bigint, id text DEFAULT NULL,
    source text DEFAULT NULL, created_ms bigint DEFAULT NULL, keep_days integer DEFAULT 8) RETURNS boolean
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    verdict integer;
BEGIN
    PERFORM pg_advisory_xact_lock(concordat_inbox_lock_key($1, $2, $3)); -- its callers may rely on taking turns
    verdict := concordat_receive($1, $2, $3, $4, $5, convert_to(id, 'UTF8'), convert_to(source, 'UTF8'), created_ms, keep_days);
    IF verdict = 2 THEN
        RAISE EXCEPTION 'the inbox cannot know whether consumer % has processed offset % of %[%]', $1, $4, $2, $3
            USING HINT = 'Run `concordat inbox settle --database URL --consumer NAME --topic TOPIC --processed-from OFFSET`.';
    END IF;
    RETURN verdict <> 0;
END $$;

-- No record before a position is newer than this.
CREATE OR REPLACE FUNCTION concordat_inbox_until_ms(newest_ms bigint, updated_at timestamptz) RETURNS bigint
LANGUAGE sql STABLE AS $$
    SELECT greatest(newest_ms, (date_part('epoch', updated_at) * 1000)::bigint)
$$;

-- Returns how far older consumers have come. The caller that moves the position locks it, and stores their progress.
CREATE OR REPLACE FUNCTION concordat_inbox_read_legacy(the_consumer text, the_topic text, the_partition integer, is_mover boolean)
RETURNS concordat_inbox_legacy
LANGUAGE plpgsql AS $$
DECLARE
    state  record;
    legacy concordat_inbox_legacy;
BEGIN
    IF is_mover THEN
        PERFORM FROM concordat_inbox_position WHERE (consumer, topic, partition) = ($1, $2, $3) FOR UPDATE;
        IF NOT FOUND THEN
            INSERT INTO concordat_inbox_position AS p VALUES ($1, $2, $3, 0, 0)
            ON CONFLICT (consumer, topic, partition) DO UPDATE SET skipped = p.skipped;
        END IF;
    END IF;
    SELECT p.next_offset, p.newest_ms, p.updated_at,
           (SELECT c.moved_at FROM concordat_inbox_cursor c WHERE (c.consumer, c.topic, c.partition) = ($1, $2, $3)),
           (SELECT l FROM concordat_inbox_legacy l WHERE (l.consumer, l.topic, l.partition) = ($1, $2, $3)) AS stored
      INTO state FROM concordat_inbox_position p WHERE (p.consumer, p.topic, p.partition) = ($1, $2, $3);
    legacy := coalesce(state.stored, ROW($1, $2, $3, 0, 0, '1970-01-01', NULL, 0)::concordat_inbox_legacy);
    IF state.updated_at IS NOT DISTINCT FROM state.moved_at THEN
        RETURN legacy;
    END IF;
    IF state.next_offset > 0 THEN
        legacy.next_offset := state.next_offset;
        legacy.until_ms := concordat_inbox_until_ms(state.newest_ms, state.updated_at);
        legacy.noticed := (now() AT TIME ZONE 'UTC')::date;
        IF concordat_inbox_until_ms(0, state.updated_at) > legacy.settled_ms THEN
            legacy.processed_from := NULL;
        END IF;
    END IF;
    IF is_mover THEN
        INSERT INTO concordat_inbox_cursor VALUES ($1, $2, $3, state.updated_at)
        ON CONFLICT (consumer, topic, partition) DO UPDATE SET moved_at = state.updated_at;
        INSERT INTO concordat_inbox_legacy VALUES (legacy.*) ON CONFLICT (consumer, topic, partition) DO UPDATE
           SET next_offset = legacy.next_offset, until_ms = legacy.until_ms, noticed = legacy.noticed, processed_from = legacy.processed_from;
    END IF;
    RETURN legacy;
END $$;

CREATE OR REPLACE FUNCTION concordat_inbox_legacy_row(
    consumer text, topic text, partition integer, record_offset bigint, time_ms bigint, id bytea, source bytea, created_ms bigint)
RETURNS concordat_inbox
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN ROW(DATE '1970-01-01' + least(greatest(coalesce(created_ms, time_ms), 0) / 86400000, 2000000000)::integer, consumer,
               CASE WHEN coalesce(id, '') = '' THEN format('%s/%s/%s', left(topic, 160), $3, record_offset)
                    WHEN length(id) <= 200 AND encode(id, 'hex') ~ '^(?:[2-6].|7[^f])*$' THEN convert_from(id, 'UTF8') -- printable ASCII
                    ELSE 'sha256:' || encode(sha256(id), 'hex') END,
               concordat_inbox_identity($2, $3, $4, $5, id, source));
END $$;

-- Stores the row of a dead letter, and returns whether it is new.
CREATE OR REPLACE FUNCTION concordat_inbox_enter_legacy(old_row concordat_inbox) RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
    other uuid;
BEGIN
    FOR attempt IN 1..2 LOOP
        INSERT INTO concordat_inbox VALUES (old_row.*) ON CONFLICT DO NOTHING;
        IF FOUND THEN
            RETURN true;
        END IF;
        SELECT i.identity INTO other FROM concordat_inbox i
         WHERE (i.day, i.consumer, i.message_id) = (old_row.day, old_row.consumer, old_row.message_id);
        IF NOT FOUND THEN
            RAISE serialization_failure USING MESSAGE = 'another transaction is acting on this record',
                                              HINT = 'If this lasts, look for triggers and policies on concordat_inbox.';
        END IF;
        EXIT WHEN coalesce(other = old_row.identity, attempt = 1);
        old_row.message_id := 'identity:' || old_row.identity::text; -- two sources gave one id to different messages
        IF attempt = 2 THEN
            RETURN true; -- that text is the id of a third message
        END IF;
    END LOOP;
    RETURN false;
END $$;

CREATE OR REPLACE FUNCTION concordat_inbox_had(old_row concordat_inbox) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN EXISTS (SELECT FROM concordat_inbox i WHERE (i.day, i.consumer) = (old_row.day, old_row.consumer)
                      AND i.message_id IN (old_row.message_id, 'identity:' || old_row.identity::text)
                      AND coalesce(i.identity = old_row.identity, true));
END $$;

CREATE OR REPLACE FUNCTION concordat_inbox_had_on_other_day(old_row concordat_inbox, first_day date, last_day date) RETURNS boolean
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    days date[] := ARRAY(SELECT first_day + n FROM generate_series(0, last_day - first_day) n WHERE first_day + n <> old_row.day);
BEGIN
    RETURN EXISTS (SELECT FROM concordat_inbox i WHERE i.day = ANY (days) AND i.consumer = old_row.consumer
                      AND i.message_id IN (old_row.message_id, 'identity:' || old_row.identity::text) AND i.identity = old_row.identity);
END $$;

-- Whether an older consumer may have applied a copy of the record from a retry topic. It stored the id under that topic.
CREATE OR REPLACE FUNCTION concordat_inbox_may_have_retried(legacy concordat_inbox_legacy, id bytea, source bytea, keep_days integer)
RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
DECLARE
    today date := (now() AT TIME ZONE 'UTC')::date;
    retry text;
BEGIN
    FOR retry IN SELECT DISTINCT p.topic FROM concordat_inbox_position p
                  WHERE p.consumer = legacy.consumer AND p.topic <> legacy.topic AND concordat_inbox_is_retry(p.topic, legacy.topic)
    LOOP
        IF coalesce(id, '') = '' OR concordat_inbox_had_on_other_day(
                concordat_inbox_legacy_row(legacy.consumer, retry, 0, 0, 0, id, source, NULL), today - keep_days, today) THEN
            RETURN true;
        END IF;
    END LOOP;
    RETURN false;
END $$;

-- Whether maintenance may have deleted this day's rows of concordat_inbox.
CREATE OR REPLACE FUNCTION concordat_inbox_lost_day(day date, keep_days integer) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
DECLARE
    age integer := (now() AT TIME ZONE 'UTC')::date - day;
BEGIN
    IF has_table_privilege(to_regclass('concordat_inbox_retention'), 'SELECT') THEN
        keep_days := least(keep_days, (SELECT (now() AT TIME ZONE 'UTC')::date - kept_since FROM concordat_inbox_retention));
    END IF;
    RETURN day > DATE '1970-01-01' AND (age > keep_days OR age > 0 AND to_regclass('concordat_inbox_' || to_char(day, 'YYYYMMDD')) IS NULL);
END $$;
