-- The raw facts from which `concordat check` judges a database. openapi.yaml describes them as DatabaseFacts.
--
-- Nothing here changes a state. A member that the login may not read is null, as is one whose table is missing.
-- Each query reads a bounded number of rows.

-- The names in synchronous_standby_names, in lowercase. The name '*' matches every sender of WAL.
CREATE OR REPLACE FUNCTION concordat_standby_names() RETURNS text[]
LANGUAGE sql AS $$
    SELECT ARRAY(
        SELECT lower(coalesce(replace(parts[1], '""', '"'), parts[2]))
          FROM regexp_matches(
                   regexp_replace(current_setting('synchronous_standby_names'), '^\s*((first|any)\s+)?[0-9]+\s*\(', '', 'i'),
                   '"((?:[^"]|"")*)"|([^\s,()"]+)', 'g') AS parts)
$$;

-- The standbys that synchronous_standby_names lists. Without pg_read_all_stats a login sees only their names.
CREATE OR REPLACE FUNCTION concordat_standbys() RETURNS integer
LANGUAGE sql AS $$
    SELECT count(*)::integer FROM pg_stat_replication r
     WHERE coalesce(r.sync_state <> 'async' AND r.state = 'streaming', true)
       AND concordat_standby_names() && ARRAY['*', lower(r.application_name)]
       AND NOT EXISTS (SELECT FROM pg_replication_slots s WHERE s.active_pid = r.pid AND s.slot_type = 'logical')
$$;

-- The logical slots whose subscribers can confirm a commit in place of a standby. Under '*' a slot counts even while its
-- subscriber is away, because the subscriber can return before the standby does.
CREATE OR REPLACE FUNCTION concordat_synchronous_subscribers() RETURNS text[]
LANGUAGE plpgsql AS $$
BEGIN
    RETURN ARRAY(SELECT s.slot_name::text FROM pg_replication_slots s LEFT JOIN pg_stat_replication r ON r.pid = s.active_pid
                  WHERE s.slot_type = 'logical' AND concordat_standby_names() && ARRAY['*', lower(r.application_name)]
                  ORDER BY 1 LIMIT 10);
EXCEPTION WHEN insufficient_privilege THEN
    RETURN NULL;
END $$;

-- How long the server can keep this session and its locks after the client's machine has vanished. NULL if the client
-- is on the server's machine. Without tcp_user_timeout, the kernel's tcp_retries2 limits the wait for an unacknowledged
-- answer. SQL cannot read that setting, so only the keepalives count then.
CREATE OR REPLACE FUNCTION concordat_silent_client_seconds() RETURNS bigint
LANGUAGE sql AS $$
    SELECT CASE WHEN limit_ms > 0 THEN greatest(idle + pause, limit_ms / 1000) ELSE idle + pause * probes END
      FROM (SELECT current_setting('tcp_keepalives_idle')::bigint, current_setting('tcp_keepalives_interval')::bigint,
                   current_setting('tcp_keepalives_count')::bigint, current_setting('tcp_user_timeout')::bigint
           ) AS tcp (idle, pause, probes, limit_ms)
     WHERE inet_client_addr() <> inet_server_addr() AND NOT inet_client_addr() << '127.0.0.0/8'
$$;

-- How many more sessions the server has room for, without those reserved for superusers or for a role that this login lacks.
-- Background workers count too, although they have their own slots, so the number can be a little too low.
CREATE OR REPLACE FUNCTION concordat_free_connections() RETURNS integer
LANGUAGE plpgsql AS $$
BEGIN
    RETURN greatest(0, current_setting('max_connections')::integer - current_setting('superuser_reserved_connections')::integer
                       - CASE WHEN NOT pg_has_role(to_regrole('pg_use_reserved_connections'), 'USAGE')
                              THEN current_setting('reserved_connections', true)::integer ELSE 0 END
                       - (SELECT sum(numbackends) FROM pg_stat_database));
EXCEPTION WHEN insufficient_privilege THEN
    RETURN NULL;
END $$;

-- Hosted servers withhold or lack some of these functions, each with an error of its own.
CREATE OR REPLACE FUNCTION concordat_server_facts(
    OUT system text, OUT timeline integer, OUT standbys integer, OUT archiver jsonb)
LANGUAGE plpgsql AS $$
BEGIN
    BEGIN
        system := (pg_control_system()).system_identifier;
    EXCEPTION WHEN OTHERS THEN NULL;
    END;
    BEGIN
        IF pg_is_in_recovery() THEN
            timeline := (pg_control_checkpoint()).timeline_id;
        ELSE -- after a promotion the last checkpoint has the old timeline for minutes
            timeline := ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::integer;
        END IF;
    EXCEPTION WHEN OTHERS THEN NULL;
    END;
    BEGIN
        standbys := concordat_standbys();
    EXCEPTION WHEN OTHERS THEN NULL;
    END;
    BEGIN
        SELECT jsonb_build_object('is_failing', is_failing, 'failed_wal', CASE WHEN is_failing THEN last_failed_wal END,
                   'has_command', current_setting('archive_command') !~ '^\s*(|\(disabled\)|((/usr)?/bin/)?true|:|exit 0|cd \.)\s*$'
                                  OR coalesce(current_setting('archive_library', true), '') <> '')
          INTO archiver
          FROM pg_stat_archiver, coalesce(last_failed_time > coalesce(last_archived_time, '-infinity'), false) AS is_failing;
    EXCEPTION WHEN OTHERS THEN NULL;
    END;
END $$;

CREATE OR REPLACE FUNCTION concordat_old_branches() RETURNS jsonb
LANGUAGE plpgsql AS $$
DECLARE
    prefix text := concordat_gid_prefix() || ':';
    latest timestamptz := clock_timestamp() - interval '60 s';
BEGIN
    RETURN (SELECT coalesce(jsonb_agg(jsonb_build_object('xid', o.xid, 'branch', o.branch,
                'participant', (SELECT b.context::jsonb -> 'participant' FROM concordat_branch b
                                 WHERE (b.xid, b.branch) = (o.xid COLLATE "C", o.branch)),
                'age_seconds', floor(extract(epoch FROM clock_timestamp() - o.since))::bigint) ORDER BY o.since), '[]')
        FROM (SELECT parts[1] COLLATE "C" AS xid, parts[2]::integer AS branch, prepared AS since
                FROM pg_prepared_xacts,
                     regexp_match(substr(gid, length(prefix) + 1), '^([A-Za-z0-9._-]{1,64}):([0-9]{1,5})$') AS parts
               WHERE database = current_database() AND starts_with(gid, prefix) AND parts IS NOT NULL AND prepared < latest
              UNION ALL
              (SELECT xid, branch, created_at FROM concordat_branch WHERE reserved AND created_at < latest ORDER BY created_at LIMIT 20)
              ORDER BY since LIMIT 20) o);
EXCEPTION WHEN insufficient_privilege OR undefined_table THEN
    RETURN NULL;
END $$;

-- When the oldest waiting event was written. It looks at the first 20 rows of each bucket. If all of them are behind
-- parked keys, it misses the later ones.
--
-- A dump or a long report keeps all events that were published since its snapshot, and that search would read them.
-- Then it looks at the events from before the snapshot, and at 32 samples of the transactions since.
CREATE OR REPLACE FUNCTION concordat_oldest_event() RETURNS timestamptz
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE
    latest bigint := pg_snapshot_xmax(pg_current_snapshot())::text;
    held   bigint := 0; -- the age of the oldest snapshot, in transactions
BEGIN
    BEGIN
        held := greatest((SELECT max(age(backend_xmin)) FROM pg_stat_activity WHERE datname = current_database() OR datname IS NULL),
                         (SELECT max(age(s.xmin)) FROM pg_replication_slots s));
    EXCEPTION WHEN insufficient_privilege THEN NULL;
    END;
    IF held > 32 * 128 AND pg_relation_size('concordat_outbox') > 1e6 THEN
        RETURN (SELECT min(first.created_at)
                  FROM (SELECT latest - held * n / 32, 128 FROM generate_series(1, 32) AS n
                        UNION ALL VALUES (0, latest - held), (latest - 128, 1::bigint << 62)) AS sample (low, width), LATERAL (
                       SELECT o.created_at
                         FROM (SELECT topic, key, created_at FROM concordat_outbox
                                WHERE xid >= low::text::xid8 AND xid < (low + width)::text::xid8 ORDER BY xid LIMIT 1000) o
                        WHERE NOT EXISTS (SELECT FROM concordat_outbox_parked p WHERE (p.topic, p.key) = (o.topic, o.key) OFFSET 0)
                        LIMIT 1) first);
    END IF;
    RETURN (SELECT min(first.created_at)
              FROM generate_series(0, 63) AS b (bucket), LATERAL (
                   SELECT o.created_at
                     FROM (SELECT topic, key, created_at FROM concordat_outbox WHERE bucket = b.bucket ORDER BY id LIMIT 20) o
                    WHERE NOT EXISTS (SELECT FROM concordat_outbox_parked p WHERE (p.topic, p.key) = (o.topic, o.key) OFFSET 0)
                    LIMIT 1) first);
END $$;

CREATE OR REPLACE FUNCTION concordat_outbox_facts() RETURNS jsonb
LANGUAGE plpgsql AS $$
DECLARE
    oldest timestamptz;
BEGIN
    oldest := concordat_oldest_event();
    RETURN jsonb_build_object(
        'oldest_seconds', floor(extract(epoch FROM clock_timestamp() - oldest))::bigint,
        'parked', (SELECT count(*) FROM (SELECT FROM concordat_outbox_parked LIMIT 1000) listed),
        'dead', (SELECT count(*) FROM (SELECT FROM concordat_outbox_dead LIMIT 1000) listed),
        'relays', (SELECT count(DISTINCT owner) FROM concordat_outbox_lease WHERE expires_at > clock_timestamp()));
EXCEPTION WHEN insufficient_privilege OR undefined_table THEN
    RETURN NULL;
END $$;

-- It reads only the catalog, so it waits for no lock. With all tables present, it lists what a restore of single tables
-- can lack: their keys, and one of each group of functions that are dropped with a table because they use its row type.
CREATE OR REPLACE FUNCTION concordat_missing_tables() RETURNS text[]
LANGUAGE sql STABLE SET search_path FROM CURRENT AS $$
    WITH tables AS (
        SELECT 'concordat_' || name AS name, to_regclass('concordat_' || name) AS id FROM unnest(ARRAY[
            'alarm', 'branch', 'fence', 'identity', 'inbox', 'inbox_cursor', 'inbox_id', 'inbox_legacy', 'inbox_offsets',
            'inbox_parked', 'inbox_position', 'inbox_retention', 'inbox_retry', 'inbox_state', 'outbox', 'outbox_dead',
            'outbox_lease', 'outbox_parked', 'outbox_relay', 'outcome', 'result', 'use']) AS name)
    SELECT coalesce(
        nullif(ARRAY(SELECT name FROM tables WHERE id IS NULL), '{}'),
        ARRAY(SELECT name || '_pkey' FROM tables WHERE NOT EXISTS (SELECT FROM pg_index WHERE indrelid = id AND indisunique)
              UNION ALL
              SELECT name || '()' FROM unnest(ARRAY['concordat_turn_ms', 'concordat_inbox_recall', 'concordat_inbox_lock_cursor']) AS name
               WHERE NOT EXISTS (SELECT FROM pg_proc WHERE proname = name::name AND pg_function_is_visible(oid))))
$$;

-- The member `database` of the answer to GET /v1/branches/facts.
CREATE OR REPLACE FUNCTION concordat_facts() RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT SET lock_timeout = '2s' SET jit = off AS $$
DECLARE
    ids     jsonb;
    alarms  jsonb;
    problem jsonb;
    inbox   jsonb;
BEGIN
    BEGIN
        inbox := concordat_inbox_health(NULL);
    EXCEPTION WHEN insufficient_privilege OR undefined_table THEN NULL;
    END;
    BEGIN
        problem := concordat_ready(0)::jsonb -> 'problem';
    EXCEPTION WHEN undefined_table THEN
        problem := to_jsonb(SQLERRM);
    END;
    IF has_table_privilege(to_regclass('concordat_identity'), 'SELECT') THEN
        ids := to_jsonb(ARRAY(SELECT id FROM concordat_identity ORDER BY id LIMIT 1000));
    END IF;
    IF has_table_privilege(to_regclass('concordat_alarm'), 'SELECT') THEN
        SELECT jsonb_build_object('count', count(*), 'kinds', coalesce(jsonb_agg(DISTINCT kind), '[]')) INTO alarms
          FROM (SELECT kind FROM concordat_alarm LIMIT 1000) listed;
    END IF;
    RETURN to_jsonb(concordat_server_facts()) || jsonb_build_object(
        'server', 'postgresql', 'version', split_part(current_setting('server_version'), ' ', 1), 'name', current_database(),
        'ids', ids, 'problem', problem, 'missing_tables', concordat_missing_tables(),
        'alarms', alarms, 'outbox', concordat_outbox_facts(), 'inbox', inbox, 'has_age_indexes', concordat_has_age_indexes(),
        'synchronous_subscribers', concordat_synchronous_subscribers(), 'silent_client_seconds', concordat_silent_client_seconds(),
        'free_connections', concordat_free_connections(),
        'settings', (SELECT jsonb_object_agg(name, current_setting(name, true)) FROM unnest(ARRAY[
            'fsync', 'full_page_writes', 'synchronous_standby_names', 'archive_mode', 'max_prepared_transactions',
            'pg_stat_statements.track_utility']) AS name -- from version 17 on, all prepares share one entry
             WHERE name !~ 'track_utility' OR current_setting('server_version_num')::integer < 170000),
        'unsafe_tables', ARRAY(SELECT format('%s.%I', relnamespace::regnamespace, relname) FROM pg_class
                                WHERE relpersistence = 'u' AND relkind = 'r' ORDER BY 1 LIMIT 10),
        'prepared', jsonb_build_object('count', (SELECT count(*) FROM pg_prepared_xacts), 'old', concordat_old_branches()));
END $$;
