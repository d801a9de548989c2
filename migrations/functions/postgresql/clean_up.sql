-- How the rows of ended branches expire. docs/operating/clean-up.md has the operator's view.
--
-- After a leap of the clock all outcomes look old. So they are deleted only while some outcome's age lies between a
-- quarter and a half of the retention. Either the leap was below that half, or that quarter has really passed since.
--
-- The planner's settings leave one plan: walk the index by age, and look up each row's partners. That finds the oldest
-- rows first. ORDER BY would sort the whole backlog in a database that still has BRIN indexes, which need bitmap scans.
-- A row is deleted by its key. Its ctid saves a look-up, and its xmin spares a row that has changed meanwhile.

-- Deletes up to 1000 rows of each table, and returns the largest number. A `retention` of NULL keeps outcomes for ever.
CREATE OR REPLACE FUNCTION concordat_clean_up(retention interval, gid_prefix text, OUT deleted integer)
LANGUAGE plpgsql SET search_path FROM CURRENT SET enable_seqscan = off SET enable_bitmapscan = on SET jit = off
    SET enable_hashjoin = off SET enable_mergejoin = off AS $$
<<batch>>
DECLARE
    branches_before timestamptz := now() - interval '1 day';
    outcomes_before timestamptz := now() - retention;
    newest          timestamptz;
    outcomes        integer;
BEGIN
    BEGIN -- Replicas take turns, so that they do not choose the same rows.
        PERFORM pg_advisory_xact_lock(hashtextextended('concordat clean-up', 'concordat_outcome'::regclass::oid::bigint));
    EXCEPTION WHEN lock_not_available THEN -- The other replica is slow, and reports that itself.
        deleted := 0;
        EXIT batch;
    END;
    IF has_function_privilege(to_regprocedure('concordat_has_age_indexes()'), 'EXECUTE') THEN
        IF concordat_has_age_indexes() THEN
            SET LOCAL enable_bitmapscan = off;
            IF (retention > '0') IS NOT FALSE
               AND concordat_dead_rows('concordat_branch', 'created_at', branches_before - interval '1 day', 100)
                 + concordat_dead_rows('concordat_outcome', 'decided_at', outcomes_before - interval '1 day', 1) > 100000 THEN
                branches_before := branches_before - interval '1 day';
                outcomes_before := outcomes_before - interval '1 day';
            END IF;
        END IF;
    END IF;

    WITH gone AS (
        DELETE FROM concordat_branch t USING (
            SELECT xid, branch, ctid, xmin FROM concordat_branch b
             WHERE b.created_at < branches_before AND NOT b.reserved
               AND gid_prefix || ':' || b.xid || ':' || b.branch NOT IN (SELECT gid FROM pg_prepared_xacts)
               AND (b.promised_round = 0 AND b.accepted_round IS NULL -- a promise holds until there is an outcome
                    -- After a leap of the clock, the work may still be running. Rows of a middle age show that time has really passed.
                    AND EXISTS (SELECT FROM concordat_branch WHERE created_at BETWEEN now() - interval '12 hours' AND now() - interval '6 hours')
                    OR EXISTS (SELECT FROM concordat_outcome o WHERE (o.xid, o.branch) = (b.xid, b.branch) OFFSET 0))
             LIMIT 1000) expired
         WHERE (t.xid, t.branch, t.ctid) = (expired.xid, expired.branch, expired.ctid) AND t.xmin = expired.xmin
        RETURNING t.created_at)
    SELECT count(*), max(created_at) INTO deleted, newest FROM gone;

    IF retention <= '0' OR EXISTS (SELECT FROM concordat_outcome WHERE decided_at BETWEEN now() - retention / 2 AND now() - retention / 4) THEN
        IF deleted = 1000 THEN -- A promise that outlived its outcome would stay for ever. Only B-trees rule that out.
            outcomes_before := least(outcomes_before, newest);
        END IF;
        WITH gone AS (
            DELETE FROM concordat_outcome t USING (
                SELECT xid, branch, ctid, xmin FROM concordat_outcome WHERE decided_at < outcomes_before LIMIT 1000) expired
             WHERE (t.xid, t.branch, t.ctid) = (expired.xid, expired.branch, expired.ctid) AND t.xmin = expired.xmin
            RETURNING t.decided_at)
        SELECT count(*), max(decided_at) INTO outcomes, newest FROM gone;
        deleted := greatest(deleted, outcomes);

        IF outcomes = 1000 THEN -- Later uses still have their outcomes, so reading them would be in vain.
            outcomes_before := newest;
        END IF;
    ELSE -- Likewise while all outcomes stay.
        outcomes_before := coalesce((SELECT decided_at FROM concordat_outcome WHERE decided_at < outcomes_before LIMIT 1), outcomes_before);
    END IF;

    IF has_function_privilege(to_regprocedure('concordat_forget_uses(interval)'), 'EXECUTE') THEN
        deleted := greatest(deleted, concordat_forget_uses(extract(epoch FROM now() - outcomes_before) * interval '1 s'));
    END IF;
END $$;

-- What libraries call every hour. At a result of 1000 or more, call it again. Zero days delete every outcome.
-- A PREPARE that is delayed for longer than `keep_days` would not find that its branch is refused.
CREATE OR REPLACE FUNCTION concordat_forget(keep_days integer DEFAULT 30) RETURNS integer
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
    RETURN concordat_clean_up(keep_days * interval '1 day', concordat_gid_prefix());
END $$;

-- Deletes up to 1000 old uses, and as many results, whose branches are forgotten. Returns the larger number.
CREATE OR REPLACE FUNCTION concordat_forget_uses(retention interval) RETURNS integer
LANGUAGE plpgsql SET search_path FROM CURRENT SET enable_hashjoin = off SET enable_mergejoin = off AS $$
DECLARE
    deleted integer := 0;
    results integer := 0;
BEGIN
    IF concordat_has_identity() THEN
        DELETE FROM concordat_use t USING (
            SELECT xid, branch, ctid, xmin FROM concordat_use u WHERE u.stored_at < now() - retention
               AND NOT EXISTS (SELECT FROM concordat_outcome o WHERE (o.xid, o.branch) = (u.xid, u.branch) OFFSET 0)
               AND NOT EXISTS (SELECT FROM concordat_branch b WHERE (b.xid, b.branch) = (u.xid, u.branch) OFFSET 0) LIMIT 1000) expired
         WHERE (t.xid, t.branch, t.ctid) = (expired.xid, expired.branch, expired.ctid) AND t.xmin = expired.xmin;
        GET DIAGNOSTICS deleted = ROW_COUNT;
    END IF;
    IF has_table_privilege('concordat_result', 'DELETE') THEN
        DELETE FROM concordat_result t USING (
            SELECT xid, branch, attempt, xmin FROM concordat_result r WHERE r.stored_at < now() - retention
               AND NOT EXISTS (SELECT FROM concordat_outcome o WHERE (o.xid, o.branch) = (r.xid, r.branch) OFFSET 0)
               AND NOT EXISTS (SELECT FROM concordat_branch b WHERE (b.xid, b.branch) = (r.xid, r.branch) OFFSET 0) LIMIT 1000) expired
         WHERE (t.xid, t.branch, t.attempt) = (expired.xid, expired.branch, expired.attempt) AND t.xmin = expired.xmin;
        GET DIAGNOSTICS results = ROW_COUNT;
    END IF;
    RETURN greatest(deleted, results);
END $$;

-- False until `concordat schema index` has run, if the database had rows before migration 000033.
CREATE OR REPLACE FUNCTION concordat_has_age_indexes() RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path FROM CURRENT AS $$
BEGIN
    RETURN (SELECT count(*) = 3 FROM pg_index WHERE indisvalid AND indexrelid IN (
        to_regclass('concordat_branch_by_age'), to_regclass('concordat_outcome_by_age'), to_regclass('concordat_use_by_age')));
END $$;

-- Counts the deleted rows that a B-tree scan from `since` passes before it has found `wanted` rows. While a dump or a
-- report holds its snapshot, each batch reads all that earlier batches have deleted, and vacuum can free none of it.
-- So the callers wait if this number is high, but for at most a day. The first scan marks the rows that no snapshot
-- needs any more, and the second skips those.
CREATE OR REPLACE FUNCTION concordat_dead_rows(the_table regclass, age_column text, since anyelement, wanted integer) RETURNS bigint
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off AS $$
DECLARE
    indexes oid[] := ARRAY(SELECT indexrelid FROM pg_index WHERE indrelid = the_table);
    live    bigint;
    totals  bigint[];
BEGIN
    FOR scan IN 1..2 LOOP
        EXECUTE format('SELECT count(*) FROM (SELECT FROM %s WHERE %I >= (SELECT $1) LIMIT $2) listed', the_table, age_column)
           INTO live USING since, wanted;
        totals[scan] := (SELECT sum(pg_stat_get_xact_tuples_returned(id)) FROM unnest(indexes) AS id);
    END LOOP;
    RETURN totals[2] - totals[1] - live;
END $$;
