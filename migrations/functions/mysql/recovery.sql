-- What a service calls in the background, outside any transaction.
--
--   state of the branch  found by                           then
--   prepared             concordat_in_doubt()               the service asks for the outcome
--   reserved, or begun   concordat_reservations_in_doubt()  the same, and it confirms or releases
--   ended                concordat_outcomes()               the process that has prepared it runs its hooks
--   ended long ago       concordat_forget()                 its rows are deleted
--
-- If more branches are in doubt than a list holds, it has the oldest and a random choice of the others. So branches that
-- must go on waiting hide no other branch, and callers need no cursor.
--
-- After a leap of the clock all outcomes look old. So they are deleted only while some outcome's age lies between a
-- quarter and a half of the retention. Either the leap was below that half, or that quarter has really passed since.

-- Up to 100 prepared XA branches of at least this age, the oldest first: [{"xid", "branch", "age_ms", "context"}].
CREATE PROCEDURE concordat_in_doubt(older_than_ms bigint, heard mediumtext CHARSET utf8mb4)
SQL SECURITY INVOKER this: BEGIN
    DECLARE tag varchar(58) CHARSET utf8mb4;
    DECLARE entry, entries longtext CHARSET utf8mb4;
    DECLARE oldest CURSOR FOR SELECT its_entry FROM (SELECT * FROM (
        SELECT CONCAT('{"xid": "', CONVERT(o.xid USING utf8mb4), '", "branch": ', o.branch,
                      ', "age_ms": ', TIMESTAMPDIFF(MICROSECOND, o.decided_at, UTC_TIMESTAMP(6)) DIV 1000,
                      ', "context": ', COALESCE(b.context, o.context, 'null'), '}') AS its_entry,
               ROW_NUMBER() OVER (ORDER BY o.decided_at) AS place
          FROM (SELECT UNHEX(SUBSTRING(SUBSTRING_INDEX(line, ' ', -1), 3)) AS halves,
                       SUBSTRING_INDEX(SUBSTRING_INDEX(line, ' ', 2), ' ', -1) AS xid_bytes
                  FROM JSON_TABLE(heard, '$.rows[*]' COLUMNS (line varchar(300) CHARSET utf8mb4 PATH '$')) r WHERE line LIKE '1 %') listed
          STRAIGHT_JOIN concordat_outcome o FORCE INDEX (PRIMARY) ON o.xid = LEFT(halves, xid_bytes)
           AND halves = CONCAT(o.xid, IF(o.work LIKE 'j%', o.work, CONCAT(tag, ':', o.branch)))
          LEFT JOIN concordat_branch b ON b.xid = o.xid AND b.branch = o.branch
         WHERE o.outcome = 'committed' AND o.work IS NOT NULL
           AND o.decided_at <= UTC_TIMESTAMP(6) - INTERVAL 1000 * older_than_ms MICROSECOND
        ) waiting ORDER BY place > 1, RAND() LIMIT 100) chosen ORDER BY place;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; RESIGNAL; END;
    CALL concordat_check(heard);
    IF heard IS NULL OR JSON_LENGTH(heard, '$.rows') = 0 THEN
        SELECT IF(heard IS NULL, '{"send": "XA RECOVER CONVERT XID"}', '[]') AS answer;
        LEAVE this;
    END IF;
    CALL concordat_tag(tag);
    SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED;
    START TRANSACTION;
    OPEN oldest;
    BEGIN
        DECLARE EXIT HANDLER FOR NOT FOUND COMMIT;
        LOOP
            FETCH oldest INTO entry;
            SET entries = CONCAT_WS(', ', entries, entry);
        END LOOP;
    END;
    SELECT CONCAT('[', COALESCE(entries, ''), ']') AS answer;
END;

-- The same for reservations. `participants` is a JSON array of the names whose functions the service has. A refused
-- branch that needs its release has an "outcome", and so has a step that needs its confirmation.
CREATE PROCEDURE concordat_reservations_in_doubt(
    participants mediumtext CHARSET utf8mb4, older_than_ms bigint)
SQL SECURITY INVOKER BEGIN
    DECLARE entry, entries longtext CHARSET utf8mb4;
    DECLARE oldest CURSOR FOR SELECT its_entry FROM (SELECT * FROM (
        SELECT CONCAT('{"xid": "', CONVERT(xid USING utf8mb4), '", "branch": ', branch,
                      ', "age_ms": ', TIMESTAMPDIFF(MICROSECOND, changed_at, UTC_TIMESTAMP(6)) DIV 1000,
                      ', "context": ', COALESCE(context, 'null'), ', "outcome": ',
                      IF(state = 'aborted', '"aborted"', IF(state = 'reserved' AND is_one_phase, '"committed"', 'null')), '}') AS its_entry,
               ROW_NUMBER() OVER (ORDER BY changed_at) AS place
          FROM concordat_reservation
         WHERE is_open = TRUE AND changed_at <= UTC_TIMESTAMP(6) - INTERVAL 1000 * older_than_ms MICROSECOND
           AND COALESCE(JSON_CONTAINS(participants, JSON_EXTRACT(context, '$.participant')), TRUE)
        ) waiting ORDER BY place > 1, RAND() LIMIT 100) chosen ORDER BY place;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; RESIGNAL; END;
    CALL concordat_check(NULL);
    SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
    START TRANSACTION;
    OPEN oldest;
    BEGIN
        DECLARE EXIT HANDLER FOR NOT FOUND COMMIT;
        LOOP
            FETCH oldest INTO entry;
            SET entries = CONCAT_WS(', ', entries, entry);
        END LOOP;
    END;
    SELECT CONCAT('[', COALESCE(entries, ''), ']') AS answer;
END;

-- Takes branches that were prepared or reserved, as [{"xid", "branch"}]. Returns those that have ended, each with its
-- "outcome". An XA branch that has not even an uncommitted row was rolled back.
CREATE PROCEDURE concordat_outcomes(branches mediumtext CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE place, the_branch int DEFAULT 0;
    DECLARE the_xid varbinary(64);
    DECLARE attempt, known, unused, entries mediumtext CHARSET utf8mb4;
    DECLARE CONTINUE HANDLER FOR NOT FOUND BEGIN END;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; RESIGNAL; END;
    CALL concordat_check(NULL);
    listed: LOOP
        SET the_xid = JSON_UNQUOTE(JSON_EXTRACT(branches, CONCAT('$[', place, '].xid'))),
            the_branch = JSON_EXTRACT(branches, CONCAT('$[', place, '].branch')), place = place + 1;
        IF the_xid IS NULL THEN
            LEAVE listed;
        END IF;
        CALL concordat_peek(the_xid, the_branch, attempt, unused, unused, unused, unused, unused, unused);
        SET known = IF(attempt IS NULL, 'aborted', 'prepared');
        SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
        START TRANSACTION;
        SELECT state INTO known FROM concordat_reservation
         WHERE xid = the_xid AND branch = the_branch AND (state <> 'new' OR is_open) AND attempt IS NULL;
        SELECT outcome INTO known FROM concordat_outcome WHERE xid = the_xid AND branch = the_branch;
        COMMIT;
        IF known IN ('committed', 'aborted') THEN
            SET entries = CONCAT_WS(', ', entries, CONCAT('{"xid": "', CONVERT(the_xid USING utf8mb4), '", "branch": ',
                                                          the_branch, ', "outcome": "', known, '"}'));
        END IF;
    END LOOP;
    SELECT CONCAT('[', COALESCE(entries, ''), ']') AS answer;
END;

-- Deletes rows of branches that ended `keep_days` ago, and returns their number. At 1000 or more, call it again.
-- It deletes by primary key, because a DELETE of a range would wait for prepared branches.
-- It takes the oldest rows first and tests their age afterwards. For a range of ages, MySQL would read the whole index
-- while its statistics date from an empty table.
-- Of two callers that find the same rows, the second counts none, and so leaves the backlog to the first.
CREATE PROCEDURE concordat_forget(keep_days int)
SQL SECURITY INVOKER BEGIN
    DECLARE older datetime(6) DEFAULT UTC_TIMESTAMP(6) - INTERVAL keep_days DAY;
    DECLARE a_half datetime(6) DEFAULT UTC_TIMESTAMP(6) - INTERVAL 12 * keep_days HOUR;
    DECLARE a_quarter datetime(6) DEFAULT UTC_TIMESTAMP(6) - INTERVAL 6 * keep_days HOUR;
    DECLARE origin varchar(11) CHARSET utf8mb4;
    DECLARE the_xid varbinary(64);
    DECLARE the_branch, deleted int DEFAULT 0;
    DECLARE finished CURSOR FOR
        SELECT kind, xid, branch FROM (
            (SELECT 'reservation' AS kind, xid, branch, changed_at AS ended_at FROM concordat_reservation FORCE INDEX (by_age)
              WHERE is_open = FALSE ORDER BY changed_at LIMIT 1000)
            UNION ALL (SELECT 'outcome', xid, branch, decided_at FROM concordat_outcome FORCE INDEX (by_age) ORDER BY decided_at LIMIT 1000)
            UNION ALL (SELECT 'part', digest, 0, joined_at FROM concordat_part FORCE INDEX (by_age) ORDER BY joined_at LIMIT 1000)
        ) oldest WHERE ended_at < older;
    DECLARE EXIT HANDLER FOR NOT FOUND BEGIN COMMIT; SELECT CONCAT(deleted) AS answer; END;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; RESIGNAL; END;
    CALL concordat_check(NULL);
    SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
    START TRANSACTION;
    SELECT IF(keep_days = 0 OR (SELECT MIN(decided_at) FROM concordat_outcome WHERE decided_at >= a_half) <= a_quarter
              OR (SELECT MIN(changed_at) FROM concordat_reservation WHERE is_open = FALSE AND changed_at >= a_half) <= a_quarter,
              older, NULL) INTO older;
    OPEN finished;
    LOOP
        FETCH finished INTO origin, the_xid, the_branch;
        IF origin = 'reservation' THEN
            DELETE FROM concordat_reservation
             WHERE xid = the_xid AND branch = the_branch AND is_open = FALSE AND changed_at < older;
        ELSEIF origin = 'outcome' THEN
            DELETE FROM concordat_outcome WHERE xid = the_xid AND branch = the_branch AND decided_at < older;
        ELSE
            DELETE FROM concordat_part WHERE digest = the_xid;
        END IF;
        SET deleted = deleted + ROW_COUNT();
        IF origin = 'outcome' THEN
            DELETE FROM concordat_branch WHERE xid = the_xid AND branch = the_branch;
        END IF;
    END LOOP;
END;
