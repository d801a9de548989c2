-- Restores both functions of 000015. Stored reasons keep their prefix.

CREATE OR REPLACE FUNCTION concordat_outcome_answer(state text, detail text) RETURNS text LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN state = 'aborted' THEN jsonb_build_object('status', 200, 'outcome', state, 'reason', detail)::text
                WHEN detail = '' THEN '{"status": 200, "outcome": "committed"}'
                ELSE '{"status": 200, "outcome": "committed", "result": ' || detail || '}' END
$$;

CREATE OR REPLACE FUNCTION concordat_answer(operation text, the_xid text, the_branch integer, why text DEFAULT NULL, sqlstate_of_why text DEFAULT '')
RETURNS text LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    no_room boolean := sqlstate_of_why = '53200' OR sqlstate_of_why = '55000' AND current_setting('max_prepared_transactions') = '0';
    reason  text := CASE WHEN sqlstate_of_why IN ('40001', '40P01', '55P03') THEN 'retryable: ' WHEN no_room THEN 'resource: ' ELSE '' END
                    || CASE WHEN sqlstate_of_why <> '' THEN 'SQLSTATE ' || sqlstate_of_why || ': ' ELSE '' END
                    || split_part(why, chr(10), 1) || CASE WHEN no_room THEN ' (max_prepared_transactions)' ELSE '' END;
    decided text := CASE operation WHEN 'commit' THEN 'committed' WHEN 'abort' THEN 'aborted' END;
    known   record;
    alarm   text;
BEGIN
    PERFORM concordat_promise_durably();
    IF why IS NOT NULL AND pg_try_advisory_xact_lock(hashtextextended(concordat_gid(the_xid, the_branch), 0)) THEN
        INSERT INTO concordat_outcome (xid, branch, outcome, reason)
        VALUES (the_xid, the_branch, 'aborted', left(reason, 1000)) ON CONFLICT DO NOTHING;
    END IF;
    -- Only a transaction that has written something waits for a synchronous standby, and so for what it has read.
    INSERT INTO concordat_branch AS b (xid, branch) VALUES (the_xid, the_branch) ON CONFLICT (xid, branch) DO UPDATE SET epoch = b.epoch;
    known := concordat_state(the_xid, the_branch);
    IF operation = 'prepare' THEN
        RETURN CASE known.state
            WHEN 'unknown' THEN concordat_later()
            WHEN 'aborted' THEN jsonb_build_object('status', 200, 'vote', 'no', 'reason', known.detail)::text
            WHEN 'read_only' THEN '{"status": 200, "vote": "read_only"}'
            ELSE '{"status": 200, "vote": "yes"}' END;
    ELSIF operation = 'commit-one-phase' THEN
        RETURN CASE WHEN known.state IN ('committed', 'aborted') THEN concordat_outcome_answer(known.state, known.detail)
            WHEN known.state = 'unknown' THEN '{"status": 500, "reason": "the branch is being worked on"}' -- 503 would say that nothing is done
            ELSE '{"status": 409, "reason": "another payload was submitted under this xid before: begin a new transaction"}' END;
    ELSIF known.state IN (decided, 'read_only') THEN
        RETURN jsonb_build_object('status', 200, 'outcome', decided);
    ELSIF known.state = 'prepared' OR operation = 'abort' AND known.state = 'unknown' THEN
        RETURN concordat_later();
    END IF;
    alarm := CASE known.state WHEN 'unknown' THEN 'the prepared transaction is lost' ELSE 'the branch is ' || known.state END;
    INSERT INTO concordat_alarm AS a (xid, branch, kind, detail)
    VALUES (the_xid, the_branch, CASE known.state WHEN 'unknown' THEN 'prepared_branch_lost' ELSE 'heuristic_outcome' END,
            operation || ' was decided, but ' || alarm)
    ON CONFLICT (xid, branch, kind) DO UPDATE SET seen = a.seen + 1, last_seen = now();
    RETURN jsonb_build_object('status', 409, 'reason', alarm)
        || CASE known.state WHEN 'unknown' THEN '{}' ELSE jsonb_build_object('outcome', known.state) END;
END $$;

-- The function means the tables and functions beside it, whatever search_path its callers have.
DO $$
BEGIN
    EXECUTE format('ALTER FUNCTION concordat_answer(text, text, integer, text, text) SET search_path = %s, pg_temp',
                   (SELECT relnamespace::regnamespace FROM pg_class WHERE oid = 'concordat_outcome'::regclass));
END $$;
