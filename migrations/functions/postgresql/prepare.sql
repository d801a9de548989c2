-- The work of a prepare or a step, and the refusal of one that comes late or twice.
--
--   state               concordat_enter()  concordat_claim()
--   unknown             stores the call    locks the branch, and writes 'committed', visible only with the work
--   at work             lets the call by   NULL: the lock
--   prepared            votes yes          NULL: the lock
--   committed, aborted  repeats the vote   NULL: the outcome
--
-- A late prepare follows its abort, which has left the outcome 'aborted'. concordat_enter() then votes no, and
-- concordat_claim() lets no work begin. If the abort is newer than the work's snapshot, the primary key of
-- concordat_outcome fails the claim. A step writes its row only in concordat_leave(), because the row has its result.

-- What is kept of a payload to recognise its value. Text that jsonb cannot hold is compared as it is written.
CREATE OR REPLACE FUNCTION concordat_digest(payload text) RETURNS text
LANGUAGE plpgsql IMMUTABLE STRICT AS $$
BEGIN
    RETURN jsonb_hash_extended(payload::jsonb, 0)::text;
EXCEPTION WHEN data_exception OR program_limit_exceeded THEN
    RETURN md5(payload);
END $$;

-- The first call for a PREPARE, in a transaction of its own. NULL: begin the work. Else the answer. `call` is the body
-- without its payload, `work` the header Concordat-Work: the digest that replicas with the C++ SDK keep. With `work`,
-- the payload may be NULL. If both are given, both digests are kept, and a repeated call may match either.
CREATE OR REPLACE FUNCTION concordat_enter(
    the_xid text, the_branch integer, call text, payload text, work text DEFAULT NULL) RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    body    jsonb := call;
    wanted  bigint := body ->> 'epoch';
    here    text := concordat_digest(payload);
    told    text := body || jsonb_build_object('digest', here);
    its_use text := CASE WHEN body ->> 'use' IS NOT NULL AND concordat_has_identity() THEN body ->> 'use' END;
    stored  text;
    branch  concordat_branch;
    is_same boolean;
    known   record;
    ignored text;
BEGIN
    INSERT INTO concordat_branch (xid, branch, epoch, context, payload)
    VALUES (the_xid, the_branch, wanted, told, coalesce(work, here)) ON CONFLICT DO NOTHING;
    IF FOUND THEN
        IF its_use IS NULL OR concordat_begin_use(the_xid, the_branch, its_use) THEN
            ignored := set_config('synchronous_commit', 'off', true); -- PREPARE TRANSACTION flushes this as well
            RETURN NULL;
        END IF;
    END IF;
    SELECT * INTO branch FROM concordat_branch b WHERE (b.xid, b.branch) = (the_xid, the_branch) FOR UPDATE;
    IF NOT FOUND THEN -- concordat_forget() has just removed it
        RETURN concordat_later();
    END IF;
    is_same := branch.payload IS NULL OR branch.payload IN (work, here) OR coalesce(branch.context::jsonb ->> 'digest' = here, false);
    IF branch.payload IS NOT NULL AND concordat_is_one_phase(call) <> concordat_is_one_phase(branch.context) THEN
        -- The C++ SDK of 0.5.0 stores a commit in one phase as a prepare without a capability.
        is_same := is_same AND concordat_is_one_phase(call) AND coalesce(branch.context::jsonb ->> 'capability', '') = '';
    END IF;
    known := concordat_state(the_xid, the_branch);
    IF its_use IS NOT NULL THEN
        stored := CASE WHEN branch.context IS NULL THEN concordat_keep_use(the_xid, the_branch, its_use)
                       ELSE concordat_stored_use(the_xid, the_branch) END;
        told := concordat_next_context(coalesce(branch.context, told), told, stored);
    END IF;
    IF right(stored, 16) <> right(its_use, 16) THEN -- nothing of this call is kept; a step that was done repeats its outcome
        is_same := is_same AND concordat_is_one_phase(call) AND known.state <> 'unknown';
        SELECT branch.context, NULL, NULL INTO told, work, here;
    END IF;
    -- An ended reservation has dropped its payload. Another one must not take its place.
    IF branch.payload IS NULL AND branch.context::jsonb ->> 'digest' <> here THEN
        told := branch.context;
        work := NULL;
        here := NULL;
    END IF;
    UPDATE concordat_branch b SET epoch = greatest(branch.epoch, wanted), payload = coalesce(branch.payload, work, here),
        context = CASE WHEN branch.context IS NULL OR is_same AND wanted > branch.epoch THEN told ELSE branch.context END
     WHERE (b.xid, b.branch) = (the_xid, the_branch);
    IF branch.epoch > wanted THEN
        RETURN concordat_with_use('{"status": 409, "reason": "a later epoch has been seen"}', the_xid, the_branch, call);
    END IF;
    IF known.state = 'unknown' AND is_same THEN
        RETURN NULL;
    ELSIF is_same OR known.state = 'aborted' THEN
        RETURN concordat_answer_call('prepare', the_xid, the_branch, NULL, '', call);
    ELSIF known.state = 'unknown' THEN
        RETURN concordat_answer_call('prepare', the_xid, the_branch,
            'another payload was submitted under this xid before: begin a new transaction', '', call);
    END IF;
    RETURN concordat_with_use((
        '{"status": 409, "reason": "another payload was submitted under this xid before: begin a new transaction"}'::jsonb
        || CASE known.state WHEN 'committed' THEN '{"outcome": "committed"}'::jsonb ELSE '{}' END)::text, the_xid, the_branch, call);
END $$;

-- concordat_enter() for a caller that has read the epoch and the use from the call. A new branch needs no JSON.
-- Like concordat_take(), it fails unless the role has the privileges of concordat_has_identity().
CREATE OR REPLACE FUNCTION concordat_record(
    the_xid text, the_branch integer, call text, work text, the_epoch bigint, the_use text) RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
    IF strpos(call, E'\\u') > 0 THEN -- recovery must be able to read it, and jsonb rejects some escapes
        PERFORM call::jsonb;
    END IF;
    INSERT INTO concordat_branch (xid, branch, epoch, context, payload)
    VALUES (the_xid, the_branch, the_epoch, call, work) ON CONFLICT DO NOTHING;
    IF FOUND THEN
        INSERT INTO concordat_use (xid, branch, first_use) SELECT the_xid, the_branch, the_use
         WHERE NOT EXISTS (SELECT FROM concordat_outcome e WHERE (e.xid, e.branch) = (the_xid, the_branch))
        ON CONFLICT DO NOTHING;
        IF FOUND OR concordat_begin_use(the_xid, the_branch, the_use) THEN
            RETURN nullif(set_config('synchronous_commit', 'off', true), 'off'); -- PREPARE TRANSACTION flushes this as well
        END IF;
    END IF;
    RETURN concordat_enter(the_xid, the_branch, call, NULL, work);
END $$;

-- Does for several new branches what concordat_enter() does, in a transaction of its own. `calls` is a JSON array of
-- arrays with the five arguments of that function. Returns the positions, from 0, of the calls whose work may begin.
-- Each other call still needs concordat_enter().
CREATE OR REPLACE FUNCTION concordat_enter_all(calls text) RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    ignored text := set_config('synchronous_commit', 'off', true); -- PREPARE TRANSACTION flushes this as well
    has_identity boolean;
    entered bigint[] := '{}';
    fresh   record;
BEGIN
    FOR fresh IN WITH listed AS (
        SELECT DISTINCT ON (1, 2) (one ->> 0) COLLATE "C" AS xid, (one ->> 1)::integer AS branch, one ->> 2 AS told,
               (one ->> 2)::jsonb AS call, concordat_digest(one ->> 3) AS digest, one ->> 4 AS work, number
          FROM jsonb_array_elements(calls::jsonb) WITH ORDINALITY AS given (one, number)
         ORDER BY 1, 2, number
    ), added AS (
        -- All replicas insert in one order, so they cannot deadlock. Appending to the text costs less than printing jsonb.
        INSERT INTO concordat_branch (xid, branch, epoch, context, payload)
        SELECT xid, branch, (call ->> 'epoch')::bigint,
               left(rtrim(told, E' \t\r\n'), -1) || coalesce(', "digest": "' || digest || '"}', '}'), coalesce(work, digest)
          FROM listed
        ON CONFLICT DO NOTHING RETURNING xid, branch
    )
    SELECT xid, branch, call ->> 'use' AS use, number FROM listed JOIN added USING (xid, branch) LOOP
        IF fresh.use IS NOT NULL THEN
            has_identity := coalesce(has_identity, concordat_has_identity());
            CONTINUE WHEN has_identity AND NOT concordat_begin_use(fresh.xid, fresh.branch, fresh.use);
        END IF;
        entered := entered || (fresh.number - 1);
    END LOOP;
    RETURN to_jsonb(entered);
END $$;

-- The first call in the transaction of the work, at any isolation level. NULL: another delivery is at work, or has
-- finished it: roll back and call concordat_answer(). Else the SQL that ends the work. It runs deferred triggers, fails
-- if a statement before it has failed, which PREPARE TRANSACTION would not tell, and goes back to the role of now,
-- which alone can finish what it prepares. Its CLOSE fails if the work has ended the transaction. BEGIN gives the
-- caller's transaction something to roll back. In one phase it leaves concordat_leave() and the commit to the caller.
CREATE OR REPLACE FUNCTION concordat_claim(
    the_xid text, the_branch integer, in_one_phase boolean DEFAULT false) RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    gid text := concordat_gid(the_xid, the_branch);
BEGIN
    IF NOT pg_try_advisory_xact_lock(hashtextextended(gid, 0)) THEN
        RETURN NULL;
    ELSIF in_one_phase THEN
        RETURN CASE WHEN concordat_is_new_step(the_xid, the_branch) THEN concordat_guard_work(the_xid, the_branch) END;
    END IF;
    INSERT INTO concordat_outcome (xid, branch, outcome) SELECT the_xid, the_branch, 'committed'
     WHERE NOT EXISTS (SELECT FROM concordat_branch b WHERE (b.xid, b.branch) = (the_xid, the_branch) AND b.reserved)
    ON CONFLICT DO NOTHING;
    IF NOT FOUND THEN
        RETURN NULL;
    END IF;
    RETURN concordat_guard_work(the_xid, the_branch) || concordat_preparing(gid, current_setting('synchronous_commit'));
END $$;

CREATE OR REPLACE FUNCTION concordat_preparing(gid text, durability text) RETURNS text
LANGUAGE sql STABLE AS $$
    SELECT format('; SET LOCAL synchronous_commit = %L; CLOSE concordat_guard; PREPARE TRANSACTION %L; BEGIN',
                  CASE durability WHEN 'off' THEN 'on' WHEN 'local' THEN 'on' ELSE durability END, gid)
$$;

-- concordat_claim_call() for a prepare that has a use and asks for no result. If that use is the stored one, and the
-- branch is neither reserved nor ended, one statement claims it.
CREATE OR REPLACE FUNCTION concordat_take(the_xid text, the_branch integer, the_use text) RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    gid text := concordat_gid(the_xid, the_branch);
BEGIN
    IF pg_try_advisory_xact_lock(hashtextextended(gid, 0)) THEN
        INSERT INTO concordat_outcome (xid, branch, outcome) SELECT the_xid, the_branch, 'committed' FROM concordat_use u
         WHERE (u.xid, u.branch, u.first_use) = (the_xid, the_branch, the_use)
           AND NOT EXISTS (SELECT FROM concordat_branch r WHERE r.reserved AND (r.xid, r.branch) = (the_xid, the_branch))
        ON CONFLICT DO NOTHING;
        IF FOUND THEN
            RETURN json_build_object('use', the_use, 'ending',
                concordat_guard_work(the_xid, the_branch) || concordat_preparing(gid, current_setting('synchronous_commit')));
        END IF;
    END IF;
    RETURN concordat_claim_call(the_xid, the_branch, json_build_object('use', the_use)::text);
END $$;

-- Tells whether a locked branch is neither reserved nor ended. Serializable steps that read concordat_outcome would
-- conflict with each other, because all of them insert there. So they ask its primary key.
CREATE OR REPLACE FUNCTION concordat_is_new_step(the_xid text, the_branch integer) RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
    IF current_setting('transaction_isolation') <> 'serializable' THEN
        RETURN NOT EXISTS (SELECT FROM concordat_outcome o WHERE (o.xid, o.branch) = (the_xid, the_branch))
           AND NOT EXISTS (SELECT FROM concordat_branch b WHERE b.reserved AND (b.xid, b.branch) = (the_xid, the_branch));
    END IF;
    BEGIN
        INSERT INTO concordat_outcome (xid, branch, outcome) VALUES (the_xid, the_branch, 'aborted');
        RAISE no_data_found; -- removes the row again
    EXCEPTION
        WHEN unique_violation THEN RETURN false;
        WHEN no_data_found THEN NULL;
    END;
    RETURN NOT EXISTS (SELECT FROM concordat_branch r WHERE (r.xid, r.branch) = (the_xid, the_branch) AND r.reserved);
END $$;

-- For a service that sends the work's first statement in one pipeline with the claim. If there is no claim, this
-- fails, and the server skips that statement. Use it as coalesce(concordat_claim(…), concordat_refuse_claim()).
CREATE OR REPLACE FUNCTION concordat_refuse_claim() RETURNS text
LANGUAGE plpgsql AS $$
BEGIN
    RAISE object_in_use USING MESSAGE = 'another delivery of this branch is at work, or has finished it';
END $$;

-- The last call in the transaction of a step or of joined work: writes the proof that becomes visible with the work.
-- `undoes` is the branch of the step that this one undoes, `result` the step's, as JSON.
CREATE OR REPLACE FUNCTION concordat_leave(
    the_xid text, the_branch integer, undoes integer DEFAULT NULL, result text DEFAULT NULL) RETURNS boolean
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
    IF current_setting('concordat.claimed', true) IS DISTINCT FROM concordat_gid(the_xid, the_branch) THEN
        RAISE invalid_transaction_state USING MESSAGE = 'the work has ended its transaction: it must neither commit nor roll back';
    ELSIF octet_length(result) > 16384 THEN
        RAISE program_limit_exceeded USING MESSAGE = format('the result has %s bytes; at most 16384 are allowed', octet_length(result));
    END IF;
    PERFORM concordat_close_guard();
    PERFORM concordat_promise_durably();
    INSERT INTO concordat_outcome (xid, branch, outcome, reason) VALUES (the_xid, the_branch, 'committed', coalesce(result::json::text, ''));
    IF undoes IS NOT NULL THEN -- from now on that step was never done, whoever asks
        UPDATE concordat_outcome o SET outcome = 'aborted', reason = 'undone' WHERE (o.xid, o.branch) = (the_xid, undoes) AND o.outcome = 'committed';
    END IF;
    RETURN true;
END $$;

-- concordat_guard_work() declares a cursor WITH HOLD over this function. PostgreSQL evaluates such a cursor at COMMIT,
-- so a commit in the work fails. The cursor writes no row, and neither savepoints nor SET CONSTRAINTS affect it.
CREATE OR REPLACE FUNCTION concordat_refuse_commit() RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    RAISE invalid_transaction_termination USING
        MESSAGE = 'the work of a branch must not commit, and its connection must not be in autocommit mode';
END $$;

-- Makes the open transaction the work of a branch. Returns the SQL that runs deferred triggers and restores the role.
CREATE OR REPLACE FUNCTION concordat_guard_work(the_xid text, the_branch integer) RETURNS text
LANGUAGE plpgsql AS $$
DECLARE -- an assignment costs far less than PERFORM
    ignored text := set_config('concordat.claimed', concordat_gid(the_xid, the_branch), true);
BEGIN
    EXECUTE format('DECLARE concordat_guard NO SCROLL CURSOR WITH HOLD FOR SELECT %I.concordat_refuse_commit()',
                   current_schema());
    IF current_setting('lock_timeout') = '0' THEN -- the coordinator waits for 10 s
        ignored := set_config('lock_timeout', '5s', true);
    END IF;
    RETURN 'SET CONSTRAINTS ALL IMMEDIATE; SET LOCAL ROLE '
        || CASE current_setting('role') WHEN 'none' THEN 'NONE' ELSE quote_ident(current_setting('role')) END;
END $$;

CREATE OR REPLACE FUNCTION concordat_close_guard() RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    guard refcursor := 'concordat_guard';
BEGIN
    CLOSE guard;
EXCEPTION WHEN invalid_cursor_name THEN -- the branch was claimed before this migration
    NULL;
END $$;
