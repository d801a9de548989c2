"""What one session's schedule cannot show: parallel handlers, maintenance beside them, and older consumers."""

from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import pytest
from inbox_databases import DAY, NEW, REPEAT, UNKNOWN, OnPostgres
from inbox_model import Record
from stack import wait_until


def begin(inbox, isolation="READ COMMITTED"):
    session = inbox.connect()
    if isinstance(inbox, OnPostgres):
        inbox.run(f"BEGIN ISOLATION LEVEL {isolation}; SET lock_timeout = '50s'", on=session)
    else:
        inbox.run("BEGIN", on=session)
    return session


@pytest.mark.parametrize("age", [0, 20 * DAY])
def test_handlers_of_one_partition_do_not_wait_for_each_other(inbox, age):
    records = [Record(n, inbox.now - age, b"%d" % n) for n in range(9)]
    inbox.receive(records[0])
    sessions = {record: begin(inbox) for record in records[1:]}
    assert {inbox.receive(record, on=session) for record, session in sessions.items()} == {NEW}
    for record, session in sessions.items():
        inbox.run("ROLLBACK" if record.offset == 4 else "COMMIT", on=session)
    inbox.set_clock(inbox.now + 20 * DAY)
    inbox.maintain()
    assert inbox.run("SELECT * FROM concordat_inbox_id") == []
    assert [inbox.receive(record) for record in records] == [*[REPEAT] * 4, NEW, *[REPEAT] * 4]


@pytest.mark.parametrize(("end", "answer"), [("COMMIT", REPEAT), ("ROLLBACK", NEW)])
def test_a_copy_from_another_day_waits_for_the_first(inbox, end, answer):
    first, record = begin(inbox), Record(0, inbox.now - DAY, b"a")
    inbox.receive(record, on=first)
    with ThreadPoolExecutor() as pool:
        second = pool.submit(inbox.receive, replace(record, partition=1, time_ms=inbox.now), on=begin(inbox))
        wait_until(inbox.is_waiting, "the copy waits")
        inbox.run(end, on=first)
        assert second.result() == answer


def test_an_id_that_expires_after_the_snapshot_still_counts(inbox):
    inbox.set_clock(inbox.now - 20 * DAY)
    inbox.receive(record := Record(0, inbox.now, b"a"))
    session = begin(inbox, "REPEATABLE READ")
    inbox.run("SELECT * FROM concordat_inbox_offsets", on=session)
    inbox.maintain(on=inbox.connect())
    assert inbox.receive(record, on=session) == REPEAT


def test_the_inbox_does_not_fix_the_snapshot_of_the_effect(inbox):
    inbox.run("CREATE TABLE stock (quantity int)")
    inbox.receive_released(Record(9, inbox.now, b"a"))
    session = begin(inbox)
    inbox.call("inbox_advance", "shipping", "order", 0, 0, 0, None, on=session)
    assert inbox.receive(Record(0, inbox.now - DAY, b"b"), on=session) == NEW
    inbox.run("INSERT INTO stock VALUES (1)")
    assert inbox.run("SELECT * FROM stock", on=session) == [(1,)]


def test_maintenance_that_meets_a_slow_handler_stops_no_other_consumer(inbox):
    for consumer in ("billing", "shipping"):
        inbox.receive(Record(0, inbox.now), consumer)
    inbox.receive(Record(1, inbox.now), on=(slow := begin(inbox)))
    with ThreadPoolExecutor() as pool:
        maintenance = pool.submit(inbox.maintain, on=inbox.connect())
        wait_until(lambda: maintenance.done() or inbox.is_waiting(), "maintenance meets the handler")
        assert inbox.receive_released(Record(1, inbox.now), "billing") == NEW
        inbox.run("COMMIT", on=slow)
        maintenance.result()


def test_the_migration_keeps_ids_and_waits_for_no_handler(released):
    inbox, record = released, Record(0, released.now - DAY, b"a")
    inbox.run("BEGIN")
    inbox.receive_released(record)
    handler, inbox.session = inbox.session, inbox.connect()
    inbox.upgrade()
    inbox.run("COMMIT", on=handler)
    assert inbox.receive(replace(record, offset=1, time_ms=inbox.now)) == REPEAT


def test_ids_that_a_released_library_has_damaged_prove_nothing(inbox):
    damaged = "\ufffd".encode()
    inbox.receive_released(Record(0, inbox.now, damaged))
    records = [Record(n, inbox.now, bytes([128 + n])) for n in (0, 1, 2, 2)]
    assert [inbox.receive(record, legacy_id=damaged) for record in records] == [UNKNOWN, NEW, NEW, REPEAT]


def test_expired_offsets_of_a_topic_and_its_recreation_prove_no_repeat(inbox):
    """Both topics share one bitmap, in which only the old topic has set the bit of offset 1."""
    inbox.set_clock(inbox.now // DAY * DAY + DAY // 2)  # all records have the same day
    old = [Record(n, inbox.now - 20 + n, b"old %d" % n) for n in range(2)]
    new = [Record(n, inbox.now - 10 + n, b"new %d" % n) for n in range(3)]
    assert [inbox.receive(record) for record in (*old, new[0], new[2])] == [NEW] * 4
    inbox.set_clock(inbox.now + 20 * DAY)
    inbox.maintain()
    assert inbox.receive(new[1]) == UNKNOWN


def test_an_old_copy_of_a_topic_with_other_offsets_is_unknown(inbox):
    inbox.receive(record := Record(5, inbox.now, b"a"))
    inbox.set_clock(inbox.now + 20 * DAY)
    inbox.maintain()
    assert inbox.receive(Record(5, record.time_ms - 1, b"b")) == UNKNOWN
    assert inbox.receive(Record(5, inbox.now, b"c")) == NEW


@pytest.mark.parametrize("server", ["postgresql"], indirect=True)
def test_concordat_seen_does_not_skip_an_unknown_record(inbox):
    inbox.receive(record := Record(5, inbox.now, b"a"))
    inbox.set_clock(inbox.now + 20 * DAY)
    inbox.maintain()
    with pytest.raises(Exception, match="the inbox cannot know"):
        inbox.run(f"SELECT concordat_seen('shipping', '{record.topic}', 0, 5, {record.time_ms - 1}, 'b')")


@pytest.mark.parametrize("server", ["postgresql"], indirect=True)
def test_a_consumer_may_call_the_functions_that_a_migration_adds(released):
    inbox = released
    inbox.run("ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC")
    inbox.run("CREATE ROLE early; GRANT ALL ON concordat_inbox, concordat_inbox_position TO early")
    inbox.upgrade()
    inbox.run("SET ROLE early")
    assert [inbox.receive(Record(0, inbox.now - 20 * DAY, b"a")) for _ in range(2)] == [NEW, REPEAT]


RETRIES = [("order", "order-1"), ("order", "Retry"), ("ord", "Retry"), ("deadline", "deadline-retry-0")]
OTHERS = [("order", name) for name in ("order.DLT", "order-retry-dlq", "order-dead-letter", "order.errors", "a")]


def test_only_a_retry_counts_for_its_original(inbox):
    for offset, (name, topic) in enumerate(RETRIES + OTHERS):
        original = Record(offset, inbox.now, b"%d" % (offset // 3), source=topic.encode(), topic=name)
        assert inbox.receive(replace(original, topic=topic, origin=original.place)) == NEW
        assert inbox.receive(original) == (REPEAT if (name, topic) in RETRIES else NEW), topic


@pytest.mark.parametrize(("identifier", "if_left_out"), [(b"a", NEW), (None, UNKNOWN)])
def test_a_released_consumer_may_have_applied_a_record_from_a_retry_topic(released, identifier, if_left_out):
    inbox, retried = released, Record(0, released.now, identifier)
    inbox.receive_released(Record(2, inbox.now, b"c"))
    inbox.receive_released(replace(retried, topic="order-retry"))
    inbox.upgrade()
    assert inbox.receive(retried) == UNKNOWN
    assert inbox.receive(Record(1, inbox.now, identifier and b"b")) == if_left_out


def test_partitions_that_load_what_a_released_consumer_left_out_do_not_wait_for_each_other(released):
    inbox = released
    for partition in (0, 1):
        inbox.receive_released(Record(9, inbox.now, b"%d" % partition, partition=partition))
    inbox.upgrade()
    for partition in (0, 1):
        inbox.receive(Record(10, inbox.now, partition=partition))
    records = [Record(0, inbox.now, b"left out of %d" % partition, partition=partition) for partition in (0, 1)]
    first = begin(inbox)
    assert inbox.receive(records[0], on=first) == NEW
    with ThreadPoolExecutor() as pool:
        second = pool.submit(inbox.receive, records[1], on=begin(inbox))
        wait_until(lambda: second.done() or inbox.is_waiting(), "the second handler has its answer, or waits")
        has_waited = not second.done()
        inbox.run("COMMIT", on=first)
    assert (second.result(), has_waited) == (NEW, False)


def test_a_settlement_leaves_a_parked_record_to_its_retry(inbox):
    parked, skipped = Record(1, inbox.now, b"a"), Record(2, inbox.now, b"b")
    inbox.call("inbox_advance", "shipping", "order", 0, 0, 1, None)
    inbox.call("inbox_park", "shipping", *parked.place, parked.id, None, b"", b"no stock")
    inbox.receive_released(Record(3, inbox.now, b"c"))
    inbox.set_clock(inbox.now + 20 * DAY)
    inbox.maintain()
    assert inbox.receive(parked) == UNKNOWN
    inbox.settle(0)
    assert [inbox.receive(record) for record in (parked, skipped, parked)] == [NEW, REPEAT, REPEAT]


def test_maintenance_under_a_wrong_clock_loses_no_offset(inbox):
    today, records = inbox.now, [Record(n, inbox.now, b"%d" % n) for n in (0, 1)]
    for record in records:
        inbox.set_clock(today)
        inbox.receive(record)
        inbox.set_clock(today + 20 * DAY)
        inbox.maintain()
    assert [inbox.receive(record) for record in records] == [REPEAT, REPEAT]


def test_a_parked_record_stays_until_it_is_read_again_and_keeps_its_id_alive(inbox):
    parked = Record(4, inbox.now, b"a")
    inbox.call("inbox_advance", "shipping", "order", 0, 0, 4, None)
    inbox.call("inbox_park", "shipping", *parked.place, parked.id, None, b"\xff", b"no stock")
    assert inbox.receive(replace(parked, offset=5)) == NEW
    inbox.set_clock(inbox.now + 20 * DAY)
    inbox.maintain()
    assert inbox.receive(Record(4, inbox.now, b"of a new topic")) == NEW
    assert inbox.run("SELECT payload FROM concordat_inbox_parked") == [(b"\xff",)]
    assert inbox.receive(parked) == REPEAT
    assert inbox.run("SELECT * FROM concordat_inbox_parked") == []
