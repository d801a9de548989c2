-- The outbox: events that a service writes with its business rows, and that concordat-relay forwards to Kafka.
--
--   state of an event  table                    leaves it by
--   waiting            concordat_outbox         the relay, which publishes and deletes it
--   parked             concordat_outbox_parked  replay_parked: waiting; skip_parked: dead
--   dead               concordat_outbox_dead    replay_dead: waiting

-- Publishes with the transaction that calls it; the event's id. Key and payload become UTF-8, byte for byte as they
-- were given.
CREATE OR REPLACE FUNCTION concordat_publish(
    topic text, payload text, key text DEFAULT NULL, type text DEFAULT '', headers text DEFAULT NULL) RETURNS uuid
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    event uuid := gen_random_uuid();
BEGIN
    IF topic !~ '^[A-Za-z0-9._-]*$' THEN
        RAISE invalid_parameter_value USING MESSAGE = 'topic may hold letters, digits, ''.'', ''_'' and ''-'' only';
    END IF;
    INSERT INTO concordat_outbox (event_id, topic, key, type, headers, payload)
    VALUES (event, topic, convert_to(key, 'UTF8'), coalesce(type, ''), headers::jsonb, convert_to(payload, 'UTF8'));
    RETURN event;
END $$;

-- The span context is a Java properties file. The time of the event is that of its row, as it is with the router.
CREATE OR REPLACE FUNCTION concordat_outbox_debezium_insert() RETURNS trigger
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    parent text := substring(NEW.tracingspancontext FROM '(?n)^traceparent=([0-9a-f-]{55})');
BEGIN
    NEW.id := coalesce(NEW.id, gen_random_uuid());
    INSERT INTO concordat_outbox (event_id, topic, key, type, headers, payload, by_view)
    VALUES (NEW.id, NEW.aggregatetype, convert_to(NEW.aggregateid, 'UTF8'), coalesce(NEW.type, ''),
            CASE WHEN parent IS NOT NULL THEN jsonb_build_object('traceparent', parent) END,
            convert_to(NEW.payload, 'UTF8'), true);
    RETURN NEW;
END $$;

-- Counted as deleted, which object-relational mappers insist on; the row goes when it is published.
CREATE OR REPLACE FUNCTION concordat_outbox_debezium_delete() RETURNS trigger
LANGUAGE plpgsql AS $$
BEGIN
    RETURN OLD;
END $$;

-- Lets a parked key go on, with the refused row first. False: the key is not parked.
CREATE OR REPLACE FUNCTION concordat_outbox_replay_parked(parked_topic text, parked_key bytea) RETURNS boolean
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
    DELETE FROM concordat_outbox_parked WHERE topic = parked_topic AND key = parked_key;
    RETURN FOUND;
END $$;

-- Lets a parked key go on without the refused event, which is kept as a dead row. Another event may have its id by now.
CREATE OR REPLACE FUNCTION concordat_outbox_skip_parked(parked_topic text, parked_key bytea) RETURNS boolean
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    entry concordat_outbox_parked;
BEGIN
    DELETE FROM concordat_outbox_parked WHERE topic = parked_topic AND key = parked_key RETURNING * INTO entry;
    IF NOT FOUND THEN
        RETURN false;
    END IF;
    WITH taken AS (
        DELETE FROM concordat_outbox o
         WHERE o.id = entry.row_id AND o.event_id = entry.event_id
           AND o.bucket = (hashtext(encode(parked_key, 'hex')) & 63)::smallint
        RETURNING o.*)
    INSERT INTO concordat_outbox_dead (row_id, event_id, created_at, topic, key, type, headers, payload, reason, detail)
    SELECT id, event_id, created_at, topic, key, type, headers, payload, entry.reason, entry.detail FROM taken;
    RETURN true;
END $$;

-- Puts a dead row back at the end of its key, with the same event id. False: no such row.
CREATE OR REPLACE FUNCTION concordat_outbox_replay_dead(dead_id bigint) RETURNS boolean
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
    WITH taken AS (DELETE FROM concordat_outbox_dead WHERE id = dead_id RETURNING *)
    INSERT INTO concordat_outbox (event_id, topic, key, type, headers, payload)
    SELECT event_id, topic, key, type, headers, payload FROM taken;
    RETURN FOUND;
END $$;
