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
    owners  text;
    problem text;
BEGIN
    SELECT string_agg(DISTINCT wanted, ', ') || ' ON ' || string_agg(DISTINCT name, ', ') INTO missing
      FROM unnest(ARRAY['concordat_outcome', 'concordat_branch', 'concordat_alarm']) name, unnest(ARRAY['SELECT', 'INSERT', 'UPDATE', 'DELETE']) wanted
     WHERE NOT has_table_privilege(name, wanted);
    SELECT string_agg(DISTINCT coalesce(quote_ident(owner), '(a dropped role)'), ', ') INTO owners FROM pg_prepared_xacts
     WHERE database = current_database() AND starts_with(gid, concordat_gid_prefix() || ':') AND owner IS DISTINCT FROM current_user
       AND NOT (SELECT rolsuper FROM pg_roles WHERE rolname = current_user);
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
        WHEN owners IS NOT NULL THEN
            format('prepared branches belong to %s, and no other role can finish them: GRANT %1$s TO %2$I; ALTER ROLE %2$I SET role = %1$s',
                   owners, session_user)
        END;
    RETURN jsonb_build_object('version', 2, 'schema', quote_ident(current_schema()), 'prefix', concordat_gid_prefix(),
                              'confirm', current_setting('synchronous_standby_names') <> '', 'problem', problem,
                              'identity', concordat_has_identity());
END $$;
