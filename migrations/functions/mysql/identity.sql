-- The database's ids, and the first use of each branch. A use is STAMP.NONCE.DIGEST: it tells apart the transactions
-- that have had one xid. Its stamp has 33 characters, and its digest 16.
--
-- The first use is the member "first_use" of the branch's context. A claim writes it with the work, and joined work
-- gets it at its first vote. The member "use" proves nothing, because earlier revisions replace it.

-- Returns the ids, sorted and joined by commas. An empty table gets the first id of `earlier`, which is the caller's
-- last result, or else a random one. On a read-only server it stays empty.
CREATE PROCEDURE concordat_identify(earlier mediumtext CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE turn binary(32) DEFAULT UNHEX(SHA2('identity', 256));
    DECLARE fresh char(16) CHARSET utf8mb4 DEFAULT LEFT(SHA2(CONCAT(UUID(), RAND()), 256), 16);
    DECLARE ids mediumtext CHARSET utf8mb4;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; RESIGNAL; END;
    SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
    START TRANSACTION;
    SELECT GROUP_CONCAT(id ORDER BY id) INTO ids FROM concordat_identity;
    IF ids IS NULL AND CONCAT(@@read_only) IN ('0', 'OFF') AND NOT @@innodb_read_only THEN
        -- Replicas that start together wait for each other at this row.
        INSERT INTO concordat_part SET digest = turn, joined_at = UTC_TIMESTAMP(6) ON DUPLICATE KEY UPDATE digest = turn;
        SELECT GROUP_CONCAT(id ORDER BY id) INTO ids FROM concordat_identity;
        IF ids IS NULL THEN
            SET ids = IF(earlier <> '', LEFT(earlier, 16), fresh);
            INSERT INTO concordat_identity SET id = ids;
        END IF;
        DELETE FROM concordat_part WHERE digest = turn;
    END IF;
    COMMIT;
    SELECT COALESCE(ids, '') AS answer;
END;

-- Turns `body` into the context that replaces `earlier`. A branch keeps its first use, and the coordinators whose URLs
-- hold that stamp.
CREATE PROCEDURE concordat_next_context(
    earlier mediumtext CHARSET utf8mb4, first_use text CHARSET utf8mb4, INOUT body mediumtext CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE its_use text CHARSET utf8mb4 DEFAULT JSON_VALUE(body, '$.use');
    IF LEFT(first_use, 33) <> LEFT(its_use, 33) THEN
        SET body = JSON_MERGE_PATCH(body,
            CONCAT('{"coordinators": ', COALESCE(JSON_EXTRACT(earlier, '$.coordinators'), 'null'), '}'));
    END IF;
    IF first_use IS NOT NULL THEN
        SET body = JSON_SET(body, '$.use', first_use, '$.first_use', first_use);
    ELSEIF its_use IS NOT NULL THEN
        SET body = JSON_REMOVE(body, '$.use');
    END IF;
END;

-- Adds "use" and "state" to the answer to a call that has a use. It appends text, so a result keeps its bytes.
CREATE PROCEDURE concordat_with_use(
    body mediumtext CHARSET utf8mb4, known varchar(9) CHARSET utf8mb4, its_context mediumtext CHARSET utf8mb4,
    INOUT answer mediumtext CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE first_use text CHARSET utf8mb4 DEFAULT JSON_VALUE(its_context, '$.first_use');
    IF first_use IS NOT NULL AND JSON_VALUE(body, '$.use') IS NOT NULL AND known IN ('prepared', 'reserved', 'committed')
       AND answer REGEXP '"status": (200|409)' AND answer <> '{"status": 200, "outcome": "aborted"}' THEN
        SET answer = CONCAT(LEFT(answer, CHAR_LENGTH(answer) - 1), ', "use": ', JSON_QUOTE(first_use),
                            ', "state": "', IF(known = 'committed', 'committed', 'prepared'), '"}');
    END IF;
END;

-- The answer to an abort that is meant for another use of the xid, or NULL.
CREATE PROCEDURE concordat_check_abort(
    body mediumtext CHARSET utf8mb4, known varchar(9) CHARSET utf8mb4, its_context mediumtext CHARSET utf8mb4,
    OUT answer mediumtext CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE first_use text CHARSET utf8mb4 DEFAULT JSON_VALUE(its_context, '$.first_use');
    DECLARE its_use text CHARSET utf8mb4 DEFAULT JSON_VALUE(body, '$.use');
    IF known IN ('prepared', 'reserved') AND LEFT(its_use, 33) <> LEFT(first_use, 33) THEN
        SET answer = JSON_OBJECT('status', 409, 'reason', CONCAT('the branch was prepared under the stamp ',
            LEFT(first_use, 33), ', and this abort has the stamp ', LEFT(its_use, 33)));
    ELSEIF known = 'committed' AND its_use <> first_use THEN
        SET answer = '{"status": 409, "reason": "the branch is committed", "outcome": "committed"}';
    END IF;
END;
