-- Reservations (try, confirm, cancel). The work commits at once, and concordat_branch remembers what must follow.
--
--   state     its row                             prepare    commit    abort
--   unknown   not reserved                        reserves   alarm     aborted
--   begun     reserved; payload 'begun:' + JSON   reserves   alarm     releases
--   reserved  reserved; payload JSON              votes yes  confirms  releases
--
-- A reserved branch counts as prepared. A begun one has not voted, but may have an effect outside the database.
-- A commit in one phase is decided once it is reserved: a seal waits for its confirmation, and recovery confirms it.

CREATE OR REPLACE FUNCTION concordat_is_one_phase(call text) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT coalesce(call::jsonb ->> 'operation' = 'commit-one-phase', false) $$;

CREATE OR REPLACE FUNCTION concordat_is_reserved(the_xid text, the_branch integer) RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
    RETURN EXISTS (SELECT FROM concordat_branch b WHERE (b.xid, b.branch) = (the_xid, the_branch) AND b.reserved
                      AND NOT starts_with(coalesce(b.payload, ''), 'begun:'));
END $$;

-- Takes the place of concordat_enter(). With `release_when_begun` it notes durably that the work may have an effect.
CREATE OR REPLACE FUNCTION concordat_enter_reservation(
    the_xid text, the_branch integer, call text, payload text, release_when_begun boolean DEFAULT false) RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    durability text := current_setting('synchronous_commit');
    answer     text;
BEGIN
    IF NOT pg_try_advisory_xact_lock(hashtextextended(concordat_gid(the_xid, the_branch), 0)) THEN
        RETURN concordat_later(); -- a function of the branch is running
    END IF;
    answer := concordat_enter(the_xid, the_branch, call, payload, payload);
    IF answer IS NOT NULL OR NOT release_when_begun THEN
        RETURN answer;
    END IF;
    PERFORM set_config('synchronous_commit', durability, true);
    PERFORM concordat_promise_durably();
    -- A repeated call also writes, so that it waits for a synchronous standby.
    UPDATE concordat_branch b SET reserved = true, payload = 'begun:' || $4, created_at = clock_timestamp()
     WHERE (b.xid, b.branch) = (the_xid, the_branch) AND (concordat_state(the_xid, the_branch)).state = 'unknown';
    RETURN CASE WHEN NOT FOUND THEN concordat_answer_call('prepare', the_xid, the_branch, NULL, '', call) END;
END $$;

-- The first call in the transaction of one of the three functions. `operation` is prepare (reserve), commit (confirm)
-- or abort (release). The result is {"ending", "participant", "payload"}; "ending" is the SQL that ends the work, and
-- "payload" is JSON text. NULL means that the function must not run: roll back and call concordat_answer().
-- A prepare also gets the stored "use", if there is one. The others get "metadata" and "headers" of the prepare, or null.
CREATE OR REPLACE FUNCTION concordat_claim_reservation(operation text, the_xid text, the_branch integer) RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    branch   concordat_branch;
    is_voted boolean;
    ending   text;
BEGIN
    IF NOT pg_try_advisory_xact_lock(hashtextextended(concordat_gid(the_xid, the_branch), 0)) THEN
        RETURN NULL;
    END IF;
    SELECT * INTO branch FROM concordat_branch b WHERE (b.xid, b.branch) = (the_xid, the_branch);
    is_voted := concordat_is_reserved(the_xid, the_branch);
    IF (CASE operation WHEN 'prepare' THEN NOT is_voted WHEN 'commit' THEN is_voted ELSE branch.reserved END) IS NOT TRUE
       OR EXISTS (SELECT FROM concordat_outcome o WHERE (o.xid, o.branch) = (the_xid, the_branch)
                     AND (operation <> 'abort' OR o.outcome <> 'aborted')) THEN
        RETURN NULL;
    END IF;
    RETURN jsonb_build_object('ending', concordat_guard_work(the_xid, the_branch),
                              'participant', branch.context::jsonb -> 'participant',
                              'payload', regexp_replace(branch.payload, '^begun:', ''))
        || CASE WHEN operation <> 'prepare' THEN jsonb_build_object('metadata', branch.context::jsonb -> 'metadata',
                                                                    'headers', branch.context::jsonb -> 'headers')
                WHEN concordat_use_of(branch.context) IS NOT NULL
                THEN jsonb_build_object('use', concordat_stored_use(the_xid, the_branch)) ELSE '{}' END;
END $$;

-- The last call in that transaction, after "ending" and before COMMIT. Only prepare takes the payload.
CREATE OR REPLACE FUNCTION concordat_leave_reservation(
    operation text, the_xid text, the_branch integer, payload text DEFAULT NULL) RETURNS boolean
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
    IF current_setting('concordat.claimed', true) IS DISTINCT FROM concordat_gid(the_xid, the_branch) THEN
        RAISE invalid_transaction_state USING MESSAGE = 'the work has ended its transaction: it must neither commit nor roll back';
    END IF;
    PERFORM concordat_close_guard();
    PERFORM concordat_promise_durably();
    -- Above READ COMMITTED this fails if another call has changed the branch since the snapshot.
    UPDATE concordat_branch b SET reserved = (operation = 'prepare'), payload = $4,
        created_at = CASE operation WHEN 'prepare' THEN clock_timestamp() ELSE b.created_at END
     WHERE (b.xid, b.branch) = (the_xid, the_branch);
    IF NOT FOUND THEN
        RAISE invalid_transaction_state USING MESSAGE = 'concordat_enter_reservation() was not called for this branch';
    END IF;
    IF operation = 'abort' THEN
        INSERT INTO concordat_outcome (xid, branch, outcome, reason)
        VALUES (the_xid, the_branch, 'aborted', 'the transaction was aborted') ON CONFLICT DO NOTHING;
    ELSIF operation = 'commit' THEN
        INSERT INTO concordat_outcome (xid, branch, outcome) VALUES (the_xid, the_branch, 'committed');
    ELSIF current_setting('transaction_isolation') <> 'read committed' THEN
        -- Only the primary key finds a refusal that is newer than the snapshot.
        INSERT INTO concordat_outcome (xid, branch, outcome) VALUES (the_xid, the_branch, 'aborted');
        DELETE FROM concordat_outcome o WHERE (o.xid, o.branch) = (the_xid, the_branch);
    END IF;
    RETURN true;
END $$;
