"""What the database decides and stores for the consumers of all languages."""

import json

from inbox_databases import DAY, NEW, REPEAT, UNKNOWN
from inbox_model import Record

PARTITION = ("shipping", "order", 0)
HEADERS = [[b"id".hex(), b"7".hex()], ["ff", None]]


def locate(inbox, offset=None, log=(None, None), latest=None, partition=0):
    return json.loads(inbox.call("inbox_locate", "shipping", "order", partition, offset, None, *log, latest))


def health(inbox, consumer="shipping"):
    return json.loads(inbox.call("inbox_health", consumer))


def park(inbox, offset, payload=b"\xff"):
    inbox.call("inbox_advance", *PARTITION, offset, offset, None)
    inbox.call("inbox_park_record", *PARTITION, offset, inbox.now, b"7", b"", payload, b"a bug", 0, json.dumps(HEADERS))


def trim(inbox):
    assert 0 in (inbox.call("inbox_trim") for _ in range(50))
    return [inbox.run(f"SELECT count(*) FROM concordat_{table}")[0][0] for table in ("inbox_id", "inbox")]


def test_latest_skips_only_what_precedes_the_first_start(inbox):
    assert locate(inbox, log=(3, 50), latest=2)["offset"] == 50
    assert [locate(inbox, log=(3, 70), latest=3, partition=n)["offset"] for n in range(3)] == [50, 70, 3]
    assert locate(inbox, log=(3, 70))["offset"] == 3
    assert health(inbox)["lost_offsets"] == 0


def test_only_unread_offsets_count_as_lost(inbox):
    inbox.receive(Record(9, inbox.now))
    assert [locate(inbox, 0, log=(10, 50))[field] for field in ("offset", "message")] == [10, None]
    assert locate(inbox, 10, log=(15, 50))["message"] == "cannot read offsets 10 to 14: Kafka has deleted them"
    assert locate(inbox, 10, log=(15, 50))["message"] is None  # the consumer has died before Kafka had its new offset
    assert [locate(inbox, log=(18, 50))["reason"] for _ in range(2)] == ["deleted", "same"]
    assert inbox.run("SELECT lost_from, lost_to FROM concordat_inbox_state") == [(10, 17)]
    assert [health(inbox, name)["lost_offsets"] for name in ("shipping", None, "other")] == [8, 8, 0]


def test_a_partition_is_blocked_until_it_goes_on(inbox):
    for _ in range(2):
        inbox.set_clock(inbox.now // 1000 * 1000 + 90_000)
        inbox.call("inbox_fail", *PARTITION, 4, 1, b"timed out")
        inbox.call("inbox_fail", *PARTITION, None, None, b"the broker is away")
    inbox.set_clock(inbox.now + 90_000)  # the handler of another partition is slow
    locate(inbox, 4)
    assert health(inbox)["blocked_seconds"] == 180
    assert inbox.run("SELECT error FROM concordat_inbox_state") == [(b"timed out",)]
    locate(inbox, 5)
    assert health(inbox)["blocked_seconds"] == 0

    inbox.call("inbox_fail", *PARTITION, None, None, b"the broker is away")
    inbox.set_clock(inbox.now + 90_000)
    assert health(inbox)["blocked_seconds"] == 90
    locate(inbox, 5)
    assert health(inbox)["blocked_seconds"] == 0


def test_a_parked_record_is_applied_once_from_its_row(inbox):
    inbox.call("inbox_park", *PARTITION, 4, inbox.now, b"7", None, None, b"too large")
    park(inbox, 4)
    inbox.call("inbox_fail", *PARTITION, 5, inbox.now, b"a bug")
    park(inbox, 5, payload=None)
    assert inbox.run("SELECT failing_since FROM concordat_inbox_state") == [(None,)]
    assert (locate(inbox, 6)["has_retries"], inbox.call("inbox_next_retry", *PARTITION)) == (False, None)
    inbox.run("UPDATE concordat_inbox_retry SET is_requested = TRUE")
    assert [locate(inbox, 6)[field] for field in ("offset", "has_retries")] == [6, True]

    first = {"offset": 4, "time_ms": inbox.now, "is_append_time": 0, "key": "", "payload": "ff", "headers": HEADERS}
    for ending in ("ROLLBACK", "COMMIT"):
        inbox.run("BEGIN")
        assert json.loads(inbox.call("inbox_next_retry", *PARTITION)) == first
        assert inbox.receive(Record(4, inbox.now, b"7")) == NEW
        inbox.run(ending)
    assert inbox.receive(Record(4, inbox.now, b"7")) == REPEAT

    inbox.run("BEGIN")
    assert json.loads(inbox.call("inbox_next_retry", *PARTITION)) == first | {"offset": 5, "payload": None}
    inbox.run("ROLLBACK")
    inbox.call("inbox_fail", *PARTITION, 5, inbox.now, b"another bug")
    assert inbox.call("inbox_next_retry", *PARTITION) is None
    assert inbox.run("SELECT reason FROM concordat_inbox_parked") == [(b"another bug",)]
    assert inbox.run("SELECT record_offset FROM concordat_inbox_retry") == [(5,)]
    assert health(inbox)["parked"] == 1
    assert inbox.run("SELECT failing_since FROM concordat_inbox_state") == [(None,)]


def test_ids_expire_only_with_a_retention_and_their_records_stay_processed(inbox):
    inbox.set_clock(inbox.now)
    records = [Record(offset, inbox.now, b"%d" % offset) for offset in (1, 7, 5000)]
    assert [inbox.receive(record) for record in records] == [NEW] * 3
    appended = ("receive", *PARTITION, 5001, inbox.now, b"appended", None, 0, *[None] * 7)  # LogAppendTime
    assert inbox.call(*appended) == NEW
    park(inbox, 5002)  # has the id of the second record
    inbox.set_clock(inbox.now + 10 * DAY)
    assert trim(inbox) == [4, 0]
    inbox.run("INSERT INTO concordat_inbox_retention (id, days) VALUES (1, 10)")
    assert trim(inbox)[0] == 4
    inbox.set_clock(inbox.now + DAY)
    assert trim(inbox) == [1, 0]
    assert [inbox.call(*appended), *map(inbox.receive, records)] == [REPEAT] * 4


def test_a_short_retention_does_not_repeat_the_work_of_a_released_consumer(released):
    inbox, record = released, Record(3, released.now, b"3")
    assert inbox.receive_released(record) == NEW
    inbox.upgrade()
    inbox.run("INSERT INTO concordat_inbox_retention (id, days) VALUES (1, 1)")
    inbox.set_clock(inbox.now + 3 * DAY)
    assert (trim(inbox), inbox.receive(record)) == ([0, 0], UNKNOWN)

    inbox.call("inbox_advance", *PARTITION, 3, 3, None)
    inbox.call("inbox_park", "shipping", *record.place, None, None, None, b"unknown")
    inbox.run("UPDATE concordat_inbox_parked SET is_discarded = TRUE")
    assert [inbox.receive(record) for _ in range(2)] == [REPEAT, REPEAT]
