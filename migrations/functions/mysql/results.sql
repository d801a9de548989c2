-- The results that clients ask of prepares. The service stores one before it prepares, and every yes repeats it.
-- It stands in the column `reason` of the branch's row, which READ UNCOMMITTED shows while the branch is prepared.

-- Call it in the work's transaction: before XA END, or after concordat_leave_reservation().
-- A prepared branch can lock this procedure, so no decision calls it.
CREATE PROCEDURE concordat_keep_result(
    the_xid varbinary(64), the_branch int, result longtext CHARSET utf8mb4, is_reservation boolean)
SQL SECURITY INVOKER BEGIN
    IF LENGTH(result) > 16384 THEN
        SIGNAL SQLSTATE '54000' SET MESSAGE_TEXT = 'the result is too large: at most 16384 bytes are allowed';
    ELSEIF is_reservation THEN
        UPDATE concordat_reservation SET reason = result WHERE xid = the_xid AND branch = the_branch;
    ELSE
        UPDATE concordat_outcome SET reason = result WHERE xid = the_xid AND branch = the_branch;
    END IF;
    SELECT '{}' AS answer;
END;

-- Adds "result" to a yes, if the call asks. It runs outside any transaction, and the result keeps its bytes.
CREATE PROCEDURE concordat_with_result(
    the_xid varbinary(64), the_branch int, body mediumtext CHARSET utf8mb4, INOUT answer mediumtext CHARSET utf8mb4)
SQL SECURITY INVOKER BEGIN
    DECLARE result mediumtext CHARSET utf8mb4;
    DECLARE CONTINUE HANDLER FOR NOT FOUND BEGIN END;
    IF answer LIKE '%"vote": "yes"%' AND JSON_CONTAINS(body, 'true', '$.wants_result') THEN
        SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED;
        START TRANSACTION;
        SELECT reason INTO result FROM concordat_outcome
         WHERE xid = the_xid AND branch = the_branch AND outcome = 'committed';
        SELECT reason INTO result FROM concordat_reservation
         WHERE xid = the_xid AND branch = the_branch AND state IN ('reserved', 'committed');
        COMMIT;
        IF result <> '' THEN
            SET answer = CONCAT(LEFT(answer, CHAR_LENGTH(answer) - 1), ', "result": ', result, '}');
        END IF;
    END IF;
END;
