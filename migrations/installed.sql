-- The numbers of the migrations that a PostgreSQL schema has, whichever tool has run them. 0 is the table of versions.
-- Up to 22, each is recognised by the last thing that it creates. Released libraries look for the same things.
WITH schema (t) AS (SELECT quote_ident(current_schema()) || '.concordat_')
SELECT version FROM schema, LATERAL (VALUES
    (0, to_regclass(t || 'schema_version') IS NOT NULL),
    (1, to_regclass(t || 'alarm') IS NOT NULL),
    (2, to_regprocedure(t || 'outbox_skip_parked(text, bytea)') IS NOT NULL),
    (3, to_regprocedure(t || 'inbox_maintain(interval)') IS NOT NULL),
    (4, EXISTS (SELECT FROM pg_constraint WHERE conrelid = to_regclass(t || 'outcome')
         AND pg_get_constraintdef(oid) LIKE '%read_only%')),
    (5, EXISTS (SELECT FROM pg_attribute WHERE attrelid = to_regclass(t || 'outbox_dead') AND attname = 'row_id')),
    (6, EXISTS (SELECT FROM pg_class WHERE oid = to_regclass(t || 'outbox')
         AND 'vacuum_truncate=off' = ANY (reloptions))),
    (7, to_regprocedure(t || 'outbox_debezium_delete()') IS NOT NULL),
    (8, EXISTS (SELECT FROM pg_proc WHERE oid = to_regprocedure(t || 'inbox_maintain(interval)')
         AND 'lock_timeout=100ms' = ANY (proconfig))),
    (9, to_regclass(t || 'outbox_identity') IS NOT NULL),
    (10, to_regclass(t || 'inbox_position') IS NOT NULL),
    (11, to_regprocedure(t || 'branch_check()') IS NOT NULL),
    (12, EXISTS (SELECT FROM pg_proc WHERE oid = to_regprocedure(t || 'fenced(text, bigint)')
         AND proconfig IS NOT NULL)),
    (13, EXISTS (SELECT FROM pg_class c WHERE oid = to_regclass(t || 'outcome')
         AND NOT EXISTS (SELECT FROM pg_constraint WHERE conrelid = c.oid AND conname = 'concordat_outcome_xid_check'))),
    (14, EXISTS (SELECT FROM pg_proc WHERE oid = to_regprocedure(t || 'publish(text, text, text, text, text)')
         AND proconfig IS NOT NULL)),
    (15, EXISTS (SELECT FROM pg_proc WHERE oid = to_regprocedure(t || 'ready(integer)') AND proconfig IS NOT NULL)),
    (16, EXISTS (SELECT FROM pg_proc
         WHERE oid = to_regprocedure(t || 'seen(text, text, integer, bigint, bigint, text, text, bigint, integer)')
         AND proconfig IS NOT NULL)),
    (17, EXISTS (SELECT FROM pg_proc WHERE oid = to_regprocedure(t || 'outcome_answer(text, text)')
         AND strpos(prosrc, '''kind''') > 0)),
    (18, to_regprocedure(t || 'outcomes(text)') IS NOT NULL),
    (19, to_regprocedure(t || 'tally(text, integer, text, text)') IS NOT NULL),
    (20, to_regprocedure(t || 'reservations_in_doubt(text, integer, integer)') IS NOT NULL),
    (21, to_regprocedure(t || 'vote(text, integer, text)') IS NOT NULL),
    (22, to_regprocedure(t || 'enter_all(text)') IS NOT NULL)
) AS m (version, is_there) WHERE is_there
UNION ALL
-- Each later migration stores its number in concordat_revision(). A call would fail where that function is missing.
SELECT generate_series(23, substring(prosrc FROM '[0-9]+')::integer)
  FROM schema, pg_proc WHERE oid = to_regprocedure(t || 'revision()')
