-- Checks that the server and the rights let a service hold branches. Nothing here changes a state.

-- A variable of the session or the server, or NULL if this server does not know it.
CREATE PROCEDURE concordat_setting(name varchar(64) CHARSET utf8mb4, OUT setting text CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE EXIT HANDLER FOR 1193 SET setting = NULL;
    SET @concordat_sql = CONCAT('SET @concordat_setting = CONCAT(@@', name, ')');
    PREPARE concordat_statement FROM @concordat_sql;
    EXECUTE concordat_statement;
    DEALLOCATE PREPARE concordat_statement;
    SET setting = @concordat_setting;
END;

-- PREPARE checks the rights, and writes nothing. The statements need INSERT and DELETE, and SELECT and UPDATE.
CREATE PROCEDURE concordat_check_table(
    name varchar(64) CHARSET utf8mb4, a_column varchar(64) CHARSET utf8mb4, INOUT problem mediumtext CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE EXIT HANDLER FOR 1146
        SET problem = CONCAT('the table ', name, ' is missing: run concordat schema apply --database URL');
    DECLARE EXIT HANDLER FOR 1142, 1143
        SET problem = CONCAT('the user lacks rights: GRANT SELECT, INSERT, UPDATE, DELETE ON ', name, ' TO the service''s user');
    IF problem IS NULL THEN
        SET @concordat_sql = CONCAT('REPLACE INTO ', name, ' SET ', a_column, ' = 0');
        PREPARE concordat_statement FROM @concordat_sql;
        SET @concordat_sql = CONCAT('UPDATE ', name, ' SET ', a_column, ' = ', a_column);
        PREPARE concordat_statement FROM @concordat_sql;
        DEALLOCATE PREPARE concordat_statement;
    END IF;
END;

CREATE PROCEDURE concordat_check_server(
    ignored_tables mediumtext CHARSET utf8mb4, OUT problem mediumtext CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE CONTINUE HANDLER FOR NOT FOUND BEGIN END;
    SET problem = (CASE
        WHEN CONCAT(@@read_only) NOT IN ('0', 'OFF') OR @@innodb_read_only THEN 'the server is read-only: connect to the primary'
        WHEN @@innodb_flush_log_at_trx_commit NOT IN (1, 3) -- MariaDB has 3, which flushes more often than 1
            THEN 'a crash can lose votes and commits: set innodb_flush_log_at_trx_commit to 1'
        WHEN @@log_bin AND @@sync_binlog <> 1 THEN 'a crash can lose votes and commits: set sync_binlog to 1'
        WHEN @@log_bin AND @@binlog_format = 'STATEMENT'
            THEN 'the binary log cannot hold writes at READ COMMITTED: set binlog_format to ROW' END);
    CALL concordat_check_table('concordat_outcome', 'branch', problem);
    CALL concordat_check_table('concordat_branch', 'branch', problem);
    CALL concordat_check_table('concordat_reservation', 'branch', problem);
    CALL concordat_check_table('concordat_alarm', 'branch', problem);
    CALL concordat_check_table('concordat_part', 'digest', problem);
    IF problem IS NULL THEN
        SELECT CONCAT('the table ', table_name, ' uses ', engine, ', so an abort would not undo its writes: ALTER TABLE ',
                      table_name, ' ENGINE = InnoDB, or list it as an ignored table if no branch writes it')
          INTO problem FROM information_schema.tables
         WHERE table_schema = DATABASE() AND table_type <> 'VIEW' AND engine <> 'InnoDB'
           AND JSON_CONTAINS(ignored_tables, JSON_QUOTE(CONVERT(table_name USING utf8mb4))) IS NOT TRUE LIMIT 1;
    END IF;
END;

-- Returns {"version", "tag", "xa", "refusal", "problem", "warning"}. `prepares` is 0 for a service that wants no XA.
-- If "xa" is false, "refusal" is the reason for a no to each prepare but a reservation's. Each text names its remedy.
-- The member "identity" tells whether the service may call concordat_identify().
CREATE PROCEDURE concordat_ready(
    prepares int, ignored_tables mediumtext CHARSET utf8mb4, heard mediumtext CHARSET utf8mb4)
SQL SECURITY INVOKER this: BEGIN
    DECLARE tag, detaches, cluster text CHARSET utf8mb4;
    DECLARE refusal, problem, no_identity mediumtext CHARSET utf8mb4;
    IF prepares = 0 THEN
        SET refusal = 'this service has switched prepared transactions off: use a saga or a reservation';
    ELSEIF VERSION() LIKE '%MariaDB%' THEN
        SET refusal = 'MariaDB cannot prepare a transaction safely: use a saga or a reservation';
    ELSEIF heard IS NULL THEN
        SELECT '{"send": "XA RECOVER CONVERT XID"}' AS answer;
        LEAVE this;
    ELSE
        CALL concordat_setting('xa_detach_on_prepare', detaches);
        CALL concordat_setting('wsrep_provider', cluster);
        SET refusal = CONCAT((CASE
            WHEN cluster NOT IN ('', 'none') THEN 'a Galera cluster has no XA: use a single server'
            WHEN detaches IS NULL OR VERSION() LIKE '8.0.29%' THEN 'a crash can lose branches: use MySQL 8.0.30 or newer'
            WHEN detaches NOT IN ('1', 'ON') THEN 'a branch would stay with its connection: set xa_detach_on_prepare to ON'
            WHEN JSON_VALUE(heard, '$.error') IN ('1227', '1401')
                THEN 'the user cannot list prepared branches: GRANT XA_RECOVER_ADMIN ON *.* TO the service''s user' END),
            ', or switch prepared transactions off if the service has only sagas and reservations');
        SET problem = refusal;
    END IF;
    IF problem IS NULL THEN
        CALL concordat_check_server(ignored_tables, problem);
    END IF;
    CALL concordat_check_table('concordat_identity', 'id', no_identity);
    CALL concordat_tag(tag);
    SELECT CONCAT('{"version": 1, "tag": "', tag, '", "xa": ', IF(refusal IS NULL, 'true', 'false'),
        ', "refusal": ', COALESCE(JSON_QUOTE(refusal), 'null'), ', "problem": ', COALESCE(JSON_QUOTE(problem), 'null'),
        ', "identity": ', IF(no_identity IS NULL, 'true', 'false'),
        ', "warning": ', IF(refusal IS NULL AND @@innodb_lock_wait_timeout > 10,
            '"a deadlock across databases lasts as long as innodb_lock_wait_timeout: set it to 5"', 'null'), '}') AS answer;
END;
