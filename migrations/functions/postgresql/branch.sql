-- The state of a branch, and the answer to each call. An answer is the JSON text that the service sends back.
--
--   state      prepare        commit-one-phase  commit     abort      seal
--   unknown    does the work  does the work     alarm      aborted    aborted
--   at work    later          in doubt (500)    alarm      later      later
--   prepared   yes            409               committed  aborted    409
--   committed  yes            committed         committed  alarm      committed
--   aborted    no             aborted           alarm      aborted    aborted
--   read_only  read_only      409               committed  aborted    409
--
-- A branch is at work while a transaction holds its advisory lock. It is prepared while pg_prepared_xacts lists it, or
-- while it is reserved. The other states are its row in concordat_outcome. The C++ SDK reads and writes the same rows.
-- The caller sends what no function can: PREPARE TRANSACTION, COMMIT PREPARED and ROLLBACK PREPARED.
--
-- Coordinators act on these marks in a reason: the texts 'settled', 'undone' and 'the transaction was aborted', and the
-- beginning 'retryable: '. A stored reason may have a second line, with the JSON object {"code", "details"}.

-- The first part of the names of prepared transactions, which count for the whole server. `concordat schema apply
-- --gid-prefix` replaces it.
CREATE OR REPLACE FUNCTION concordat_gid_prefix() RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT 'concordat' $$;

CREATE OR REPLACE FUNCTION concordat_gid(the_xid text, the_branch integer) RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT concordat_gid_prefix() || ':' || the_xid || ':' || the_branch::text $$;

-- Answers are promises: the commit of this transaction waits for the disk and for a synchronous standby. If that
-- wait is cancelled, the commit succeeds with a warning. It is the caller's only sign, so the server must send it.
CREATE OR REPLACE FUNCTION concordat_promise_durably() RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    IF current_setting('synchronous_commit') IN ('off', 'local') THEN
        PERFORM set_config('synchronous_commit', 'on', true);
    END IF;
    IF current_setting('client_min_messages') = 'error' THEN
        PERFORM set_config('client_min_messages', 'warning', true);
    END IF;
END $$;

-- A branch is unknown, prepared, committed, aborted or read_only. `detail` is the result of a committed step, or the
-- reason of an abort. pg_prepared_xacts is read first and the outcome on a later snapshot: a branch that is committed
-- in between is seen twice, not missed. A reserved branch is prepared.
CREATE OR REPLACE FUNCTION concordat_state(the_xid text, the_branch integer, OUT state text, OUT detail text)
LANGUAGE plpgsql AS $$
DECLARE
    is_prepared boolean;
BEGIN
    IF current_setting('transaction_isolation') <> 'read committed' THEN -- there is no later snapshot
        RAISE invalid_transaction_state USING MESSAGE = 'Concordat''s own calls need the isolation level READ COMMITTED',
            HINT = format('ALTER ROLE %I SET default_transaction_isolation = ''read committed''; the work itself may run at any level.', session_user);
    END IF;
    is_prepared := EXISTS (SELECT FROM pg_prepared_xacts WHERE gid = concordat_gid(the_xid, the_branch) AND database = current_database())
                   OR concordat_is_reserved(the_xid, the_branch);
    SELECT o.outcome, o.reason INTO state, detail FROM concordat_outcome o WHERE (o.xid, o.branch) = (the_xid, the_branch);
    state := coalesce(state, CASE WHEN is_prepared THEN 'prepared' ELSE 'unknown' END);
END $$;

CREATE OR REPLACE FUNCTION concordat_later() RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT '{"status": 503, "retry_after_ms": 50, "reason": "the branch is being worked on"}' $$;

-- Adds a stored reason to an answer. The details keep their bytes.
CREATE OR REPLACE FUNCTION concordat_with_reason(answer jsonb, stored text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
    SELECT left((answer || jsonb_build_object('reason', split_part(stored, chr(10), 1)))::text, -1)
           || coalesce(', ' || substring(stored FROM '^[^\n]*\n[{]("code": .*[}])$'), '}')
$$;

-- The outcome of a known branch, with the result, or with the reason and its kind. A result is passed on byte for byte.
-- A reason that version 0.4.0 has stored gets its prefix here. Released installers look for the text 'kind' in the
-- body.
CREATE OR REPLACE FUNCTION concordat_outcome_answer(state text, detail text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN state = 'aborted' THEN concordat_with_reason(jsonb_strip_nulls(jsonb_build_object('status', 200, 'outcome', state,
                    'kind', CASE WHEN detail IN ('settled', 'the transaction was aborted') THEN 'settled'
                                 WHEN detail = 'undone' THEN 'undone'
                                 WHEN starts_with(detail, 'retryable: ') THEN 'conflict'
                                 WHEN detail <> '' THEN 'service' END)),
                    CASE WHEN detail LIKE 'settled_%' THEN 'refused: ' || detail ELSE detail END)
                WHEN detail = '' THEN '{"status": 200, "outcome": "committed"}'
                ELSE '{"status": 200, "outcome": "committed", "result": ' || detail || '}' END
$$;

-- Refuses a branch for good, unless it is at work, is reserved or has an outcome. A reason that looks like a mark gets
-- the prefix 'refused: '. `sqlstate_of_why` is that of the error, if the database gave the reason. `details` is JSON.
CREATE OR REPLACE FUNCTION concordat_refuse(
    operation text, the_xid text, the_branch integer, why text, sqlstate_of_why text, code text, details text) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    no_room boolean := sqlstate_of_why = '53200' OR sqlstate_of_why = '55000' AND current_setting('max_prepared_transactions') = '0';
    -- The ending of a prepare closes the guard. If that cursor is gone, so is the transaction of the claim.
    has_left boolean := sqlstate_of_why = '34000' AND strpos(why, 'concordat_guard') > 0;
    reason  text := CASE WHEN sqlstate_of_why IN ('40001', '40P01', '55P03', '57014') THEN 'retryable: ' WHEN no_room THEN 'resource: ' ELSE '' END
                    || CASE WHEN sqlstate_of_why <> '' THEN 'SQLSTATE ' || sqlstate_of_why || ': ' ELSE '' END
                    || split_part(why, chr(10), 1) || CASE WHEN no_room THEN ' (max_prepared_transactions)' ELSE '' END;
BEGIN
    IF has_left THEN
        reason := 'SQLSTATE 25000: the work has ended its transaction: it must neither commit nor roll back, '
                  'nor send CLOSE ALL';
    END IF;
    -- Only an abort may store one of the marks. Coordinators read control characters as spaces.
    IF regexp_replace(reason, '[[:cntrl:]]', ' ', 'g') ~ '^(settled|undone$|the transaction was aborted$)'
       AND (operation, reason) <> ('abort', 'the transaction was aborted') THEN
        reason := 'refused: ' || reason;
    END IF;
    IF octet_length(details) > 16384 THEN
        SELECT left(reason, 950) || ' (its details have more than 16384 bytes)', NULL INTO reason, details;
    END IF;
    reason := left(reason, 1000);
    IF code <> '' OR details IS NOT NULL THEN
        reason := reason || E'\n{"code": ' || to_json(left(coalesce(code, ''), 64))::text
                  || coalesce(', "details": ' || details::json::text, '') || '}';
    END IF;
    IF pg_try_advisory_xact_lock(hashtextextended(concordat_gid(the_xid, the_branch), 0)) THEN
        INSERT INTO concordat_outcome (xid, branch, outcome, reason)
        SELECT the_xid, the_branch, 'aborted', reason WHERE NOT concordat_is_reserved(the_xid, the_branch)
        ON CONFLICT DO NOTHING;
    END IF;
END $$;

-- Answers a call from what the database knows, and records alarms. With a reason it first refuses the branch.
CREATE OR REPLACE FUNCTION concordat_answer(
    operation text, the_xid text, the_branch integer, why text DEFAULT NULL,
    sqlstate_of_why text DEFAULT '') RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    decided text := CASE operation WHEN 'commit' THEN 'committed' WHEN 'abort' THEN 'aborted' END;
    known   record;
    alarm   text;
BEGIN
    PERFORM concordat_promise_durably();
    IF why IS NOT NULL THEN
        PERFORM concordat_refuse(operation, the_xid, the_branch, why, sqlstate_of_why, NULL, NULL);
    END IF;
    -- Only a transaction that has written something waits for a synchronous standby, and so for what it has read.
    INSERT INTO concordat_branch AS b (xid, branch) VALUES (the_xid, the_branch) ON CONFLICT (xid, branch) DO UPDATE SET epoch = b.epoch
        WHERE false; -- a row lock is such a write, and fails no reservation that runs above READ COMMITTED
    known := concordat_state(the_xid, the_branch);
    IF operation = 'prepare' THEN
        RETURN CASE known.state
            WHEN 'unknown' THEN concordat_later()
            WHEN 'aborted' THEN concordat_with_reason('{"status": 200, "vote": "no"}', known.detail)
            WHEN 'read_only' THEN '{"status": 200, "vote": "read_only"}'
            ELSE '{"status": 200, "vote": "yes"}' END;
    ELSIF operation = 'commit-one-phase' THEN
        RETURN CASE WHEN known.state IN ('committed', 'aborted') THEN concordat_outcome_answer(known.state, known.detail)
            WHEN known.state = 'unknown' OR concordat_is_reserved(the_xid, the_branch)
                THEN '{"status": 500, "reason": "the branch is being worked on"}' -- 503 would say that nothing is done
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

-- Everything that needs neither work nor a prepared transaction: status, learn, seal, pre-commit, and the ballots
-- promise and accept. `body` is what arrived, `capability` that of the body or the header. Peers must know the one of
-- the PREPARE; without a PREPARE there is nothing to compare.
CREATE OR REPLACE FUNCTION concordat_serve(
    operation text, the_xid text, the_branch integer, body text DEFAULT '{}', capability text DEFAULT NULL) RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    call    jsonb := coalesce(nullif(body, ''), '{}');
    branch  concordat_branch;
    known   record;
    is_free boolean;
    expects text;
BEGIN
    IF operation NOT IN ('status', 'learn', 'seal', 'pre-commit', 'promise', 'accept') THEN
        RETURN '{"status": 404, "reason": "no such operation"}';
    ELSIF operation IN ('promise', 'accept') AND coalesce(capability, '') = '' THEN
        RETURN '{"status": 403, "reason": "the capability is missing"}';
    END IF;
    PERFORM concordat_promise_durably();
    INSERT INTO concordat_branch (xid, branch) VALUES (the_xid, the_branch) ON CONFLICT DO NOTHING;
    -- Calls for one branch wait for each other. The lock is a write, so that the answer waits for a synchronous standby.
    SELECT * INTO branch FROM concordat_branch b WHERE (b.xid, b.branch) = (the_xid, the_branch) FOR UPDATE;
    expects := branch.context::jsonb ->> 'capability';
    IF operation IN ('status', 'promise', 'accept') AND expects <> '' AND md5(expects) <> md5(coalesce(capability, '')) THEN
        RETURN '{"status": 403, "reason": "the capability is wrong"}';
    END IF;
    is_free := pg_try_advisory_xact_lock(hashtextextended(concordat_gid(the_xid, the_branch), 0));
    known := concordat_state(the_xid, the_branch);
    IF known.state = 'unknown' AND NOT is_free THEN
        RETURN concordat_later();
    END IF;
    IF known.state = 'unknown' AND (operation IN ('promise', 'seal') OR operation = 'accept' AND call ->> 'value' = 'aborted'
                                    OR branch.accepted_value = 'aborted') THEN
        INSERT INTO concordat_outcome (xid, branch, outcome, reason)
        VALUES (the_xid, the_branch, 'aborted', left(CASE WHEN operation <> 'seal' THEN 'refused before it was prepared'
                                                          ELSE coalesce(nullif(call ->> 'reason', ''), 'never done, and given up') END, 1000))
        RETURNING outcome AS state, reason AS detail INTO known;
    END IF;
    IF operation = 'status' THEN
        RETURN jsonb_build_object('state', CASE known.state WHEN 'read_only' THEN 'unknown' ELSE known.state END);
    ELSIF operation IN ('promise', 'accept') THEN
        RETURN concordat_ballot(branch, known.state, (call #>> '{ballot,round}')::bigint, (call #>> '{ballot,proposer}')::integer,
                                CASE operation WHEN 'accept' THEN call ->> 'value' END);
    ELSIF known.state IN ('committed', 'aborted') THEN
        RETURN CASE operation WHEN 'seal' THEN concordat_with_use(concordat_with_result(
                                  concordat_outcome_answer(known.state, known.detail), the_xid, the_branch, body), the_xid, the_branch, body)
                              ELSE jsonb_build_object('status', 200, 'outcome', known.state)::text END;
    ELSIF operation = 'learn' THEN
        RETURN '{"status": 200}';
    ELSIF operation = 'seal' AND concordat_is_one_phase(branch.context) THEN -- after 500 the leader's pauses grow
        RETURN '{"status": 500, "reason": "the step is reserved, and confirm is slow or fails"}';
    ELSIF operation = 'seal' THEN
        RETURN concordat_with_use('{"status": 409, "reason": "the branch is prepared, for another transaction of this xid"}',
                                  the_xid, the_branch, body);
    ELSIF known.state <> 'prepared' THEN
        RETURN '{"status": 409, "reason": "the branch is not prepared"}';
    END IF;
    -- A pre-commit is the ballot (0, 0). What was accepted before a promise was given stays accepted.
    IF branch.promised_round = 0 THEN
        PERFORM concordat_ballot(branch, known.state, 0, 0, 'committed');
    ELSIF branch.accepted_round IS DISTINCT FROM 0 THEN
        RETURN '{"status": 409, "reason": "ballot"}';
    END IF;
    RETURN '{"status": 200}';
END $$;
