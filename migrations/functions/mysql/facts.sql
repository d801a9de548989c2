-- The raw facts from which `concordat check` judges a database. openapi.yaml describes them as DatabaseFacts.
--
-- Nothing here changes a state. A member that the user may not read is null, as is one whose table is missing.
-- Each query reads a bounded number of rows.
-- JSON_EXTRACT(text, '$') makes both servers take a text for JSON.

CREATE PROCEDURE concordat_switch(name varchar(64) CHARSET utf8mb4, OUT setting text CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    CALL concordat_setting(name, setting);
    SET setting = (CASE WHEN setting IN ('1', 'TRUE') THEN 'ON' WHEN setting IN ('0', 'FALSE') THEN 'OFF' ELSE setting END);
END;

-- A status of the server, or NULL without its plug-in. MySQL 8.4 says "source" for "master". Each server rejects the
-- other's table.
CREATE PROCEDURE concordat_status(name varchar(64) CHARSET utf8mb4, OUT its_value text CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE EXIT HANDLER FOR 1142, 1146 SET its_value = NULL;
    SET @concordat_sql = CONCAT('SELECT MAX(variable_value) INTO @concordat_setting FROM ',
        IF(VERSION() LIKE '%MariaDB%', 'information', 'performance'), '_schema.global_status WHERE variable_name IN (',
        QUOTE(name), ', ', QUOTE(REPLACE(name, 'master', 'source')), ')');
    PREPARE concordat_statement FROM @concordat_sql;
    EXECUTE concordat_statement;
    DEALLOCATE PREPARE concordat_statement;
    SET its_value = @concordat_setting;
END;

CREATE PROCEDURE concordat_semi_sync(name varchar(64) CHARSET utf8mb4, OUT its_value text CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    CALL concordat_status(CONCAT('Rpl_semi_sync_master_', name), its_value);
END;

-- `heard` has the rows of XA RECOVER, or is NULL for a service without XA. The row of a prepared branch is uncommitted.
CREATE PROCEDURE concordat_old_branches(heard mediumtext CHARSET utf8mb4, OUT entries mediumtext CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE latest datetime(6) DEFAULT UTC_TIMESTAMP(6) - INTERVAL 60 SECOND;
    DECLARE tag varchar(58) CHARSET utf8mb4;
    DECLARE entry mediumtext CHARSET utf8mb4;
    DECLARE oldest CURSOR FOR
        SELECT JSON_OBJECT('xid', CONVERT(xid USING utf8mb4), 'branch', branch, 'participant', JSON_EXTRACT(context, '$.participant'),
                           'age_seconds', TIMESTAMPDIFF(SECOND, since, UTC_TIMESTAMP(6)))
          FROM ((SELECT o.xid, o.branch, o.context, o.decided_at AS since
                   FROM (SELECT UNHEX(SUBSTRING(SUBSTRING_INDEX(line, ' ', -1), 3)) AS halves,
                                SUBSTRING_INDEX(SUBSTRING_INDEX(line, ' ', 2), ' ', -1) AS xid_bytes
                           FROM JSON_TABLE(COALESCE(heard, '{}'), '$.rows[*]' COLUMNS (line varchar(300) CHARSET utf8mb4 PATH '$')) r
                          WHERE line LIKE '1 %') listed
                   STRAIGHT_JOIN concordat_outcome o FORCE INDEX (PRIMARY) ON o.xid = LEFT(halves, xid_bytes)
                    AND halves = CONCAT(o.xid, IF(o.work LIKE 'j%', o.work, CONCAT(tag, ':', o.branch)))
                  WHERE o.outcome = 'committed' AND o.work IS NOT NULL AND o.decided_at < latest)
                UNION ALL
                (SELECT xid, branch, context, changed_at FROM concordat_reservation FORCE INDEX (by_age)
                  WHERE is_open = TRUE AND changed_at < latest ORDER BY changed_at LIMIT 20)) waiting
         ORDER BY since LIMIT 20;
    DECLARE EXIT HANDLER FOR NOT FOUND SET entries = CONCAT('[', COALESCE(entries, ''), ']');
    DECLARE EXIT HANDLER FOR 1142, 1143, 1146 SET entries = NULL;
    CALL concordat_tag(tag);
    OPEN oldest;
    LOOP
        FETCH oldest INTO entry;
        SET entries = CONCAT_WS(', ', entries, entry);
    END LOOP;
END;

-- It looks at the first 1000 rows. If all of them are behind parked keys, it misses the later ones.
CREATE PROCEDURE concordat_outbox_facts(OUT facts text CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE EXIT HANDLER FOR 1142, 1143, 1146 SET facts = NULL;
    SELECT JSON_OBJECT(
        'oldest_seconds', (
            SELECT TIMESTAMPDIFF(SECOND, MIN(o.created_at), UTC_TIMESTAMP(6))
              FROM (SELECT topic, UNHEX(SHA2(event_key, 256)) AS key_hash, created_at FROM concordat_outbox ORDER BY id LIMIT 1000) o
              LEFT JOIN concordat_outbox_parked p FORCE INDEX (PRIMARY) ON p.topic = o.topic AND p.key_hash = o.key_hash
             WHERE p.row_id IS NULL),
        'parked', (SELECT COUNT(*) FROM (SELECT 1 FROM concordat_outbox_parked LIMIT 1000) listed),
        'dead', (SELECT COUNT(*) FROM (SELECT 1 FROM concordat_outbox_dead LIMIT 1000) listed),
        'relays', (SELECT COUNT(DISTINCT l.owner) FROM concordat_outbox_lease l LEFT JOIN concordat_outbox_relay r ON r.instance = l.owner
                    WHERE l.expires_at > UTC_TIMESTAMP(6) AND (l.flushes <> -l.epoch OR r.expires_at > UTC_TIMESTAMP(6))))
      INTO facts;
END;

-- The catalog hides a table from a user without rights on it. PREPARE tells a hidden table from a missing one.
CREATE PROCEDURE concordat_missing_tables(OUT missing text CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE name varchar(64) CHARSET utf8mb4;
    DECLARE rest text CHARSET utf8mb4 DEFAULT CONCAT(
        'alarm branch fence identity inbox inbox_cursor inbox_id inbox_legacy inbox_offsets inbox_parked inbox_position ',
        'inbox_retention inbox_retry inbox_state outbox outbox_dead outbox_lease outbox_parked outbox_relay outcome part reservation ');
    SET missing = '[]';
    WHILE rest <> '' DO
        SET name = CONCAT('concordat_', SUBSTRING_INDEX(rest, ' ', 1)), rest = SUBSTRING(rest, LOCATE(' ', rest) + 1);
        BEGIN
            DECLARE EXIT HANDLER FOR 1142, 1143 BEGIN END;
            DECLARE EXIT HANDLER FOR 1146 SET missing = JSON_ARRAY_APPEND(missing, '$', name);
            SET @concordat_sql = CONCAT('SELECT 1 FROM ', name);
            PREPARE concordat_statement FROM @concordat_sql;
            DEALLOCATE PREPARE concordat_statement;
        END;
    END WHILE;
END;

-- The member `database` of the answer to GET /v1/branches/facts. The arguments are those of concordat_ready().
CREATE PROCEDURE concordat_facts(
    prepares int, ignored_tables mediumtext CHARSET utf8mb4, heard mediumtext CHARSET utf8mb4)
SQL SECURITY INVOKER this: BEGIN
    DECLARE is_mariadb boolean DEFAULT VERSION() LIKE '%MariaDB%';
    DECLARE has_log, writes_twice, is_galera, semi_sync, standbys text CHARSET utf8mb4;
    DECLARE timeout, waits_alone, galera_nodes, group_name, sessions text CHARSET utf8mb4;
    DECLARE other_formats int;
    DECLARE problem, ids, missing, unsafe, branches, alarms, outbox, inbox, answer mediumtext CHARSET utf8mb4;
    DECLARE CONTINUE HANDLER FOR 1142, 1143, 1146 BEGIN END;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; RESIGNAL; END;
    IF prepares > 0 AND NOT is_mariadb AND heard IS NULL THEN
        SELECT '{"send": "XA RECOVER CONVERT XID"}' AS answer;
        LEAVE this;
    END IF;
    CALL concordat_switch('log_bin', has_log);
    CALL concordat_switch('innodb_doublewrite', writes_twice);
    CALL concordat_switch('wsrep_on', is_galera);
    CALL concordat_semi_sync('status', semi_sync);
    CALL concordat_semi_sync('clients', standbys);
    CALL concordat_status('wsrep_cluster_size', galera_nodes);
    CALL concordat_status('Threads_connected', sessions);
    CALL concordat_setting('group_replication_group_name', group_name);
    CALL concordat_setting('rpl_semi_sync_source_timeout', timeout);
    CALL concordat_switch('rpl_semi_sync_source_wait_no_replica', waits_alone);
    IF timeout IS NULL THEN
        CALL concordat_setting('rpl_semi_sync_master_timeout', timeout);
        CALL concordat_switch('rpl_semi_sync_master_wait_no_slave', waits_alone);
    END IF;
    CALL concordat_check_server(ignored_tables, problem);
    CALL concordat_missing_tables(missing);
    IF JSON_CONTAINS_PATH(heard, 'one', '$.rows') THEN -- each row begins with its format id
        SELECT LEAST(COUNT(*), 1000) INTO other_formats
          FROM JSON_TABLE(heard, '$.rows[*]' COLUMNS (line varchar(300) CHARSET utf8mb4 PATH '$')) r WHERE line NOT LIKE '1 %';
    END IF;
    SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
    START TRANSACTION;
    SELECT COALESCE(JSON_ARRAYAGG(id), '[]') INTO ids FROM (SELECT id FROM concordat_identity ORDER BY id LIMIT 1000) listed;
    SELECT COALESCE(JSON_ARRAYAGG(name), '[]') INTO unsafe FROM (
        SELECT CONVERT(table_name USING utf8mb4) AS name FROM information_schema.tables
         WHERE table_schema = DATABASE() AND table_type <> 'VIEW' AND engine <> 'InnoDB'
           AND JSON_CONTAINS(ignored_tables, JSON_QUOTE(CONVERT(table_name USING utf8mb4))) IS NOT TRUE ORDER BY 1 LIMIT 10) listed;
    SELECT CONCAT('{"count": ', COALESCE(SUM(number), 0), ', "kinds": ', COALESCE(JSON_ARRAYAGG(kind), '[]'), '}') INTO alarms
      FROM (SELECT kind, COUNT(*) AS number FROM (SELECT kind FROM concordat_alarm LIMIT 1000) listed GROUP BY kind) kinds;
    CALL concordat_outbox_facts(outbox);
    CALL concordat_inbox_figures(NULL, inbox);
    COMMIT;
    IF JSON_VALUE(heard, '$.error') IS NULL THEN
        SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED;
        START TRANSACTION;
        CALL concordat_old_branches(heard, branches);
        COMMIT;
    END IF;
    SET answer = JSON_OBJECT(
        'server', IF(is_mariadb, 'mariadb', 'mysql'), 'version', SUBSTRING_INDEX(VERSION(), '-', 1), 'name', DATABASE(),
        'ids', JSON_EXTRACT(ids, '$'), 'system', NULL, 'timeline', NULL, 'problem', problem,
        'settings', JSON_OBJECT('innodb_flush_log_at_trx_commit', CONCAT(@@innodb_flush_log_at_trx_commit),
            'sync_binlog', CONCAT(@@sync_binlog), 'log_bin', has_log, 'innodb_doublewrite', writes_twice,
            'wsrep_on', is_galera, 'semi_sync', semi_sync, 'semi_sync_timeout', timeout,
            'semi_sync_waits_alone', waits_alone, 'wsrep_cluster_size', IF(is_galera = 'ON', galera_nodes, NULL),
            'group_replication_group_name', group_name, 'max_user_connections', CONCAT(@@max_user_connections),
            'sql_mode', @@GLOBAL.sql_mode), -- a procedure runs with its own mode, and cannot see its caller's
        'missing_tables', JSON_EXTRACT(missing, '$'),
        'free_connections', GREATEST(0, CAST(@@max_connections AS SIGNED) - CAST(sessions AS SIGNED)),
        'unsafe_tables', JSON_EXTRACT(unsafe, '$'), 'standbys', CAST(COALESCE(standbys, '0') AS SIGNED), 'archiver', NULL,
        'prepared', JSON_OBJECT('count', NULL, 'old', JSON_EXTRACT(branches, '$'), 'other_formats', other_formats),
        'alarms', JSON_EXTRACT(alarms, '$'), 'outbox', JSON_EXTRACT(outbox, '$'), 'inbox', JSON_EXTRACT(inbox, '$'));
    SELECT answer;
END;
