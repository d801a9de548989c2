-- The work of a prepare or a step, and the refusal of one that comes late or twice.
--
--   state               concordat_claim()
--   unknown             inserts the branch's row in concordat_outcome, visible only with the work
--   at work, prepared   NULL: that row is locked (1205)
--   committed, aborted  NULL: that row exists (1062)
--
-- After NULL the service rolls back, and calls concordat_answer(). A late prepare follows its abort, which has left the
-- outcome 'aborted'. So the primary key refuses its claim, and the answer is no.
--
-- A prepared branch can lock the procedures that it has called. So no decision calls a procedure of this file.

-- The server lets administrators write in spite of read_only.
CREATE PROCEDURE concordat_begin_claim()
SQL SECURITY INVOKER BEGIN
    IF CONCAT(@@read_only) NOT IN ('0', 'OFF') OR @@innodb_read_only THEN
        SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1290, MESSAGE_TEXT = 'the server is read-only: connect to the primary';
    END IF;
    SAVEPOINT concordat;
    CALL concordat_require_claim(); -- fails with autocommit
    SAVEPOINT concordat;
    SET innodb_lock_wait_timeout = 1;
END;

-- A dump locks the tables in the order of their names. It would hold concordat_branch, which an abort writes, while it
-- waits for a prepared branch's concordat_outcome. So the branch takes that table first.
CREATE PROCEDURE concordat_keep_dumps_waiting()
SQL SECURITY INVOKER BEGIN
    DECLARE unused int;
    SELECT COUNT(*) INTO unused FROM concordat_branch WHERE FALSE FOR UPDATE;
END;

-- A commit, a rollback and a deadlock each remove the savepoint.
CREATE PROCEDURE concordat_require_claim()
SQL SECURITY INVOKER BEGIN
    DECLARE EXIT HANDLER FOR 1305 SIGNAL SQLSTATE '25000' SET MESSAGE_TEXT =
        'the work has left its transaction: it must not commit, roll back, use autocommit or ignore a deadlock';
    RELEASE SAVEPOINT concordat;
END;

-- Tells whether an undo lacks its step. The service adds "undoes" to the body: the branch of the step. Even if the clock
-- leaps, concordat_forget() keeps that step for a week. The reads lock, so they do not fix the snapshot of the work.
CREATE PROCEDURE concordat_find_step(the_xid varbinary(64), body mediumtext CHARSET utf8mb4, OUT is_missing boolean)
SQL SECURITY INVOKER BEGIN
    DECLARE step int DEFAULT JSON_VALUE(body, '$.undoes');
    IF step IS NOT NULL AND JSON_VALUE(body, '$.step_age') < 604800 THEN
        SELECT COUNT(*) = 0 INTO is_missing FROM concordat_reservation
         WHERE xid = the_xid AND branch = step AND state IN ('committed', 'read_only') FOR UPDATE;
    END IF;
    IF is_missing THEN
        SELECT COUNT(*) = 0 INTO is_missing FROM concordat_outcome
         WHERE xid = the_xid AND branch = step AND outcome <> 'aborted' FOR UPDATE;
    END IF;
END;

-- Claims an XA branch (prepare) or a step (commit-one-phase). No read precedes a write: it would lock a gap.
-- A step is aborted until concordat_leave(), so that work which commits half-way does not count as done.
-- The result has the "use" that is stored with the work, or the "refusal" of an undo, or neither.
CREATE PROCEDURE concordat_claim(
    operation varchar(16) CHARSET utf8mb4, the_xid varbinary(64), the_branch int, body mediumtext CHARSET utf8mb4,
    the_work mediumtext CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE half_done text CHARSET utf8mb4 DEFAULT 'the work has committed by itself, so a part of it may remain';
    DECLARE its_use text CHARSET utf8mb4 DEFAULT JSON_VALUE(body, '$.use');
    DECLARE is_free boolean DEFAULT TRUE;
    DECLARE lacks_step boolean;
    DECLARE waits int DEFAULT @@innodb_lock_wait_timeout;
    DECLARE EXIT HANDLER FOR 1062, 1205, 1213 BEGIN SET innodb_lock_wait_timeout = waits; SELECT NULL AS answer; END;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN SET innodb_lock_wait_timeout = waits; RESIGNAL; END;
    CALL concordat_begin_claim();
    IF operation = 'prepare' THEN
        CALL concordat_keep_dumps_waiting();
        INSERT INTO concordat_outcome SET xid = the_xid, branch = the_branch, outcome = 'committed', reason = '',
            epoch = COALESCE(JSON_VALUE(body, '$.epoch'), 0), decided_at = UTC_TIMESTAMP(6),
            context = IF(its_use IS NULL, body, JSON_SET(body, '$.first_use', its_use)),
            work = IF(the_work REGEXP '^[0-9a-f]{1,16}$', the_work, '');
    ELSE
        INSERT INTO concordat_reservation SET xid = the_xid, branch = the_branch, changed_at = UTC_TIMESTAMP(6)
            ON DUPLICATE KEY UPDATE calls = calls + 1;
        UPDATE concordat_reservation SET state = 'aborted', reason = half_done, changed_at = UTC_TIMESTAMP(6)
         WHERE xid = the_xid AND branch = the_branch AND state = 'new' AND is_open = FALSE;
        SET is_free = ROW_COUNT() = 1;
        IF is_free THEN
            INSERT INTO concordat_outcome SET xid = the_xid, branch = the_branch, outcome = 'aborted', reason = half_done,
                context = CONCAT('{"first_use": ', JSON_QUOTE(its_use), '}'), decided_at = UTC_TIMESTAMP(6);
            CALL concordat_find_step(the_xid, body, lacks_step);
        END IF;
    END IF;
    SET innodb_lock_wait_timeout = waits;
    SELECT (CASE WHEN lacks_step THEN '{"refusal": "this database has no record of the step, so there is nothing to undo"}'
                 WHEN is_free THEN COALESCE(CONCAT('{"use": ', JSON_QUOTE(its_use), '}'), '{}') END) AS answer;
END;

-- The last call in the transaction of a step. `undoes` is the branch of the step that this one undoes.
CREATE PROCEDURE concordat_leave(
    the_xid varbinary(64), the_branch int, undoes int, result longtext CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    CALL concordat_require_claim();
    IF LENGTH(result) > 16384 THEN
        SIGNAL SQLSTATE '54000' SET MESSAGE_TEXT = 'the result is too large: at most 16384 bytes are allowed';
    END IF;
    UPDATE concordat_reservation SET state = 'committed', reason = result WHERE xid = the_xid AND branch = the_branch;
    UPDATE concordat_outcome SET outcome = 'committed', reason = result WHERE xid = the_xid AND branch = the_branch;
    IF undoes IS NOT NULL THEN
        UPDATE concordat_reservation SET state = 'aborted', reason = 'undone'
         WHERE xid = the_xid AND branch = undoes AND state = 'committed';
        UPDATE concordat_outcome SET outcome = 'aborted', reason = 'undone'
         WHERE xid = the_xid AND branch = undoes AND outcome = 'committed';
    END IF;
    SELECT '{}' AS answer;
END;
