"""What clean-up deletes, and how many pages it reads in old tables and during a dump."""

import json
from contextlib import contextmanager

import psycopg
from aged_postgres import TABLES, add_expiring, expired_rows, install_release, live_through, pages_of, pages_of_clean_up
from branch_process import CONTRACT, exchange
from checks import concordat
from stack import wait_until

FORGET = "SELECT concordat_forget()"
# These rows show that the clock has not leapt.
MIDDLE_AGED = """
INSERT INTO concordat_outcome VALUES ('middle', 0, 'committed', '', now() - interval '10 days');
INSERT INTO concordat_branch (xid, branch, created_at) VALUES ('middle', 0, now() - interval '9 hours')"""
OLD_OUTCOMES = """
INSERT INTO concordat_outcome SELECT n, 0, 'committed', '', now() - interval '40 days' + n * interval '1 s'
  FROM generate_series(1, 2500) n"""


@contextmanager
def dump_of(database):
    with psycopg.connect(database.url, autocommit=True) as dump:
        dump.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
        yield
        dump.execute("SELECT pg_current_xact_id(); COMMIT")  # Other sessions notice its end at the next write.


def work_off(sql):
    while sql(FORGET) >= [(1000,)]:
        pass


def test_only_the_new_indexes_keep_an_old_database_cheap(empty_database):
    sql = empty_database.execute
    install_release(sql, "0.7.0")
    live_through(sql, per_day=1500)
    assert concordat([], "schema", "apply", "--database", empty_database.url).returncode == 0
    assert pages_of_clean_up(sql, 10) > 1000
    assert concordat([], "schema", "index", "--database", empty_database.url).returncode == 0
    assert pages_of_clean_up(sql, 10) < 400
    assert expired_rows(sql) == [0, 0, 0]


def test_a_batch_does_not_read_the_backlog(database):
    sql = database.execute
    sql(MIDDLE_AGED)
    add_expiring(sql, 20_000, -9000, -100)
    sql("DELETE FROM concordat_use WHERE xid < 'order-1'")  # Tombstones have no use.
    assert max(pages_of(sql, FORGET) for _ in range(7)) < 30_000
    work_off(sql)
    assert expired_rows(sql) == [0, 0, 0]


def test_a_backlog_leaves_no_ballot_behind(database):
    sql = database.execute
    sql(f"{MIDDLE_AGED}; {OLD_OUTCOMES}")
    add_expiring(sql, 1500, -50 * 86_400, -49 * 86_400)
    sql("DELETE FROM concordat_outcome WHERE xid LIKE 'order-%'")
    sql(
        "INSERT INTO concordat_branch (xid, branch, promised_round, created_at) "
        "SELECT xid, 0, 1, decided_at FROM concordat_outcome WHERE xid <> 'middle'"
    )
    work_off(sql)
    assert expired_rows(sql) == [0, 0, 0]


def test_partitions_keep_their_young_rows(database):
    sql = database.execute
    for name, *_ in TABLES:
        sql(f"ALTER TABLE {name} RENAME TO was_{name}")
        sql(f"CREATE TABLE {name} (LIKE was_{name} INCLUDING ALL) PARTITION BY HASH (xid)")
        for rest in (0, 1):
            sql(f"CREATE TABLE {name}_{rest} PARTITION OF {name} FOR VALUES WITH (MODULUS 2, REMAINDER {rest})")
    sql(MIDDLE_AGED)
    add_expiring(sql, 400, -400_500, 399_500)
    sql(FORGET)
    assert [sql(f"SELECT count(*) FROM {name} WHERE xid <> 'middle'") for name, *_ in TABLES] == [[(200,)]] * 3


def test_a_promise_that_arrives_during_clean_up_stays(database, pool):
    sql = database.execute
    sql(MIDDLE_AGED)
    add_expiring(sql, 1, -200, -100)
    with psycopg.connect(database.url) as ballot:
        ballot.execute("UPDATE concordat_branch SET promised_round = 1")
        cleaning = pool.submit(sql, FORGET)
        wait_until(lambda: sql("SELECT 1 FROM pg_locks WHERE NOT granted"), "clean-up waits for the row")
    cleaning.result()
    assert expired_rows(sql) == [1, 0, 0]


def test_a_replica_leaves_the_backlog_to_a_slow_one(database):
    with psycopg.connect(database.url) as slow, psycopg.connect(database.url, options="-c lock_timeout=10") as other:
        slow.execute(FORGET)
        database.execute(f"{MIDDLE_AGED}; {OLD_OUTCOMES}")
        assert other.execute(FORGET).fetchall() == [(0,)]


def test_no_retention_keeps_all_outcomes_and_zero_days_keep_none(database):
    sql = database.execute
    sql(MIDDLE_AGED)
    add_expiring(sql, 5, -200, -100)
    sql("SELECT concordat_clean_up(NULL, 'concordat')")
    assert expired_rows(sql) == [0, 5, 5]
    sql("SELECT concordat_forget(0)")
    assert sql("TABLE concordat_outcome") == []


def test_the_facts_show_a_failure_until_it_ends(database):
    def error():
        facts = json.loads(exchange(service.port, "GET", "/v1/branches/facts").text)
        CONTRACT.validate(facts, {"$ref": "#/components/schemas/ParticipantFacts"})
        return facts["clean_up"]["error"]

    database.execute(
        "CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'no space left'; END $$; "
        "CREATE TRIGGER fail BEFORE DELETE ON concordat_branch EXECUTE FUNCTION fail()"
    )
    service = database.service(interval_ms=5)
    assert "no space left" in wait_until(error, "clean-up fails")
    database.execute("DROP FUNCTION fail CASCADE")
    wait_until(lambda: not error(), "clean-up succeeds")


def test_clean_up_waits_for_a_dump_for_at_most_a_day(database):
    sql = database.execute
    sql(MIDDLE_AGED)
    add_expiring(sql, 5, -200, -100)
    add_expiring(sql, 3, -90_000, -89_000)
    sql(
        "INSERT INTO concordat_outcome "
        "SELECT n, 0, 'aborted', '', now() - interval '30 days 1 hour' FROM generate_series(1, 101000) n"
    )
    with dump_of(database):
        sql("DELETE FROM concordat_outcome WHERE outcome = 'aborted'")  # as 101 batches would
        sql(FORGET)
        assert expired_rows(sql) == [5, 5, 5]
    wait_until(lambda: sql(FORGET) and expired_rows(sql) == [0, 0, 0], "clean-up goes on")


def test_the_inbox_waits_for_a_dump(database):
    sql, trim = database.execute, "SELECT concordat_inbox_trim()"
    sql(
        "INSERT INTO concordat_inbox_retention VALUES (1, 8); "
        "INSERT INTO concordat_inbox_id SELECT md5(n::text)::uuid, n, n, 0, (now() AT TIME ZONE 'UTC')::date - 9, 0, "
        "'shipping', 'orders', n FROM generate_series(1, 26000) n; "
        "INSERT INTO concordat_inbox SELECT day, consumer, identity, identity FROM concordat_inbox_id"
    )
    with dump_of(database):
        pages = [pages_of(sql, trim) for _ in range(12)]
        assert pages[-1] < pages[1] / 10
        assert sql(trim) == [(0,)]
    wait_until(lambda: sql(trim) and not sql("TABLE concordat_inbox_id LIMIT 1"), "all ids have expired")


def test_the_facts_skip_the_events_that_a_dump_keeps(database):
    def publish(count, age):
        sql(
            f"DO $$ BEGIN FOR n IN 1..{count} LOOP INSERT INTO concordat_outbox (topic, created_at) "
            f"VALUES ('{age}', now() - interval '{age} s'); COMMIT; END LOOP; END $$"
        )

    def oldest_minutes():
        seconds = sql("SELECT concordat_outbox_facts()")[0][0]["oldest_seconds"]
        return seconds and seconds // 600 * 10

    sql = database.execute
    publish(1, 1200)
    with dump_of(database):
        publish(20_000, 0)
        sql("DELETE FROM concordat_outbox WHERE topic = '0'")
        assert oldest_minutes() == 20
        sql("DELETE FROM concordat_outbox")
        assert oldest_minutes() is None
        assert pages_of(sql, "SELECT concordat_outbox_facts()") < 1000
        publish(10, 600)
        assert oldest_minutes() == 10
