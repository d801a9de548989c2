-- Fencing tokens: the database refuses writes of a holder that has lost its lock without noticing.
--
--   the holder's token is  concordat_fence(), before the work  concordat_fenced(), in the work
--   above the stored one   waits for older holders, stores it  fails: call concordat_fence() first
--   the stored one         does nothing                        passes, and makes newer holders wait
--   below the stored one   does nothing                        fails with LK409

-- Raises the token in a transaction of its own, so that a rollback of the work lets no older token back in.
-- It waits up to five seconds for older holders, and checks each second whether another call has raised the token.
CREATE PROCEDURE concordat_fence(lock_name varbinary(128), holder bigint)
SQL SECURITY INVOKER BEGIN
    DECLARE attempts, is_raised int DEFAULT 0;
    DECLARE waits int DEFAULT @@innodb_lock_wait_timeout;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; SET innodb_lock_wait_timeout = waits; RESIGNAL; END;
    SET innodb_lock_wait_timeout = 1;
    raising: LOOP BEGIN
        DECLARE EXIT HANDLER FOR 1205, 1213 BEGIN ROLLBACK; IF attempts = 5 THEN RESIGNAL; END IF; END;
        SET attempts = attempts + 1;
        SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
        START TRANSACTION;
        SELECT COUNT(*) INTO is_raised FROM concordat_fence WHERE name = lock_name AND token >= holder;
        IF is_raised = 0 THEN
            INSERT INTO concordat_fence SET name = lock_name, token = holder
                ON DUPLICATE KEY UPDATE token = GREATEST(token, holder);
        END IF;
        COMMIT;
        LEAVE raising;
    END; END LOOP;
    SET innodb_lock_wait_timeout = waits;
    SELECT '{}' AS answer;
END;

-- Checks the token in the transaction of the work. Its shared lock makes a newer holder wait for that transaction.
CREATE PROCEDURE concordat_fenced(lock_name varbinary(128), holder bigint)
SQL SECURITY INVOKER BEGIN
    DECLARE newest bigint;
    DECLARE message varchar(128) CHARSET utf8mb4;
    DECLARE CONTINUE HANDLER FOR NOT FOUND BEGIN END;
    SELECT token INTO newest FROM concordat_fence WHERE name = lock_name LOCK IN SHARE MODE;
    IF newest > holder THEN
        SET message = CONCAT('the lock ', LEFT(CONVERT(lock_name USING utf8mb4), 36), ' has been lost: its token is ',
                             newest, ' now, and yours ', holder);
        SIGNAL SQLSTATE 'LK409' SET MESSAGE_TEXT = message;
    ELSEIF NOT (newest <=> holder) THEN
        SIGNAL SQLSTATE '55000' SET MESSAGE_TEXT = 'call concordat_fence_1() first, in a transaction of its own';
    END IF;
    SELECT '{}' AS answer;
END;
