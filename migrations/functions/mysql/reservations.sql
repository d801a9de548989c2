-- Reservations (try, confirm, cancel). The work commits at once, and concordat_reservation remembers what must follow.
--
--   state     is_open  prepare    commit    abort
--   new       false    reserves   alarm     aborted
--   new       true     reserves   alarm     releases
--   reserved  true     votes yes  confirms  releases
--   aborted   true     votes no   alarm     releases
--
-- A claim returns NULL if the function must not run: roll back, and call concordat_answer().

-- Locks the row of a reservation, and stores the call if `reserve` may run.
CREATE PROCEDURE concordat_take_reservation(
    the_xid varbinary(64), the_branch int, body mediumtext CHARSET utf8mb4, the_work mediumtext CHARSET utf8mb4,
    the_payload mediumtext CHARSET utf8mb4, OUT is_free boolean)
SQL SECURITY INVOKER BEGIN
    DECLARE wanted bigint unsigned DEFAULT COALESCE(JSON_VALUE(body, '$.epoch'), 0);
    DECLARE one_phase boolean DEFAULT JSON_CONTAINS(body, '"commit-one-phase"', '$.operation') IS TRUE;
    DECLARE digest varbinary(16) DEFAULT IF(the_work REGEXP '^[0-9a-f]{1,16}$', the_work, '');
    DECLARE its_use text CHARSET utf8mb4 DEFAULT JSON_VALUE(body, '$.use');
    IF its_use IS NOT NULL THEN
        SET body = JSON_SET(body, '$.first_use', its_use);
    END IF;
    INSERT INTO concordat_reservation SET xid = the_xid, branch = the_branch, changed_at = UTC_TIMESTAMP(6)
        ON DUPLICATE KEY UPDATE calls = calls + 1;
    UPDATE concordat_reservation SET epoch = wanted, work = digest, context = body, payload = the_payload,
        is_one_phase = one_phase, calls = calls + 1, changed_at = UTC_TIMESTAMP(6)
     WHERE xid = the_xid AND branch = the_branch AND state = 'new' AND (one_phase OR epoch <= wanted)
       AND (digest = '' OR COALESCE(work, '') IN ('', digest));
    SET is_free = ROW_COUNT() = 1;
END;

-- Notes durably that `reserve` may have an effect outside the database. Call it before the work's transaction.
CREATE PROCEDURE concordat_enter_reservation(
    the_xid varbinary(64), the_branch int, body mediumtext CHARSET utf8mb4, the_work mediumtext CHARSET utf8mb4,
    the_payload mediumtext CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE is_free boolean DEFAULT FALSE;
    DECLARE waits int DEFAULT @@innodb_lock_wait_timeout;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; SET innodb_lock_wait_timeout = waits; RESIGNAL; END;
    START TRANSACTION;
    CALL concordat_begin_claim();
    BEGIN
        DECLARE EXIT HANDLER FOR 1205, 1213 BEGIN ROLLBACK; SET is_free = FALSE; END;
        CALL concordat_take_reservation(the_xid, the_branch, body, the_work, the_payload, is_free);
        UPDATE concordat_reservation SET is_open = TRUE WHERE xid = the_xid AND branch = the_branch AND is_free;
        COMMIT;
    END;
    SET innodb_lock_wait_timeout = waits;
    SELECT IF(is_free, '{}', NULL) AS answer;
END;

-- Claims a reservation for prepare (reserve), commit (confirm) or abort (release). Only prepare takes the last two
-- arguments, and gets the "use" that is stored. The others return {"participant", "payload", "metadata", "headers"}
-- of the prepare, where "payload" is JSON text.
CREATE PROCEDURE concordat_claim_reservation(
    operation varchar(16) CHARSET utf8mb4, the_xid varbinary(64), the_branch int, body mediumtext CHARSET utf8mb4,
    the_work mediumtext CHARSET utf8mb4, the_payload mediumtext CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE its_use varbinary(255) DEFAULT JSON_VALUE(NULLIF(body, ''), '$.use');
    DECLARE is_free boolean;
    DECLARE answer longtext CHARSET utf8mb4;
    DECLARE waits int DEFAULT @@innodb_lock_wait_timeout;
    DECLARE CONTINUE HANDLER FOR NOT FOUND BEGIN END;
    DECLARE EXIT HANDLER FOR 1062, 1205, 1213 BEGIN SET innodb_lock_wait_timeout = waits; SELECT NULL AS answer; END;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN SET innodb_lock_wait_timeout = waits; RESIGNAL; END;
    CALL concordat_begin_claim();
    IF operation = 'prepare' THEN
        CALL concordat_take_reservation(the_xid, the_branch, body, the_work, the_payload, is_free);
        UPDATE concordat_reservation
           SET state = 'aborted', reason = 'the work has committed by itself, so a part of it may remain'
         WHERE xid = the_xid AND branch = the_branch AND is_free;
        SET answer = IF(is_free, COALESCE(CONCAT('{"use": ', JSON_EXTRACT(body, '$.use'), '}'), '{}'), NULL);
    ELSE
        SELECT CONCAT('{"participant": ', COALESCE(JSON_EXTRACT(context, '$.participant'), 'null'),
                      ', "metadata": ', COALESCE(JSON_EXTRACT(context, '$.metadata'), 'null'),
                      ', "headers": ', COALESCE(JSON_EXTRACT(context, '$.headers'), 'null'),
                      ', "payload": ', JSON_QUOTE(payload), '}')
          INTO answer FROM concordat_reservation FORCE INDEX (PRIMARY)
         WHERE xid = the_xid AND branch = the_branch AND is_open AND (operation = 'abort' OR state = 'reserved')
           AND (operation = 'abort' AND state = 'reserved'
                AND LEFT(JSON_VALUE(context, '$.first_use'), 33) <> LEFT(its_use, 33)) IS NOT TRUE
           FOR UPDATE;
        UPDATE concordat_reservation
           SET reason = IF(operation = 'abort' AND state <> 'aborted', 'the transaction was aborted', reason),
               state = IF(operation = 'abort', 'aborted', 'committed'), is_open = FALSE, payload = NULL,
               changed_at = UTC_TIMESTAMP(6)
         WHERE xid = the_xid AND branch = the_branch AND answer IS NOT NULL;
    END IF;
    SET innodb_lock_wait_timeout = waits;
    SELECT answer;
END;

-- The last call in the transaction of reserve, confirm or release.
CREATE PROCEDURE concordat_leave_reservation(
    operation varchar(16) CHARSET utf8mb4, the_xid varbinary(64), the_branch int)
SQL SECURITY INVOKER BEGIN
    CALL concordat_require_claim();
    UPDATE concordat_reservation SET state = 'reserved', reason = NULL, is_open = TRUE, changed_at = UTC_TIMESTAMP(6)
     WHERE xid = the_xid AND branch = the_branch AND operation = 'prepare';
    SELECT '{}' AS answer;
END;
