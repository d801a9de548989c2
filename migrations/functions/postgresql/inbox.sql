-- The inbox: a consumer acts on each record of Kafka once. docs/internals/inbox.md explains the tables.
--
--   the record                                           concordat_receive()
--   has a stored id                                      1: a repeat
--   has the offset and time of an expired id             1: a repeat
--   may have been processed, but no table can prove it   2: unknown, until an operator settles it
--   any other                                            0: new. Act on it in this transaction

-- The first call in the transaction of the effect. docs/guides/events.md has the arguments. `legacy_id` and
-- `legacy_source` are what a library up to 0.5.0 made of bytes that are not text. A batch may leave `moves` off, except
-- for the first, the newest and the last record of each partition.
--
-- A dead letter has a `legacy_id` and no `id`. Only concordat_inbox gets that id, where an operator can delete it.
CREATE OR REPLACE FUNCTION concordat_receive(
    consumer text, topic text, partition integer, record_offset bigint, time_ms bigint, id bytea DEFAULT NULL,
    source bytea DEFAULT NULL, created_ms bigint DEFAULT NULL, keep_days integer DEFAULT 8,
    origin_topic text DEFAULT NULL, origin_partition integer DEFAULT NULL, origin_offset bigint DEFAULT NULL,
    origin_ms bigint DEFAULT NULL, legacy_id bytea DEFAULT NULL, legacy_source bytea DEFAULT NULL,
    moves boolean DEFAULT true) RETURNS integer
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    today    date := (now() AT TIME ZONE 'UTC')::date;
    keep     integer := coalesce(keep_days, 8);
    entry    concordat_inbox_id;
    old_row  concordat_inbox := concordat_inbox_legacy_row($1, $2, $3, $4, $5, coalesce(legacy_id, id), coalesce(legacy_source, source), created_ms);
    is_lossy boolean := false;
    -- Of parallel handlers, one moves the position. The others do not wait for it.
    is_mover boolean := moves AND pg_try_advisory_xact_lock(concordat_inbox_lock_key($1, $2, $3));
    legacy   concordat_inbox_legacy;
    state    record;
    is_parked boolean := true; -- perhaps
    verdict  text;
    is_seen  boolean;
BEGIN
    IF is_mover THEN -- usually no older consumer has moved the position
        SELECT l, c.parked_below INTO state FROM concordat_inbox_position p
          JOIN concordat_inbox_cursor c ON (c.consumer, c.topic, c.partition, c.moved_at) = ($1, $2, $3, p.updated_at)
          JOIN concordat_inbox_legacy l ON (l.consumer, l.topic, l.partition) = ($1, $2, $3)
         WHERE (p.consumer, p.topic, p.partition) = ($1, $2, $3) FOR UPDATE OF p;
    END IF;
    IF FOUND THEN
        legacy := state.l;
        is_parked := $4 < state.parked_below;
    ELSE
        legacy := concordat_inbox_read_legacy($1, $2, $3, is_mover);
    END IF;
    IF origin_topic <> $2 AND NOT concordat_inbox_is_retry($2, origin_topic) THEN
        origin_topic := NULL;
    END IF;
    IF num_nulls(origin_topic, origin_partition, origin_offset, origin_ms) = 0 THEN
        entry := ROW(NULL, origin_offset, origin_ms, origin_partition, NULL, 0, $1, origin_topic, hashtext(encode(id, 'hex')));
    ELSE
        entry := ROW(old_row.identity, $4, $5, $3, NULL, 0, $1, $2, hashtext(encode(id, 'hex')));
    END IF;
    IF num_nonnulls(origin_topic, legacy_id, legacy_source) > 0 THEN
        entry.identity := concordat_inbox_identity(CASE WHEN id <> '' THEN coalesce(origin_topic, $2) ELSE entry.topic END,
                                                   entry.partition, entry.record_offset, entry.time_ms, id, source);
        -- A library has replaced bytes by U+FFFD, so different ids have the same old row.
        is_lossy := position(decode('efbfbd', 'hex') IN coalesce(legacy_id, '') || coalesce(legacy_source, '')) > 0;
    END IF;
    entry.day := CASE WHEN entry.time_ms > 0 THEN greatest(today, DATE '1970-01-01' + least(entry.time_ms / 86400000, 2932000)::integer)
                      ELSE DATE '9999-01-01' END; -- without a time stamp, an offset proves nothing
    -- No id expires within a day of its time stamp.
    IF entry.time_ms < date_part('epoch', now()) * 1000 - 3600000 OR $4 < legacy.next_offset OR entry.identity <> old_row.identity THEN
        verdict := concordat_inbox_recall(entry, old_row, is_lossy, legacy, $4, $5, keep, coalesce(legacy_id, id), coalesce(legacy_source, source));
    END IF;
    IF verdict = 'unknown' THEN
        IF NOT EXISTS (SELECT FROM concordat_inbox_parked p WHERE p.is_discarded
                          AND (p.consumer, p.topic, p.partition, p.record_offset, p.time_ms) = ($1, $2, $3, $4, $5)) THEN
            RETURN 2;
        END IF;
    END IF;
    IF is_parked THEN
        DELETE FROM concordat_inbox_parked p WHERE (p.consumer, p.topic, p.partition, p.record_offset, p.time_ms) = ($1, $2, $3, $4, $5)
        RETURNING p.is_discarded INTO is_seen;
    END IF;
    is_seen := is_seen IS TRUE OR verdict IS NOT NULL;
    IF verdict IS DISTINCT FROM 'expired' THEN
        IF NOT concordat_inbox_enter(entry) THEN
            is_seen := true;
        END IF;
        IF coalesce(id, '') = '' AND legacy_id IS NOT NULL THEN
            is_seen := NOT concordat_inbox_enter_legacy(old_row) OR is_seen;
        -- The old row names no origin, and topics can share a retry topic. There it counts only after an older consumer.
        ELSIF NOT is_seen AND NOT is_lossy AND (coalesce(origin_topic, $2) = $2 OR $4 < legacy.next_offset)
              -- The query would lock all partitions, so it is skipped if that of the record's day is empty.
              AND pg_relation_size(to_regclass('concordat_inbox_' || to_char(old_row.day, 'YYYYMMDD'))) IS DISTINCT FROM 0 THEN
            is_seen := concordat_inbox_had(old_row);
        END IF;
        IF legacy.noticed >= today - keep AND NOT is_seen AND NOT is_lossy AND coalesce(origin_topic, $2) = $2 THEN
            is_seen := concordat_inbox_had_on_other_day(old_row, today - keep, legacy.noticed);
        END IF;
    END IF;
    IF is_mover THEN
        WITH mark AS (UPDATE concordat_inbox_cursor c SET moved_at = now()
                       WHERE (c.consumer, c.topic, c.partition) = ($1, $2, $3) AND c.moved_at IS DISTINCT FROM now())
        UPDATE concordat_inbox_position p
           SET next_offset = CASE WHEN $5 > concordat_inbox_until_ms(p.newest_ms, p.updated_at) THEN $4 + 1 -- a recreated topic
                                  ELSE greatest(p.next_offset, $4 + 1) END,
               newest_ms = greatest(p.newest_ms, $5), skipped = p.skipped + is_seen::integer, updated_at = now()
         WHERE (p.consumer, p.topic, p.partition) = ($1, $2, $3);
    END IF;
    RETURN is_seen::integer;
END $$;

-- Whether the caller has the privileges that concordat_receive() needs. Consumers check it before their first record.
CREATE OR REPLACE FUNCTION concordat_may_receive() RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path FROM CURRENT AS $$
BEGIN
    RETURN has_table_privilege('concordat_inbox_id', 'INSERT') AND has_table_privilege('concordat_inbox_id', 'UPDATE')
       AND has_table_privilege('concordat_inbox_cursor', 'UPDATE') AND has_table_privilege('concordat_inbox_legacy', 'UPDATE')
       AND has_table_privilege('concordat_inbox_offsets', 'SELECT') AND has_table_privilege('concordat_inbox_parked', 'DELETE');
END $$;

CREATE OR REPLACE FUNCTION concordat_inbox_lock_key(consumer text, topic text, partition integer) RETURNS bigint
LANGUAGE sql STABLE AS $$
    SELECT hashtextextended(format('concordat inbox %s %s %s', $3, $2, $1), 0)
$$;

-- Only a retry has the effect of its original. A dead letter has another, and other topics may just carry the headers on.
CREATE OR REPLACE FUNCTION concordat_inbox_is_retry(topic text, original text) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT (topic ~* 'retry' OR replace(topic, original, '') ~ '^[._-][0-9]+$') AND replace(topic, original, '') !~* 'dl[tq]|dead'
$$;

-- Lengths keep the parts apart.
CREATE OR REPLACE FUNCTION concordat_inbox_identity(
    topic text, partition integer, record_offset bigint, time_ms bigint, id bytea, source bytea) RETURNS uuid
LANGUAGE plpgsql STABLE AS $$
BEGIN
    source := coalesce(source, '');
    RETURN left(encode(sha256(
        CASE WHEN id <> '' THEN convert_to(format('%s %s %s', octet_length(topic), length(source), topic), 'UTF8') || source || id
             ELSE convert_to(format('%s %s/%s/%s', topic, $2, record_offset, time_ms), 'UTF8') END), 'hex'), 32)::uuid;
END $$;

-- Stores the id, and returns whether it is new. It waits for a transaction that has stored the same id.
CREATE OR REPLACE FUNCTION concordat_inbox_enter(entry concordat_inbox_id) RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO concordat_inbox_id VALUES (entry.*) ON CONFLICT DO NOTHING;
    IF FOUND THEN
        RETURN true;
    END IF;
    IF EXISTS (SELECT FROM concordat_inbox_id i WHERE (i.identity, i.consumer, i.topic, i.partition, i.record_offset, i.time_ms)
                   = (entry.identity, entry.consumer, entry.topic, entry.partition, entry.record_offset, entry.time_ms)) THEN
        RETURN false;
    END IF;
    -- The repeat has another place. Its id stays until that place has its bit.
    UPDATE concordat_inbox_id i SET day = greatest(i.day, entry.day + 1), repeats = i.repeats + 1
     WHERE (i.identity, i.consumer) = (entry.identity, entry.consumer);
    IF NOT FOUND THEN
        RAISE serialization_failure USING MESSAGE = 'the id of this record has just expired, or a trigger keeps it out of concordat_inbox_id';
    END IF;
    entry.identity := concordat_inbox_identity(entry.topic, entry.partition, entry.record_offset, entry.time_ms, NULL, NULL);
    INSERT INTO concordat_inbox_id VALUES (entry.*) ON CONFLICT DO NOTHING;
    RETURN false;
END $$;

-- Whether an id has expired whose record is at least as new as this one. Only the partition's last block is read.
CREATE OR REPLACE FUNCTION concordat_inbox_has_expired_since(entry concordat_inbox_id) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT max(o.newest_ms) >= entry.time_ms FROM concordat_inbox_offsets o
             WHERE (o.consumer, o.topic, o.partition) = (entry.consumer, entry.topic, entry.partition)
             GROUP BY o.block ORDER BY o.block DESC LIMIT 1) IS TRUE;
END $$;

-- What the tables know of an older record: 'processed', 'expired' (processed, but the id is gone), 'unknown', or NULL.
CREATE OR REPLACE FUNCTION concordat_inbox_recall(
    entry concordat_inbox_id, old_row concordat_inbox, is_lossy boolean, legacy concordat_inbox_legacy,
    the_offset bigint, the_ms bigint, keep_days integer, old_id bytea, old_source bytea) RETURNS text
LANGUAGE plpgsql STABLE AS $$ -- STABLE gives all statements one snapshot, so maintenance cannot move an id between them
DECLARE
    is_legacy boolean := the_offset < legacy.next_offset AND the_ms <= legacy.until_ms;
    bit       record;
BEGIN
    SELECT bool_or(entry.time_ms BETWEEN o.oldest_ms AND o.newest_ms AND NOT o.is_mixed) AS is_ours,
           bool_or(entry.time_ms BETWEEN o.oldest_ms AND o.newest_ms) AS may_be_ours INTO bit
      FROM concordat_inbox_offsets o
     WHERE (o.consumer, o.topic, o.partition, o.block) = (entry.consumer, entry.topic, entry.partition, entry.record_offset >> 11)
       AND get_bit(o.bits, (entry.record_offset & 2047)::integer) = 1;
    IF bit.is_ours THEN
        RETURN 'expired';
    END IF;
    IF EXISTS (SELECT FROM concordat_inbox_id i WHERE i.identity IN (entry.identity, old_row.identity) AND i.consumer = entry.consumer
                  AND (i.identity = entry.identity OR (i.partition, i.record_offset) = (legacy.partition, the_offset))) THEN
        RETURN 'processed';
    END IF;
    IF NOT is_legacy AND bit.may_be_ours IS NULL THEN
        RETURN NULL;
    END IF;
    IF concordat_inbox_had(old_row) THEN
        IF NOT is_lossy THEN
            RETURN 'processed';
        END IF;
    ELSIF bit.may_be_ours IS NOT TRUE AND NOT concordat_inbox_lost_day(old_row.day, keep_days)
          AND (is_legacy OR NOT concordat_inbox_has_expired_since(entry))
          AND NOT (is_legacy AND concordat_inbox_may_have_retried(legacy, old_id, old_source, keep_days)) THEN
        RETURN NULL;
    END IF;
    -- Another record had this offset. If this one is older than the position, the topic can be a copy with other offsets.
    IF NOT is_legacy AND NOT bit.may_be_ours AND NOT EXISTS (
            SELECT FROM concordat_inbox_position p WHERE (p.consumer, p.topic, p.partition) = (legacy.consumer, legacy.topic, legacy.partition)
               AND the_offset < p.next_offset AND the_ms <= concordat_inbox_until_ms(p.newest_ms, p.updated_at)) THEN
        RETURN NULL;
    END IF;
    RETURN CASE WHEN legacy.processed_from IS NULL OR the_ms > legacy.settled_ms THEN 'unknown'
                WHEN EXISTS (SELECT FROM concordat_inbox_parked p WHERE NOT p.is_discarded -- a settlement does not cover it
                                AND (p.consumer, p.topic, p.partition, p.record_offset, p.time_ms)
                                  = (legacy.consumer, legacy.topic, legacy.partition, the_offset, the_ms)) THEN NULL
                WHEN the_offset >= legacy.processed_from THEN 'expired' END;
END $$;
