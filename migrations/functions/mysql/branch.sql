-- The state of a branch, and the answer to each call. Services call concordat_answer() and concordat_serve(), outside
-- any transaction. In the other procedures `answer` stays NULL while another call is at work.
--
--   state      prepare        commit-one-phase  commit     abort      seal
--   unknown    does the work  does the work     alarm      aborted    aborted
--   at work    later          in doubt (500)    later      later      later
--   prepared   yes            409               committed  aborted    409
--   committed  yes            committed         committed  alarm      committed
--   aborted    no             aborted           alarm      aborted    aborted
--   read_only  read_only      409               committed  aborted    409
--
-- A procedure cannot send XA statements, so it returns {"send": statement}. The caller sends that, and calls again.
-- `heard` is then the last result with "rows", or with the number of the "error".

-- The reason to store for a failure of the work, or NULL if the database is only unavailable.
-- A reason that looks like one of the coordinators' marks gets a prefix. They read control characters as spaces.
-- The service may add "code" to the body, and "details" with JSON text in a string. They become a second line.
CREATE PROCEDURE concordat_reason(INOUT why mediumtext CHARSET utf8mb4, failure int, INOUT body mediumtext CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE its_code, details mediumtext CHARSET utf8mb4;
    IF why IS NOT NULL AND body <> '' THEN
        SET its_code = JSON_UNQUOTE(JSON_EXTRACT(body, '$.code')), details = JSON_UNQUOTE(JSON_EXTRACT(body, '$.details'));
    END IF;
    SET why = LEFT(SUBSTRING_INDEX(why, CHAR(10 USING utf8mb4), 1), 950);
    IF failure IN (1040, 1047, 1053, 1203, 1226, 1290, 1836, 1927, 3169, 4031) OR failure BETWEEN 2000 AND 2999 THEN
        SET why = NULL;
    ELSEIF failure > 0 THEN
        SET why = CONCAT(IF(failure IN (1020, 1205, 1213, 1317, 1613, 1614, 1969, 3024, 3572), 'retryable: ', ''),
                         'error ', failure, ': ', IF(failure = 1062, 'Duplicate entry', why)); -- its text quotes data
    ELSEIF why COLLATE utf8mb4_bin
           REGEXP '^(settled|undone$|the[ [:cntrl:]]transaction[ [:cntrl:]]was[ [:cntrl:]]aborted$)' THEN
        SET why = CONCAT('refused: ', why);
    END IF;
    IF its_code IS NOT NULL OR details IS NOT NULL THEN
        SET body = JSON_REMOVE(body, '$.code', '$.details');
    END IF;
    IF LENGTH(details) > 16384 THEN
        SET why = CONCAT(why, ' (its details have more than 16384 bytes)'), details = NULL;
    END IF;
    IF its_code <> '' OR details IS NOT NULL THEN
        SET why = CONCAT(why, CHAR(10 USING utf8mb4), '{"code": ', JSON_QUOTE(LEFT(COALESCE(its_code, ''), 64)),
                         COALESCE(CONCAT(', "details": ', details), ''), '}');
    END IF;
END;

-- Adds a stored reason to an answer. The details keep their bytes.
CREATE PROCEDURE concordat_with_reason(detail mediumtext CHARSET utf8mb4, INOUT answer mediumtext CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE line mediumtext CHARSET utf8mb4 DEFAULT SUBSTRING_INDEX(COALESCE(detail, ''), CHAR(10 USING utf8mb4), 1);
    DECLARE rest mediumtext CHARSET utf8mb4 DEFAULT SUBSTRING(detail, CHAR_LENGTH(line) + 2);
    SET answer = JSON_SET(answer, '$.reason', line);
    IF rest LIKE '{"code": %}' THEN
        SET answer = CONCAT(LEFT(answer, CHAR_LENGTH(answer) - 1), ', ', SUBSTRING(rest, 2));
    END IF;
END;

-- The answer to a commit in one phase or a seal. A result is passed on byte for byte.
CREATE PROCEDURE concordat_step_answer(
    the_xid varbinary(64), the_branch int, known varchar(9) CHARSET utf8mb4, detail mediumtext CHARSET utf8mb4,
    OUT answer mediumtext CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE mark blob DEFAULT detail;
    IF known = 'committed' THEN
        SET answer = CONCAT('{"status": 200, "outcome": "committed"',
                            IF(mark <> '', CONCAT(', "result": ', detail), ''), '}');
    ELSEIF known = 'aborted' THEN
        SET answer = JSON_OBJECT('status', 200, 'outcome', 'aborted');
        IF mark <> '' THEN
            SET answer = JSON_SET(answer, '$.kind', (CASE
                WHEN mark IN ('settled', 'the transaction was aborted') THEN 'settled'
                WHEN mark = 'undone' THEN 'undone'
                WHEN mark LIKE 'retryable: %' THEN 'conflict' ELSE 'service' END));
        END IF;
        CALL concordat_with_reason(CONCAT(IF(mark LIKE 'settled_%', 'refused: ', ''), detail), answer);
    ELSEIF known <> 'unknown' THEN -- a step between reserve and confirm is still at work
        SELECT IF(known = 'reserved' AND is_one_phase, NULL, JSON_OBJECT('status', 409, 'reason',
                  'another payload was submitted under this xid before: begin a new transaction'))
          INTO answer FROM concordat_reservation WHERE xid = the_xid AND branch = the_branch;
    END IF;
END;

-- The vote of a locked branch. A call with the same work stores its context if it has a later epoch, or is the first.
CREATE PROCEDURE concordat_vote_answer(
    the_xid varbinary(64), the_branch int, body mediumtext CHARSET utf8mb4, the_work blob,
    known varchar(9) CHARSET utf8mb4, detail mediumtext CHARSET utf8mb4, its_epoch bigint unsigned,
    its_work varbinary(16), INOUT its_context mediumtext CHARSET utf8mb4, OUT answer mediumtext CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE other_work text CHARSET utf8mb4 DEFAULT
        'another payload was submitted under this xid before: begin a new transaction';
    DECLARE wanted bigint unsigned DEFAULT COALESCE(JSON_VALUE(body, '$.epoch'), 0);
    DECLARE one_phase boolean DEFAULT JSON_CONTAINS(body, '"commit-one-phase"', '$.operation') IS TRUE;
    DECLARE is_same boolean DEFAULT (its_work = '' OR the_work IN ('', its_work)) IS NOT FALSE;
    DECLARE its_use text CHARSET utf8mb4 DEFAULT JSON_VALUE(body, '$.use');
    DECLARE first_use text CHARSET utf8mb4 DEFAULT JSON_VALUE(its_context, '$.first_use');
    IF JSON_CONTAINS(body, 'true', '$.joined') THEN
        SET is_same = known = 'unknown' OR (its_work LIKE 'j%') IS TRUE;
        SET first_use = IF(its_context IS NULL AND known = 'prepared', its_use, first_use);
    ELSEIF known = 'reserved' THEN
        SELECT is_same AND is_one_phase = one_phase INTO is_same FROM concordat_reservation
         WHERE xid = the_xid AND branch = the_branch;
    END IF;
    IF RIGHT(first_use, 16) <> RIGHT(its_use, 16) AND NOT one_phase THEN
        SET is_same = FALSE;
    END IF;
    IF its_epoch > wanted AND NOT one_phase THEN
        SET answer = '{"status": 409, "reason": "a later epoch has been seen"}';
    ELSEIF known <> 'unknown' OR NOT is_same THEN
        IF known = 'unknown' THEN
            SET known = 'aborted', detail = other_work;
            CALL concordat_refuse(the_xid, the_branch, detail);
        END IF;
        IF wanted > its_epoch OR its_context IS NULL THEN
            CALL concordat_next_context(its_context, first_use, body);
            SET its_context = IF(is_same, body, its_context);
            UPDATE concordat_branch SET epoch = wanted, context = IF(is_same, body, context)
             WHERE xid = the_xid AND branch = the_branch;
            UPDATE concordat_reservation SET epoch = wanted, context = IF(is_same, body, context)
             WHERE xid = the_xid AND branch = the_branch AND state <> 'new';
        END IF;
        SET answer = (CASE
            WHEN known = 'aborted' THEN JSON_OBJECT('status', 200, 'vote', 'no')
            WHEN is_same THEN JSON_OBJECT('status', 200, 'vote', IF(known = 'read_only', 'read_only', 'yes'))
            WHEN known = 'committed' THEN JSON_OBJECT('status', 409, 'reason', other_work, 'outcome', 'committed')
            ELSE JSON_OBJECT('status', 409, 'reason', other_work) END);
        IF known = 'aborted' THEN
            CALL concordat_with_reason(detail, answer);
        END IF;
    END IF;
END;

-- The answer to a commit or an abort of a locked branch. It records a contradiction as an alarm.
CREATE PROCEDURE concordat_decision_answer(
    operation varchar(16) CHARSET utf8mb4, the_xid varbinary(64), the_branch int, known varchar(9) CHARSET utf8mb4,
    xa_id mediumtext CHARSET utf8mb4, OUT answer mediumtext CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE decided varchar(9) CHARSET utf8mb4 DEFAULT IF(operation = 'commit', 'committed', 'aborted');
    DECLARE alarm text CHARSET utf8mb4 DEFAULT
        IF(known = 'unknown', 'the prepared branch is lost', CONCAT('the branch is ', known));
    IF known = 'reserved' THEN -- without a payload no function must run: a C++ replica has only read
        UPDATE concordat_reservation SET state = decided, is_open = FALSE, changed_at = UTC_TIMESTAMP(6),
            reason = IF(operation = 'abort', 'the transaction was aborted', reason)
         WHERE xid = the_xid AND branch = the_branch AND payload IS NULL;
        SET known = IF(ROW_COUNT() = 1, decided, known);
    END IF;
    IF known = 'prepared' THEN
        SET answer = CONCAT('{"send": "XA ', IF(operation = 'commit', 'COMMIT ', 'ROLLBACK '), xa_id, ',1"}');
    ELSEIF known IN (decided, 'read_only') THEN
        SET answer = CONCAT('{"status": 200, "outcome": "', decided, '"}');
    ELSEIF known <> 'reserved' THEN
        INSERT INTO concordat_alarm SET xid = the_xid, branch = the_branch, last_seen = UTC_TIMESTAMP(6),
            kind = IF(known = 'unknown', 'prepared_branch_lost', 'heuristic_outcome'),
            detail = CONCAT(operation, ' was decided, ', alarm)
            ON DUPLICATE KEY UPDATE seen = seen + 1, last_seen = UTC_TIMESTAMP(6);
        SET answer = CONCAT('{"status": 409, "reason": "', alarm,
                            IF(known = 'unknown', '', CONCAT('", "outcome": "', known)), '"}');
    END IF;
END;

-- A commit follows a yes, so it needs neither a lock nor XA RECOVER. `answer` stays NULL if that did not end it.
CREATE PROCEDURE concordat_commit(
    the_xid varbinary(64), the_branch int, heard mediumtext CHARSET utf8mb4, OUT answer mediumtext CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE xa_id, unused mediumtext CHARSET utf8mb4;
    IF heard IS NULL THEN
        CALL concordat_peek(the_xid, the_branch, unused, xa_id, unused, unused, unused, unused, unused);
        SET answer = CONCAT('{"send": "XA COMMIT ', xa_id, ',1"}');
    ELSEIF JSON_VALUE(heard, '$.send') LIKE 'XA COMMIT %' AND JSON_VALUE(heard, '$.error') IS NULL THEN
        SET answer = '{"status": 200, "outcome": "committed"}';
    END IF;
END;

-- Answers prepare, commit-one-phase, commit and abort, and ends a prepared XA branch. With `why` it first refuses the
-- branch for good, if the branch is unknown. `failure` is the number of the error, if the database gave the reason.
CREATE PROCEDURE concordat_answer(
    operation varchar(16) CHARSET utf8mb4, the_xid varbinary(64), the_branch int, body mediumtext CHARSET utf8mb4,
    the_work mediumtext CHARSET utf8mb4, why mediumtext CHARSET utf8mb4, failure int,
    heard mediumtext CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE has_failed boolean DEFAULT why IS NOT NULL;
    DECLARE known varchar(9) CHARSET utf8mb4;
    DECLARE detail, its_context, answer mediumtext CHARSET utf8mb4;
    DECLARE its_epoch bigint unsigned;
    DECLARE its_work varbinary(16);
    DECLARE waits int DEFAULT @@innodb_lock_wait_timeout;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; SET innodb_lock_wait_timeout = waits; RESIGNAL; END;
    CALL concordat_check(heard);
    SET innodb_lock_wait_timeout = 1;
    IF operation = 'commit' THEN
        SET why = NULL;
        CALL concordat_commit(the_xid, the_branch, heard, answer);
    ELSEIF operation = 'abort' THEN
        SET why = 'the transaction was aborted';
    ELSE
        CALL concordat_reason(why, failure, body);
    END IF;
    IF answer IS NULL THEN BEGIN
        DECLARE EXIT HANDLER FOR 1062, 1205, 1213 SET answer = NULL; -- another call has just taken the branch
        CALL concordat_look(the_xid, the_branch, heard, known, detail, its_epoch, its_work, its_context, answer);
        IF known = 'unknown' AND why IS NOT NULL THEN
            SET known = 'aborted', detail = why;
            CALL concordat_refuse(the_xid, the_branch, why);
        END IF;
        IF known = 'unknown' AND has_failed THEN
            SET answer = '{"status": 503, "retry_after_ms": 250, "reason": "the database is not available"}';
        ELSEIF known <> 'busy' AND operation = 'prepare' THEN
            CALL concordat_vote_answer(the_xid, the_branch, body, the_work, known, detail, its_epoch, its_work,
                                         its_context, answer);
        ELSEIF known <> 'busy' AND operation = 'commit-one-phase' THEN
            CALL concordat_step_answer(the_xid, the_branch, known, detail, answer);
        ELSEIF known <> 'busy' AND operation IN ('commit', 'abort') THEN
            IF operation = 'abort' THEN
                CALL concordat_check_abort(body, known, its_context, answer);
            END IF;
            IF answer IS NULL THEN
                CALL concordat_decision_answer(operation, the_xid, the_branch, known, detail, answer);
            END IF;
        END IF;
        CALL concordat_with_use(body, known, its_context, answer);
    END; END IF;
    IF answer IS NULL OR answer LIKE '{"send"%' THEN
        ROLLBACK;
    ELSE
        COMMIT;
        IF operation = 'prepare' AND known <> 'aborted' THEN
            CALL concordat_with_result(the_xid, the_branch, body, answer);
        END IF;
    END IF;
    SET innodb_lock_wait_timeout = waits;
    SELECT COALESCE(answer, IF(operation = 'commit-one-phase', -- there 503 would say that nothing is done
        '{"status": 500, "reason": "the branch is being worked on"}',
        '{"status": 503, "retry_after_ms": 50, "reason": "the branch is being worked on"}')) AS answer;
END;

-- Answers status, learn, seal, pre-commit, promise and accept. Peers must know the capability of the prepare.
CREATE PROCEDURE concordat_serve(
    operation varchar(16) CHARSET utf8mb4, the_xid varbinary(64), the_branch int, body mediumtext CHARSET utf8mb4,
    capability mediumtext CHARSET utf8mb4, heard mediumtext CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE proposal varchar(9) CHARSET utf8mb4 DEFAULT IF(operation = 'accept', JSON_VALUE(body, '$.value'), NULL);
    DECLARE expected mediumtext CHARSET utf8mb4;
    DECLARE known varchar(9) CHARSET utf8mb4;
    DECLARE detail, its_context, answer mediumtext CHARSET utf8mb4;
    DECLARE its_epoch bigint unsigned;
    DECLARE its_work varbinary(16);
    DECLARE waits int DEFAULT @@innodb_lock_wait_timeout;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; SET innodb_lock_wait_timeout = waits; RESIGNAL; END;
    CALL concordat_check(heard);
    SET innodb_lock_wait_timeout = 1;
    this: BEGIN
        DECLARE EXIT HANDLER FOR 1062, 1205, 1213 BEGIN ROLLBACK; SET answer = NULL; END;
        IF operation NOT IN ('status', 'learn', 'seal', 'pre-commit', 'promise', 'accept') THEN
            SET answer = '{"status": 404, "reason": "no such operation"}';
            LEAVE this;
        ELSEIF operation IN ('promise', 'accept') AND COALESCE(capability, '') = '' THEN
            SET answer = '{"status": 403, "reason": "the capability is missing"}';
            LEAVE this;
        END IF;
        CALL concordat_look(the_xid, the_branch, heard, known, detail, its_epoch, its_work, its_context, answer);
        SET expected = JSON_VALUE(its_context, '$.capability');
        IF known = 'busy' THEN
            LEAVE this;
        ELSEIF operation IN ('status', 'promise', 'accept') AND expected <> ''
               AND SHA2(expected, 256) <> SHA2(COALESCE(capability, ''), 256) THEN
            SET answer = '{"status": 403, "reason": "the capability is wrong"}';
            LEAVE this;
        ELSEIF known = 'unknown' AND (operation IN ('promise', 'seal') OR proposal = 'aborted') THEN
            SET known = 'aborted', detail = LEFT(JSON_UNQUOTE(JSON_EXTRACT(body, '$.reason')), 1000);
            SET detail = IF(operation <> 'seal', 'refused before it was prepared',
                            IF(detail <> '', detail, 'never done, and given up'));
            CALL concordat_refuse(the_xid, the_branch, detail);
        END IF;
        IF operation = 'status' THEN
            SET answer = CONCAT('{"state": "',
                (CASE known WHEN 'read_only' THEN 'unknown' WHEN 'reserved' THEN 'prepared' ELSE known END), '"}');
        ELSEIF operation IN ('promise', 'accept') THEN
            CALL concordat_ballot(the_xid, the_branch, known, JSON_VALUE(body, '$.ballot.round'),
                                    JSON_VALUE(body, '$.ballot.proposer'), proposal, answer);
        ELSEIF operation = 'seal' THEN
            CALL concordat_step_answer(the_xid, the_branch, known, detail, answer);
            CALL concordat_with_use(body, known, its_context, answer);
            IF answer IS NULL AND known = 'reserved' THEN -- after 500 the leader's pauses grow
                SET answer = '{"status": 500, "reason": "the step is reserved, and confirm is slow or fails"}';
            END IF;
        ELSEIF known IN ('committed', 'aborted') THEN
            SET answer = CONCAT('{"status": 200, "outcome": "', known, '"}');
        ELSEIF operation = 'learn' THEN
            SET answer = '{"status": 200}';
        ELSE -- A pre-commit is the ballot (0, 0). If it was accepted before a promise, it stays accepted.
            CALL concordat_ballot(the_xid, the_branch, known, 0, 0, 'committed', answer);
            SET answer = IF(JSON_CONTAINS(answer, 'true', '$.granted') OR JSON_VALUE(answer, '$.accepted_ballot.round') = 0,
                '{"status": 200}', CONCAT('{"status": 409, "reason": "', JSON_VALUE(answer, '$.reason'), '"}'));
        END IF;
    END;
    COMMIT;
    SET innodb_lock_wait_timeout = waits;
    SELECT COALESCE(answer, '{"status": 503, "retry_after_ms": 50, "reason": "the branch is being worked on"}') AS answer;
END;
