-- Endpoints that join a transaction. Their work runs before the branch has a number, so the claim comes last.
-- docs/internals/joining.md has the order of the calls.
--
--   state     call                      next state
--   none      concordat_open_part()     at work; NULL if another request of the transaction writes or has written
--   at work   concordat_claim_joined()  claimed, and then prepared by the service; NULL if the branch is aborted
--   prepared  concordat_answer()        votes yes; before that the answer is "later"
--
-- The XA id of a part has a random half, which the outcome row keeps.

-- Fails with 1062 if another request has joined since concordat_join().
CREATE PROCEDURE concordat_lock_part(the_digest char(64) CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE waits int DEFAULT @@innodb_lock_wait_timeout;
    DECLARE EXIT HANDLER FOR 1205, 1213 BEGIN
        SET innodb_lock_wait_timeout = waits;
        SIGNAL SQLSTATE '23000' SET MYSQL_ERRNO = 1062, MESSAGE_TEXT = 'the service has already joined the transaction';
    END;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN SET innodb_lock_wait_timeout = waits; RESIGNAL; END;
    CALL concordat_begin_claim();
    INSERT INTO concordat_part SET digest = UNHEX(the_digest), joined_at = UTC_TIMESTAMP(6);
    SET innodb_lock_wait_timeout = waits;
END;

-- Call it outside a transaction. `access` is write, read or independent. NULL means that another request of the
-- transaction writes or has written. docs/internals/inner-transactions.md explains the members of the answer.
-- The row of an independent request has a random second half, so that a range finds all of them.
CREATE PROCEDURE concordat_open_part(
    the_xid varchar(64) CHARSET utf8mb4, participant varchar(255) CHARSET utf8mb4, access varchar(16) CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE the_digest char(64) CHARSET utf8mb4 DEFAULT SHA2(CONCAT(the_xid, ' ', participant), 256);
    DECLARE random char(64) CHARSET utf8mb4 DEFAULT SHA2(UUID(), 256);
    DECLARE part char(16) CHARSET utf8mb4 DEFAULT CONCAT('j', LEFT(random, 15));
    DECLARE xa_id text CHARSET utf8mb4 DEFAULT CONCAT(QUOTE(the_xid), ',', QUOTE(part), ',1');
    DECLARE lowest binary(32) DEFAULT UNHEX(RPAD(LEFT(the_digest, 32), 64, '0'));
    DECLARE highest binary(32) DEFAULT UNHEX(RPAD(LEFT(the_digest, 32), 64, 'f'));
    DECLARE locking text CHARSET utf8mb4 DEFAULT CONCAT('CALL concordat_lock_part(',
        QUOTE(IF(access = 'independent', CONCAT(LEFT(the_digest, 32), RIGHT(random, 32)), the_digest)), ')');
    DECLARE is_taken, misses_write boolean DEFAULT FALSE;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; RESIGNAL; END;
    IF (access IN ('write', 'read', 'independent') AND the_xid REGEXP '^[A-Za-z0-9._-]+$') IS NOT TRUE THEN
        SIGNAL SQLSTATE '22023' SET MESSAGE_TEXT = 'the xid must be valid, and access write, read or independent';
    END IF;
    IF access <> 'independent' THEN
        SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED;
        START TRANSACTION;
        SELECT COALESCE(MAX(digest = UNHEX(the_digest)), FALSE), COUNT(*) > 0 INTO is_taken, misses_write
          FROM concordat_part WHERE digest BETWEEN lowest AND highest;
        COMMIT;
    END IF;
    SELECT IF(is_taken, NULL, CONCAT('{"part": "', part, '", "id": "', xa_id, '", "begin": ["XA START ', xa_id, '", "',
        IF(access = 'read', 'SAVEPOINT concordat', locking), '"], "lock": ',
        IF(access = 'read', CONCAT('"', locking, '"'), 'null'), ', "misses_write": ', IF(misses_write, 'true', 'false'),
        ', "level": "', /*!80000 LOWER(REPLACE(@@transaction_isolation, '-', ' ')), */ '"}')) AS answer;
END;

-- An earlier form of concordat_open_part(). Returns {"part", "id", "begin"}.
CREATE PROCEDURE concordat_join(
    the_xid varchar(64) CHARSET utf8mb4, participant varchar(255) CHARSET utf8mb4, access varchar(16) CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE the_digest char(64) CHARSET utf8mb4 DEFAULT SHA2(CONCAT(the_xid, ' ', participant), 256);
    DECLARE part char(16) CHARSET utf8mb4 DEFAULT CONCAT('j', LEFT(SHA2(UUID(), 256), 15));
    DECLARE xa_id text CHARSET utf8mb4 DEFAULT CONCAT(QUOTE(the_xid), ',', QUOTE(part), ',1');
    DECLARE is_taken boolean;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; RESIGNAL; END;
    IF (access IN ('write', 'read', 'independent') AND the_xid REGEXP '^[A-Za-z0-9._-]+$') IS NOT TRUE THEN
        SIGNAL SQLSTATE '22023' SET MESSAGE_TEXT = 'the xid must be valid, and access write, read or independent';
    END IF;
    SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED;
    START TRANSACTION;
    SELECT COUNT(*) INTO is_taken FROM concordat_part WHERE digest = UNHEX(the_digest) AND access <> 'independent';
    COMMIT;
    SELECT IF(is_taken, NULL, CONCAT('{"part": "', part, '", "id": "', xa_id, '", "begin": [',
        IF(access = 'read', '"SET TRANSACTION READ ONLY", ', ''), '"XA START ', xa_id, '", "',
        IF(access = 'write', CONCAT('CALL concordat_lock_part(', QUOTE(the_digest), ')'), 'SAVEPOINT concordat'),
        '"]}')) AS answer;
END;

-- Makes the work the branch of its step. NULL means that the branch is aborted. The vote stores the context.
CREATE PROCEDURE concordat_claim_joined(
    the_xid varbinary(64), the_branch int, part varchar(16) CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE waits int DEFAULT @@innodb_lock_wait_timeout;
    DECLARE EXIT HANDLER FOR 1062, 1205, 1213 BEGIN SET innodb_lock_wait_timeout = waits; SELECT NULL AS answer; END;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN SET innodb_lock_wait_timeout = waits; RESIGNAL; END;
    IF (part REGEXP '^j[0-9a-f]{15}$') IS NOT TRUE THEN
        SIGNAL SQLSTATE '22023' SET MESSAGE_TEXT = 'part must be the one that concordat_join_1() has returned';
    END IF;
    CALL concordat_require_claim();
    CALL concordat_begin_claim();
    CALL concordat_keep_dumps_waiting();
    INSERT INTO concordat_outcome SET xid = the_xid, branch = the_branch, outcome = 'committed', reason = '',
        work = part, decided_at = UTC_TIMESTAMP(6);
    SET innodb_lock_wait_timeout = waits;
    SELECT '{}' AS answer;
END;
