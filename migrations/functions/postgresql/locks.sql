-- Fencing tokens: the database refuses writes of a holder that has lost its lock without noticing.
--
--   the holder's token is  concordat_fence(), before the work  concordat_fenced(), in the work
--   above the stored one   waits for older holders, stores it  fails: call concordat_fence() first
--   the stored one         does nothing                        passes, and makes newer holders wait
--   below the stored one   fails with LK409                    fails with LK409

-- LK409: somebody with a newer token was here.
CREATE OR REPLACE FUNCTION concordat_fence_refuse(lock_name text, holder bigint, newest bigint) RETURNS void
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
    RAISE EXCEPTION USING ERRCODE = 'LK409',
        MESSAGE = format('the lock %s has been lost: its token is %s now, and yours %s', lock_name, newest, holder);
END $$;

CREATE OR REPLACE FUNCTION concordat_fence(lock_name text, holder bigint) RETURNS void
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    newest bigint;
BEGIN
    SELECT token INTO newest FROM concordat_fence WHERE name = lock_name;
    IF newest IS NULL OR newest < holder THEN
        -- One at a time. Two that raise the row to one token would otherwise wait for each other's work.
        PERFORM pg_advisory_xact_lock(hashtext('concordat_fence'), hashtext(lock_name));
        SELECT token INTO newest FROM concordat_fence WHERE name = lock_name;
        IF newest IS NULL THEN
            INSERT INTO concordat_fence (name, token) VALUES (lock_name, holder);
        ELSIF newest < holder THEN
            UPDATE concordat_fence SET token = holder, raised_at = now() WHERE name = lock_name;
        END IF;
    END IF;
    IF newest > holder THEN
        PERFORM concordat_fence_refuse(lock_name, holder, newest);
    END IF;
END $$;

CREATE OR REPLACE FUNCTION concordat_fenced(lock_name text, holder bigint) RETURNS void
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    newest bigint;
BEGIN
    SELECT token INTO newest FROM concordat_fence WHERE name = lock_name FOR SHARE;
    IF newest > holder THEN
        PERFORM concordat_fence_refuse(lock_name, holder, newest);
    ELSIF newest IS DISTINCT FROM holder AND current_setting('transaction_isolation') <> 'read committed' THEN
        RAISE serialization_failure USING MESSAGE = format('the token of the lock %s was raised after this transaction had begun', lock_name);
    ELSIF newest IS DISTINCT FROM holder THEN
        RAISE object_not_in_prerequisite_state USING MESSAGE = format('no transaction has raised the token of the lock %s to %s', lock_name, holder),
            HINT = 'Call concordat_fence() with both first, in a transaction of its own.';
    END IF;
END $$;
