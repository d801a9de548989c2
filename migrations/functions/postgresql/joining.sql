-- Endpoints that join a transaction. Their work runs before the branch has a number, so the claim comes last.
-- docs/internals/joining.md has the order of the calls.
--
--   state     call                      next state
--   none      concordat_open_part()     at work; NULL if another request of the transaction writes or has written
--   at work   concordat_claim_joined()  claimed, and then prepared by the service; NULL if the branch is aborted
--   prepared  concordat_vote()          votes yes; before that the answer is "later"

-- The key of the lock that keeps a second request out. Independent requests share the lock of a neighbouring key.
CREATE OR REPLACE FUNCTION concordat_part_key(the_xid text, participant text) RETURNS bigint
LANGUAGE sql STABLE AS $$
    SELECT hashtextextended(concordat_gid_prefix() || ' joined ' || participant || ' ' || the_xid, 0)
$$;

-- Begins a part. `access` is write, read or independent. Returns the SQL that ends the work,
-- or NULL if another request of this transaction is at work or has written. A prepared branch keeps the lock.
CREATE OR REPLACE FUNCTION concordat_join(the_xid text, participant text, access text DEFAULT 'write') RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    lock_key bigint := concordat_part_key(the_xid, participant);
    is_free  boolean;
BEGIN
    CASE access
        WHEN 'write' THEN is_free := pg_try_advisory_xact_lock(lock_key);
        WHEN 'read' THEN is_free := pg_try_advisory_xact_lock_shared(lock_key);
        WHEN 'independent' THEN
            PERFORM pg_advisory_xact_lock_shared(lock_key # 1); -- concordat_misses_write() holds it for a moment
            is_free := true;
        ELSE RAISE invalid_parameter_value USING MESSAGE = 'access must be write, read or independent';
    END CASE;
    IF NOT is_free THEN
        RETURN NULL;
    END IF;
    PERFORM set_config('concordat.shared_lock', CASE access WHEN 'read' THEN lock_key::text ELSE '' END, true);
    RETURN concordat_guard_work(the_xid, -1);
END $$;

-- Tells whether an independent request of the transaction is at work or has written. No other request sees its rows.
CREATE OR REPLACE FUNCTION concordat_misses_write(the_xid text, participant text) RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
    lock_key bigint := concordat_part_key(the_xid, participant) # 1;
BEGIN
    IF pg_try_advisory_xact_lock(lock_key) THEN
        RAISE no_data_found; -- only a rollback releases the lock
    END IF;
    RETURN EXISTS (SELECT FROM pg_locks l WHERE l.locktype = 'advisory' AND l.mode = 'ShareLock' AND l.objsubid = 1
                      AND (l.classid::bigint << 32 | l.objid::bigint) = lock_key);
EXCEPTION WHEN no_data_found THEN
    RETURN false;
END $$;

-- A write to a foreign table takes no transaction id here, so it looks like a read. PostgreSQL cannot prepare it.
CREATE OR REPLACE FUNCTION concordat_refuse_foreign_write() RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    IF EXISTS (SELECT FROM pg_foreign_table) THEN
        IF EXISTS (SELECT FROM pg_locks l JOIN pg_foreign_table t ON t.ftrelid = l.relation
                    WHERE l.pid = pg_backend_pid() AND l.mode = 'RowExclusiveLock') THEN
            RAISE feature_not_supported USING MESSAGE = 'joined work cannot write to a foreign table';
        END IF;
    END IF;
END $$;

-- The first call in the transaction of a request. Returns NULL as concordat_join() does, or else a JSON object.
-- docs/internals/inner-transactions.md explains its members. Its statements work under any role and search path.
CREATE OR REPLACE FUNCTION concordat_open_part(the_xid text, participant text, access text) RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    closing text := concordat_join(the_xid, participant, access);
    rejoin  text;
BEGIN
    IF closing IS NULL THEN
        RETURN NULL;
    END IF;
    rejoin := format('SELECT set_config(''concordat.role'', current_setting(''role''), true); %s; '
                     'SELECT %I.concordat_rejoin(%L, %L, ', split_part(closing, '; ', 2), current_schema(), the_xid, participant);
    RETURN json_build_object(
        'closing', closing,
        'level', current_setting('transaction_isolation'),
        'commit', CASE WHEN EXISTS (SELECT FROM pg_foreign_table)
                       THEN format('SELECT %I.concordat_refuse_foreign_write(); ', current_schema()) ELSE '' END
                  || 'CLOSE concordat_guard; COMMIT',
        'rejoin', rejoin || quote_literal(access) || ')',
        'rejoin_unlocked', rejoin || 'NULL)',
        'misses_write', access <> 'independent' AND concordat_misses_write(the_xid, participant));
END $$;

-- Joins again after a transaction that has only read. Without `access` it takes no lock.
CREATE OR REPLACE FUNCTION concordat_rejoin(the_xid text, participant text, access text) RETURNS void
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
    IF access IS NULL THEN
        PERFORM concordat_guard_work(the_xid, -1), set_config('concordat.shared_lock', '', true);
    ELSIF concordat_join(the_xid, participant, access) IS NULL THEN
        RAISE lock_not_available USING MESSAGE = 'another request of the transaction has joined meanwhile';
    END IF;
    PERFORM set_config('role', current_setting('concordat.role'), true); -- the application may have chosen one
END $$;

CREATE OR REPLACE FUNCTION concordat_require_joined(the_xid text) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    IF current_setting('concordat.claimed', true) IS DISTINCT FROM concordat_gid(the_xid, -1) THEN
        RAISE invalid_transaction_state USING MESSAGE = 'the work has ended its transaction: it must neither commit nor roll back';
    END IF;
END $$;

-- Tells whether the work has written or locked a row, and so needs a step.
CREATE OR REPLACE FUNCTION concordat_has_written(the_xid text) RETURNS boolean
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
    PERFORM concordat_require_joined(the_xid);
    IF pg_current_xact_id_if_assigned() IS NULL THEN
        PERFORM concordat_refuse_foreign_write();
        RETURN false;
    END IF;
    -- A reader that has written after all must keep later readers out, for they would see old values.
    IF NOT pg_try_advisory_xact_lock(nullif(current_setting('concordat.shared_lock'), '')::bigint) THEN
        RAISE lock_not_available USING MESSAGE = 'a GET request has written while another request of its transaction was reading';
    END IF;
    RETURN true;
END $$;

-- Makes the work the branch of its step. Returns the SQL that prepares it, or NULL if the branch is aborted.
CREATE OR REPLACE FUNCTION concordat_claim_joined(the_xid text, the_branch integer) RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
    PERFORM concordat_require_joined(the_xid);
    IF NOT pg_try_advisory_xact_lock(hashtextextended(concordat_gid(the_xid, the_branch), 0)) THEN
        RETURN NULL;
    END IF;
    -- This statement has a later snapshot than the lock. Above READ COMMITTED the primary key finds a tombstone, and
    -- a read would make serializable parts conflict with each other.
    IF current_setting('transaction_isolation') <> 'serializable' THEN
        IF EXISTS (SELECT FROM concordat_outcome o WHERE (o.xid, o.branch) = (the_xid, the_branch)) THEN
            RETURN NULL;
        END IF;
    END IF;
    PERFORM set_config('concordat.claimed', concordat_gid(the_xid, the_branch), true);
    RETURN format('SELECT %I.concordat_leave(%L, %s); PREPARE TRANSACTION %L; BEGIN',
                  current_schema(), the_xid, the_branch, concordat_gid(the_xid, the_branch));
END $$;

-- Answers a PREPARE with "joined": true, in a transaction of its own. `call` is the body without its payload.
-- The answer "later" writes nothing, and takes no lock that the claim needs.
CREATE OR REPLACE FUNCTION concordat_vote(the_xid text, the_branch integer, call text) RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    durability text := current_setting('synchronous_commit');
    answer     text;
BEGIN
    IF (concordat_state(the_xid, the_branch)).state = 'unknown' THEN
        RETURN concordat_later();
    END IF;
    answer := concordat_enter(the_xid, the_branch, call, 'null');
    IF answer IS NOT NULL THEN
        RETURN answer;
    END IF;
    PERFORM set_config('synchronous_commit', durability, true); -- no PREPARE TRANSACTION will flush the context
    RETURN concordat_answer_call('prepare', the_xid, the_branch, NULL, '', call);
END $$;
