-- The results that clients ask of prepares. The service stores one before it prepares, and every yes repeats it.
--
-- A prepared transaction hides its rows, so another connection stores the result. A crash may separate the two. So the
-- row names the work's transaction, and counts only if that transaction is the one that is prepared or has committed.
--
--   work                 its result is in
--   prepared branch      concordat_result, under the id of the work's transaction
--   reservation          concordat_result, under the attempt 0, written with the work
--   commit in one phase  concordat_outcome.reason, by concordat_leave()

-- For a prepared branch, call it in a transaction of its own, with the "attempt" of the claim. False means that the
-- work's transaction has ended, or runs on another server. For a reservation, call it in the work's transaction, after
-- concordat_leave_reservation() and without an attempt.
CREATE OR REPLACE FUNCTION concordat_keep_result(
    the_xid text, the_branch integer, the_result text, the_attempt text DEFAULT NULL) RETURNS boolean
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
    IF octet_length(the_result) > 16384 THEN
        RAISE program_limit_exceeded USING MESSAGE = format('the result has %s bytes; at most 16384 are allowed', octet_length(the_result));
    ELSIF the_attempt IS NOT NULL THEN
        IF pg_xact_status(the_attempt::xid8) IS DISTINCT FROM 'in progress' THEN
            RETURN false;
        END IF;
        PERFORM set_config('synchronous_commit', 'off', true); -- PREPARE TRANSACTION flushes this as well
    END IF;
    INSERT INTO concordat_result (xid, branch, attempt, result)
    VALUES (the_xid, the_branch, coalesce(the_attempt, '0')::xid8, the_result::json::text)
    ON CONFLICT (xid, branch, attempt) DO UPDATE SET result = excluded.result, stored_at = excluded.stored_at;
    RETURN true;
END $$;

-- The result of a prepared or committed branch, or NULL. The outcome is read last, because the branch may commit
-- meanwhile. Its xmin is the transaction that has claimed the branch.
CREATE OR REPLACE FUNCTION concordat_stored_result(the_xid text, the_branch integer) RETURNS text
LANGUAGE plpgsql AS $$
DECLARE
    work xid := (SELECT p.transaction FROM pg_prepared_xacts p
                  WHERE p.gid = concordat_gid(the_xid, the_branch) AND p.database = current_database());
BEGIN
    work := coalesce(work, (SELECT o.xmin FROM concordat_outcome o WHERE (o.xid, o.branch) = (the_xid, the_branch)));
    RETURN (SELECT r.result FROM concordat_result r
             WHERE (r.xid, r.branch) = (the_xid, the_branch) AND (r.attempt = '0' OR r.attempt::xid = work) LIMIT 1);
END $$;

-- Adds "result" to a yes or a commit that lacks it, if the call asks. It appends text, so the result keeps its bytes.
CREATE OR REPLACE FUNCTION concordat_with_result(answer text, the_xid text, the_branch integer, call text) RETURNS text
LANGUAGE plpgsql AS $$
BEGIN
    IF answer IN ('{"status": 200, "vote": "yes"}', '{"status": 200, "outcome": "committed"}')
       AND strpos(call, '"wants_result"') > 0 AND call::jsonb -> 'wants_result' = 'true' THEN
        RETURN coalesce(left(answer, -1) || ', "result": ' || concordat_stored_result(the_xid, the_branch) || '}', answer);
    END IF;
    RETURN answer;
END $$;
