-- Finds and locks the state of a branch. Services do not call these procedures.
--
--   state                          how it is stored
--   unknown                        no row, or only a row of concordat_reservation in the state 'new'
--   busy (at work)                 an uncommitted row
--   prepared                       an uncommitted row of concordat_outcome, whose branch XA RECOVER lists
--   reserved                       its row in concordat_reservation
--   committed, aborted, read_only  its row in either table
--
-- An XA branch has a row in concordat_outcome, and a reservation one in concordat_reservation. Steps and refusals have
-- both, so they exclude either kind of branch, and replicas with either class of the C++ SDK see them.

-- MySQL ends XA transactions even on a read-only server, so this check runs before and after each XA statement.
CREATE PROCEDURE concordat_check(heard mediumtext CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE failure int DEFAULT JSON_VALUE(heard, '$.error');
    DECLARE message varchar(128) CHARSET utf8mb4 DEFAULT CONCAT('an XA statement has failed with error ', failure,
        IF(failure IN (1227, 1401), ': GRANT XA_RECOVER_ADMIN ON *.* TO the service''s user', ''));
    IF CONCAT(@@read_only) NOT IN ('0', 'OFF') OR @@innodb_read_only THEN
        SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1290, MESSAGE_TEXT = 'the server is read-only: connect to the primary';
    ELSEIF failure <> 1397 THEN -- that is an unknown id: another call has ended the branch
        SIGNAL SQLSTATE 'HY000' SET MESSAGE_TEXT = message;
    END IF;
END;

-- Names the database in XA ids, of which a server has one list.
CREATE PROCEDURE concordat_tag(OUT tag varchar(58) CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    SET tag = IF(DATABASE() REGEXP '^[A-Za-z0-9_-]{1,58}$', DATABASE(), LEFT(SHA2(DATABASE(), 256), 32));
END;

-- Reads what no transaction may have committed yet. `attempt` is NULL without an outcome row, and empty unless a
-- prepare has written it. `line` is the row of XA RECOVER. A joined part keeps the second half of its id in `work`.
CREATE PROCEDURE concordat_peek(
    the_xid varbinary(64), the_branch int, OUT attempt varchar(30) CHARSET utf8mb4,
    OUT xa_id varchar(140) CHARSET utf8mb4, OUT line varchar(300) CHARSET utf8mb4, OUT its_epoch bigint unsigned,
    OUT its_work varbinary(16), OUT its_context mediumtext CHARSET utf8mb4,
    OUT reservation varchar(9) CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE half varchar(64) CHARSET utf8mb4;
    DECLARE CONTINUE HANDLER FOR NOT FOUND BEGIN END;
    SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED;
    START TRANSACTION;
    SELECT IF(outcome = 'committed' AND work IS NOT NULL, decided_at, ''), epoch, work, context
      INTO attempt, its_epoch, its_work, its_context FROM concordat_outcome WHERE xid = the_xid AND branch = the_branch;
    SELECT state INTO reservation FROM concordat_reservation WHERE xid = the_xid AND branch = the_branch;
    COMMIT;
    IF attempt <> '' AND CONVERT(the_xid USING utf8mb4) REGEXP '^[A-Za-z0-9._-]+$' THEN
        CALL concordat_tag(half);
        SET half = IF(its_work LIKE 'j%', its_work, CONCAT(half, ':', the_branch));
        SET xa_id = CONCAT(QUOTE(the_xid), ',', QUOTE(half)),
            line = CONCAT('1 ', LENGTH(the_xid), ' ', LENGTH(half), ' 0X', HEX(the_xid), HEX(half));
    END IF;
END;

-- Begins a transaction, and locks the branch. `known` is unknown, prepared, reserved, committed, aborted, read_only or
-- busy. A busy branch is not locked, and `answer` may ask for XA RECOVER. `detail` is a step's result, the reason of
-- an abort, or the XA id of a prepared branch.
--
-- XA RECOVER also lists a transaction during XA COMMIT ONE PHASE, and before its XA PREPARE has released it. An
-- XA ROLLBACK would then succeed without effect. So a branch is prepared only if the same uncommitted row of a
-- prepare is there before and after the list, and no session is still preparing it.
CREATE PROCEDURE concordat_look(
    the_xid varbinary(64), the_branch int, heard mediumtext CHARSET utf8mb4, OUT known varchar(9) CHARSET utf8mb4,
    OUT detail mediumtext CHARSET utf8mb4, OUT its_epoch bigint unsigned, OUT its_work varbinary(16),
    OUT its_context mediumtext CHARSET utf8mb4, OUT answer mediumtext CHARSET utf8mb4)
SQL SECURITY INVOKER this: BEGIN
    DECLARE earlier varchar(30) CHARSET utf8mb4 DEFAULT JSON_VALUE(heard, '$.attempt');
    DECLARE attempt, newest, durable varchar(30) CHARSET utf8mb4;
    DECLARE xa_id, line varchar(300) CHARSET utf8mb4;
    DECLARE is_released boolean DEFAULT FALSE;
    DECLARE CONTINUE HANDLER FOR NOT FOUND BEGIN END;
    IF earlier IS NOT NULL THEN
        SELECT COUNT(*) = 0 INTO is_released FROM information_schema.processlist
         WHERE LOCATE(CAST(CONCAT('XA PREPARE ', JSON_VALUE(heard, '$.id')) AS BINARY), CAST(info AS BINARY));
    END IF;
    CALL concordat_peek(the_xid, the_branch, attempt, xa_id, line, its_epoch, its_work, its_context, newest);
    SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
    START TRANSACTION;
    SET known = 'unknown';
    SELECT state INTO durable FROM concordat_reservation WHERE xid = the_xid AND branch = the_branch;
    SELECT outcome, reason, epoch, work, context INTO known, detail, its_epoch, its_work, its_context
      FROM concordat_outcome WHERE xid = the_xid AND branch = the_branch;
    IF known = 'unknown' AND attempt IS NOT NULL THEN
        SET known = IF(attempt = earlier AND is_released AND LOCATE(CONCAT('"', line, '"'), UPPER(heard)),
                       'prepared', 'busy'), detail = xa_id;
        IF earlier IS NULL THEN
            SET answer = CONCAT('{"send": "XA RECOVER CONVERT XID", "attempt": "', attempt, '", "id": "', xa_id, '"}');
        END IF;
    ELSEIF newest <> 'new' AND NOT (newest <=> durable) THEN -- a function is running, and a decision must not wait
        SET known = 'busy';
    END IF;
    IF known = 'busy' THEN
        LEAVE this;
    END IF;
    -- The lock is a write. Its commit waits until what was read is on disk, and at a semi-synchronous replica.
    INSERT INTO concordat_reservation SET xid = the_xid, branch = the_branch, changed_at = UTC_TIMESTAMP(6)
        ON DUPLICATE KEY UPDATE calls = calls + 1;
    IF known <> 'unknown' THEN
        INSERT INTO concordat_branch SET xid = the_xid, branch = the_branch ON DUPLICATE KEY UPDATE calls = calls + 1;
        SELECT GREATEST(epoch, its_epoch), COALESCE(context, its_context) INTO its_epoch, its_context
          FROM concordat_branch WHERE xid = the_xid AND branch = the_branch FOR UPDATE;
    END IF;
    SELECT IF(state = 'new', 'unknown', state), reason, epoch, work, context
      INTO known, detail, its_epoch, its_work, its_context FROM concordat_reservation
     WHERE xid = the_xid AND branch = the_branch AND known <> 'prepared'
       AND (known = 'unknown' OR state = 'reserved' OR state = 'aborted' AND reason = 'undone') FOR UPDATE;
END;

-- Refuses an unknown branch for good. A reservation that has begun stays open until it is released.
CREATE PROCEDURE concordat_refuse(the_xid varbinary(64), the_branch int, why mediumtext CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    INSERT INTO concordat_outcome SET xid = the_xid, branch = the_branch, outcome = 'aborted', reason = why,
        decided_at = UTC_TIMESTAMP(6);
    INSERT INTO concordat_branch SET xid = the_xid, branch = the_branch ON DUPLICATE KEY UPDATE calls = calls + 1;
    UPDATE concordat_reservation SET state = 'aborted', reason = why, changed_at = UTC_TIMESTAMP(6)
     WHERE xid = the_xid AND branch = the_branch;
END;
