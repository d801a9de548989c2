-- The database's ids, and the first use of each branch. A use is STAMP.NONCE.DIGEST: it tells apart the transactions
-- that have had one xid. Its stamp has 33 characters, and its digest 16.
--
--   work                  its row in concordat_use is written
--   prepare, reservation  with the branch's first context, so it can be read while the branch is prepared
--   joined work           likewise, which is at its first vote
--   step                  in the transaction of the work

-- Whether the role has the privileges for ids and uses. The libraries stay unready without them.
CREATE OR REPLACE FUNCTION concordat_has_identity() RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
DECLARE -- the plan keeps these, whereas a name would be looked up for each privilege
    ids  regclass := 'concordat_identity'::regclass;
    uses regclass := 'concordat_use'::regclass;
BEGIN
    RETURN has_table_privilege(ids, 'SELECT') AND has_table_privilege(ids, 'INSERT')
       AND has_table_privilege(uses, 'SELECT') AND has_table_privilege(uses, 'INSERT')
       AND has_table_privilege(uses, 'UPDATE') AND has_table_privilege(uses, 'DELETE');
END $$;

-- Returns the ids, sorted and joined by commas. An empty table gets the first id of `earlier`, which is the caller's
-- last result, or else a random one. On a standby it stays empty.
CREATE OR REPLACE FUNCTION concordat_identify(earlier text DEFAULT NULL) RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM concordat_identity) AND current_setting('transaction_read_only') = 'off' THEN
        PERFORM concordat_promise_durably();
        PERFORM pg_advisory_xact_lock(hashtextextended('concordat identity', 0));
        INSERT INTO concordat_identity (id)
        SELECT left(coalesce(nullif(earlier, ''), encode(sha256(uuid_send(gen_random_uuid())), 'hex')), 16)
         WHERE NOT EXISTS (SELECT FROM concordat_identity);
    END IF;
    RETURN (SELECT coalesce(string_agg(id, ',' ORDER BY id), '') FROM concordat_identity);
END $$;

CREATE OR REPLACE FUNCTION concordat_use_of(call text) RETURNS text
LANGUAGE plpgsql STABLE AS $$
DECLARE
    its_use text := nullif(call, '')::jsonb ->> 'use';
BEGIN
    RETURN CASE WHEN its_use IS NOT NULL AND concordat_has_identity() THEN its_use END;
END $$;

CREATE OR REPLACE FUNCTION concordat_stored_use(the_xid text, the_branch integer) RETURNS text
LANGUAGE plpgsql AS $$
DECLARE
    stored text;
BEGIN
    SELECT u.first_use INTO stored FROM concordat_use u WHERE (u.xid, u.branch) = (the_xid, the_branch);
    RETURN stored;
END $$;

-- Stores the use of a branch that gets its first context, unless the branch has ended. Returns the stored use.
CREATE OR REPLACE FUNCTION concordat_keep_use(the_xid text, the_branch integer, the_use text) RETURNS text
LANGUAGE plpgsql STRICT AS $$
BEGIN
    INSERT INTO concordat_use (xid, branch, first_use) SELECT the_xid, the_branch, the_use
     WHERE NOT EXISTS (SELECT FROM concordat_outcome ended WHERE (ended.xid, ended.branch) = (the_xid, the_branch))
    ON CONFLICT DO NOTHING;
    RETURN CASE WHEN FOUND THEN the_use ELSE concordat_stored_use(the_xid, the_branch) END;
END $$;

-- Follows the insertion of a branch's row. The branch may still have another use, because a step has no such row, and
-- others lose it after a day. Then the result is false, and the row no longer holds the call.
CREATE OR REPLACE FUNCTION concordat_begin_use(the_xid text, the_branch integer, the_use text) RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
    IF concordat_keep_use(the_xid, the_branch, the_use) <> the_use THEN
        UPDATE concordat_branch b SET context = NULL, payload = NULL WHERE (b.xid, b.branch) = (the_xid, the_branch);
        RETURN false;
    END IF;
    RETURN true;
END $$;

-- The context that replaces `earlier`. A branch keeps its first use, and the coordinators whose URLs hold that stamp.
CREATE OR REPLACE FUNCTION concordat_next_context(earlier text, told text, first_use text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
    SELECT (told::jsonb - 'use' - 'coordinators' || jsonb_strip_nulls(jsonb_build_object('use', first_use, 'coordinators',
        CASE WHEN left(first_use, 33) <> left(told::jsonb ->> 'use', 33) THEN earlier ELSE told END::jsonb -> 'coordinators')))::text
$$;

-- Adds "use" and "state" to the answer to a call that has a use. It appends text, so a result keeps its bytes.
CREATE OR REPLACE FUNCTION concordat_with_use(answer text, the_xid text, the_branch integer, call text) RETURNS text
LANGUAGE plpgsql AS $$
DECLARE
    state text;
BEGIN
    IF concordat_use_of(call) IS NULL OR answer !~ '"status": (200|409)' THEN
        RETURN answer;
    END IF;
    state := (concordat_state(the_xid, the_branch)).state;
    IF state NOT IN ('prepared', 'committed') THEN
        RETURN answer;
    END IF;
    RETURN coalesce(left(answer, -1) || ', "use": ' || to_json(concordat_stored_use(the_xid, the_branch))::text
                    || ', "state": "' || state || '"}', answer);
END $$;

-- concordat_answer() for a call that may have a use, or may ask for the result. For a refusal the service may add "code"
-- to the call, and "details" with JSON text in a string.
CREATE OR REPLACE FUNCTION concordat_answer_call(
    operation text, the_xid text, the_branch integer, why text, sqlstate_of_why text, call text) RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
    IF why IS NOT NULL THEN
        PERFORM concordat_refuse(operation, the_xid, the_branch, why, sqlstate_of_why,
                                 nullif(call, '')::jsonb ->> 'code', nullif(call, '')::jsonb ->> 'details');
    END IF;
    RETURN concordat_with_use(concordat_with_result(concordat_answer(operation, the_xid, the_branch), the_xid, the_branch, call),
                              the_xid, the_branch, call);
END $$;

-- concordat_claim() for a call that may have a use or a step's age. Returns NULL, {"ending", "use"} or {"refusal"}.
-- A prepare that asks for the result also gets the "attempt" for concordat_keep_result().
-- For an undo the service adds "undoes" to the call: the branch of the step. Even if the clock leaps,
-- concordat_forget() keeps that step's outcome for a week.
CREATE OR REPLACE FUNCTION concordat_claim_call(the_xid text, the_branch integer, call text) RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    body    jsonb := call; -- parsing is the dearest part, so it happens once
    is_step boolean := coalesce(body ->> 'operation' = 'commit-one-phase', false);
    its_use text := CASE WHEN body ->> 'use' IS NOT NULL AND concordat_has_identity() THEN body ->> 'use' END;
    ending  text := concordat_claim(the_xid, the_branch, is_step);
BEGIN
    IF ending IS NULL THEN
        RETURN NULL;
    END IF;
    IF body ->> 'undoes' IS NOT NULL AND (body ->> 'step_age')::numeric < 604800 THEN
        PERFORM FROM concordat_outcome step
          WHERE (step.xid, step.branch) = (the_xid, (body ->> 'undoes')::integer) AND step.outcome <> 'aborted';
        IF NOT FOUND THEN
            RETURN '{"refusal": "this database has no record of the step, so there is nothing to undo"}';
        END IF;
    END IF;
    IF its_use IS NOT NULL AND is_step THEN -- an earlier row is that of a prepare whose work was never done
        INSERT INTO concordat_use (xid, branch, first_use) VALUES (the_xid, the_branch, its_use)
        ON CONFLICT (xid, branch) DO UPDATE SET first_use = excluded.first_use;
    ELSIF its_use IS NOT NULL THEN
        its_use := concordat_stored_use(the_xid, the_branch);
        IF its_use IS NULL THEN -- A crash may have lost the unflushed commit of concordat_enter(). The repeated call stores it again.
            PERFORM FROM concordat_branch b WHERE (b.xid, b.branch) = (the_xid, the_branch) AND b.context IS NOT NULL;
            IF NOT FOUND THEN
                RETURN NULL;
            END IF;
        END IF;
    END IF;
    RETURN format('{"use": %s, "ending": %s%s}', coalesce(to_json(its_use), 'null'), to_json(ending),
                  CASE WHEN body ? 'wants_result' AND NOT is_step THEN ', "attempt": "' || pg_current_xact_id() || '"' END);
END $$;

-- Precedes an abort that has a use, in a transaction of its own. NULL: abort as usual. Else the answer.
-- It refuses an unknown branch, so that no other use can prepare it before the caller's ROLLBACK PREPARED.
CREATE OR REPLACE FUNCTION concordat_check_abort(the_xid text, the_branch integer, call text) RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    its_use   text := concordat_use_of(call);
    is_idle   boolean;
    state     text;
    first_use text;
BEGIN
    IF its_use IS NULL THEN
        RETURN NULL;
    END IF;
    is_idle := pg_try_advisory_xact_lock(hashtextextended(concordat_gid(the_xid, the_branch), 0));
    state := (concordat_state(the_xid, the_branch)).state;
    first_use := concordat_stored_use(the_xid, the_branch);
    IF state = 'unknown' AND NOT is_idle THEN
        RETURN concordat_later();
    ELSIF state = 'unknown' THEN
        PERFORM concordat_answer('abort', the_xid, the_branch, 'the transaction was aborted');
    ELSIF state = 'prepared' AND left(first_use, 33) <> left(its_use, 33) OR state = 'committed' AND first_use <> its_use THEN
        PERFORM concordat_answer('prepare', the_xid, the_branch); -- waits for a synchronous standby
        RETURN jsonb_build_object('status', 409, 'use', first_use, 'state', state) || CASE state
            WHEN 'committed' THEN jsonb_build_object('outcome', state, 'reason', 'the branch is committed')
            ELSE jsonb_build_object('reason', format('the branch was prepared under the stamp %s, and this abort has the stamp %s',
                                                     left(first_use, 33), left(its_use, 33))) END;
    END IF;
    RETURN NULL;
END $$;
