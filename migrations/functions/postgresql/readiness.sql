-- Checks that the server and the rights let a service hold branches. Nothing here changes a state.

-- For the start of a service and for its readiness: {"version", "schema", "prefix", "confirm", "problem"}. `problem` is
-- null, or says what is wrong and what mends it. `prepares` is the number of branches that the replica prepares at a
-- time; 0 for a service that only does steps of sagas. `confirm`: there is a synchronous standby, and PostgreSQL
-- reports success when COMMIT PREPARED's wait for it is cancelled; so call concordat_answer() as well, which waits,
-- and discard an answer that comes with a warning from SyncRepWaitForLSN.
-- `identity`: the service may call the functions of identity.sql.
CREATE OR REPLACE FUNCTION concordat_ready(prepares integer DEFAULT 1) RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    missing text;
    other   name;
    problem text;
BEGIN
    SELECT string_agg(DISTINCT wanted, ', ') || ' ON ' || string_agg(DISTINCT name, ', ') INTO missing
      FROM unnest(ARRAY['concordat_outcome', 'concordat_branch', 'concordat_alarm']) name, unnest(ARRAY['SELECT', 'INSERT', 'UPDATE', 'DELETE']) wanted
     WHERE NOT has_table_privilege(name, wanted);
    -- During a change of login, the replicas of the other login finish their own branches.
    SELECT owner INTO other FROM pg_prepared_xacts
     WHERE database = current_database() AND starts_with(gid, concordat_gid_prefix() || ':') AND owner IS DISTINCT FROM current_user
       AND prepared < clock_timestamp() - interval '30 s' AND NOT (SELECT rolsuper FROM pg_roles WHERE rolname = current_user)
     ORDER BY prepared LIMIT 1;
    problem := CASE
        WHEN current_setting('transaction_read_only') = 'on' THEN
            'the database takes no writes: it is a standby, or read-only. A URL with several servers needs '
            'target_session_attrs=read-write, or targetServerType=primary in JDBC'
        WHEN current_setting('transaction_isolation') <> 'read committed' THEN
            format('Concordat''s own calls need READ COMMITTED: ALTER ROLE %I SET default_transaction_isolation = ''read committed''; '
                   'the work itself may run at any level', session_user)
        WHEN missing IS NOT NULL THEN format('the role %I lacks rights: as the owner of the tables, GRANT %s TO %1$I', current_user, missing)
        WHEN current_setting('max_prepared_transactions')::integer < prepares THEN
            format('max_prepared_transactions is %s and must be at least %s for every replica of the service: ALTER SYSTEM SET '
                   'max_prepared_transactions = 300, and restart the server', current_setting('max_prepared_transactions'), prepares)
        WHEN FOUND AND other IS NULL THEN 'prepared branches belong to a dropped role, and only a superuser can finish them'
        WHEN FOUND THEN
            format('prepared branches belong to %I, and only that role or a superuser can finish them. Let all logins act as one role: '
                   || CASE WHEN pg_has_role(other, current_user, 'MEMBER') THEN 'ALTER ROLE %1$I SET role = %3$I' -- a GRANT would be circular
                           ELSE 'GRANT %1$I TO %2$I; ALTER ROLE %2$I SET role = %1$I' END, other, session_user, current_user)
        END;
    RETURN jsonb_build_object('version', 2, 'schema', quote_ident(current_schema()), 'prefix', concordat_gid_prefix(),
                              'confirm', current_setting('synchronous_standby_names') <> '', 'problem', problem,
                              'identity', concordat_has_identity());
END $$;
